// SPDX-License-Identifier: Apache-2.0
//
// Browses, follows and sends the records of a topic. The list has only the beginning of each record. A record is
// loaded whole when the user opens it.

import {
  absent, address, change, confirmChange, failure, field, filter, get, input, matches, notice, pairs, panel, pause, plural, remember,
  select, size, timeText, whole,
} from "/console/kit.js";
import { Table } from "/console/table.js";
import { Refusal, button, dialog, el, label, safe, save, terms, update } from "/console/ui.js";
import { asText, hexCodes, viewer } from "/console/viewer.js";

const CUT = 1024; // bytes of a key or value in the list
const KEPT_MAX = 1000; // records in a list that follows the topic
const FOLLOWED_MAX = 200; // records in one response for such a list
const BEHIND_MAX = 3; // responses in a row that may leave records behind, before the list jumps to the end
const COUNTS = ["50", "200", "500"];

// The bytes of the "key" or "value" of a record or header, or null.
function bytesOf(holder, name) {
  const text = holder[name];
  if (text === null) return null;
  if (holder[`${name}_encoding`] !== "base64") return new TextEncoder().encode(text);
  const raw = atob(text), data = new Uint8Array(raw.length);
  for (let i = 0; i < raw.length; i++) data[i] = raw.charCodeAt(i);
  return data;
}

function preview(holder, name, most) {
  const data = bytesOf(holder, name);
  if (!data?.length) return absent(data ? "empty" : "null");
  const text = asText(data.subarray(0, 4 * most), true);
  if (text === null) return el("span", { className: "none" }, hexCodes(data.subarray(0, most / 3)), data.length > most / 3 && " …");
  return safe(`${text.slice(0, most).toWellFormed().replace(/\s*\n\s*/g, " ")}${text.length > most ? "…" : ""}`);
}

const valueSize = (r) => r.value_size ??= bytesOf(r, "value")?.length;
const place = (r) => `${r.partition}:${r.offset}`;

// ---- one record

function details(topic, r) {
  const part = (title, name) => {
    const data = bytesOf(r, name);
    if (!data) return el("section", { className: "viewer" }, el("h3", {}, `${title}: null`));
    return viewer(title, data, { tools: [button("Download", () => save(data, `${topic}-${r.partition}-${r.offset}.${name}`))] });
  };
  const headers = new Table([
    { name: "Name", kind: "left mono", cell: (h) => preview(h, "key", 100) },
    { name: "Value", kind: "left mono", cell: (h) => preview(h, "value", 2000) },
  ]);
  headers.show(r.headers);
  return [el("dl", { className: "stat" }, terms([[r.append_time ? "Appended" : "Created", timeText(r.timestamp)]])),
    part("Key", "key"), part("Value", "value"),
    r.headers.length > 0 && el("section", { className: "viewer headers" }, el("h3", {}, `Headers: ${whole(r.headers.length)}`), headers.element)];
}

// Shows the record that the parameter `open` of the address names.
async function showOpened(route, topic, box, close) {
  const wanted = route.query.open, [, partition, offset] = wanted?.match(/^(\d+):(\d+)$/) ?? [];
  box.hidden = !partition;
  if (!partition) {
    box.replaceChildren();
    return;
  }
  const top = (...tools) => el("div", { className: "bar" }, el("h2", {}, `Partition ${partition}, offset ${whole(offset)}`),
    el("div", { className: "tools" }, ...tools, button("Close", close)));
  let content;
  box.replaceChildren(top(), el("p", { className: "empty loading" }, "Loading …"));
  try {
    const [r] = (await get(route, "records", { topic, partition, offset, max: 1, cut: 0 })).records;
    if (!r || place(r) !== wanted) throw new Refusal(404, "The partition has no record at this offset. Retention or compaction may have removed it.");
    const link = el("a", { href: address(route.parts, { from: "offset", at: offset, partition, open: wanted }) }, "Link");
    content = [top(link, button("Save as JSON", () => save(JSON.stringify(r), `${topic}-${partition}-${offset}.json`))), ...details(topic, r)];
  } catch (e) {
    content = [top(), failure(e)];
  }
  if (route.query.open === wanted) box.replaceChildren(...content.filter(Boolean));
}

// ---- the list

function controls(route) {
  const q = route.query, time = q.from === "time" && /^\d+$/.test(q.at) ? Number(q.at) : Date.now() - 3600000;
  const from = select("from", [["", "Newest"], ["oldest", "Oldest"], ["offset", "Offset"], ["time", "Time"]], q.from);
  const fields = {
    offset: field("Offset", input("offset", { inputMode: "numeric", pattern: "\\d+", required: true, value: q.from === "offset" ? q.at : 0 })),
    time: field("Local time", input("time", { type: "datetime-local", step: 1, required: true, value: timeText(time).slice(0, 19) })),
  };
  const adapt = () => Object.entries(fields).forEach(([name, f]) => { f.hidden = f.control.disabled = from.value !== name; });
  const form = el("form", { className: "controls" }, field("Start at", from), Object.values(fields),
    field("Partition", input("partition", { type: "number", min: 0, placeholder: "all", value: q.partition })),
    field("Records", select("max", COUNTS.map((n) => [n, n]), q.max)), el("button", { type: "submit", name: "load" }, "Load"));
  form.addEventListener("change", (e) => {
    adapt();
    if (e.target.matches("select") && !(e.target === from && from.value in fields)) form.requestSubmit();
  });
  form.addEventListener("submit", (e) => {
    e.preventDefault();
    const f = Object.fromEntries(new FormData(form)), at = f.time ? Math.max(0, Date.parse(f.time)) : f.offset;
    go(address(route.parts, { from: f.from, at, partition: f.partition, max: f.max === COUNTS[0] ? null : f.max, filter: q.filter }));
  });
  adapt();
  return form;
}

// Shows an address, even if it is the present one.
function go(hash) {
  if (location.hash === hash) window.dispatchEvent(new Event("hashchange"));
  else location.hash = hash;
}

class RecordList {
  constructor(route, topic) {
    const q = route.query;
    const start = new Map([["oldest", { from: "oldest" }], ["offset", { offset: q.at }], ["time", { time_ms: q.at }]]).get(q.from);
    this.start = q.before ? { before: q.before } : q.next ? { next: q.next } : start ?? { from: "newest" };
    this.max = Number(COUNTS.find((n) => n === q.max) ?? COUNTS[0]);
    Object.assign(this, { route, topic, ascends: Boolean(start), isLive: Boolean(q.follow), all: [], page: null, skips: false, error: null });
    this.rows = new Table([
      { name: "Time", kind: "left wide minor", cell: (r) => timeText(r.timestamp) },
      { name: "Partition", cell: (r) => r.partition },
      { name: "Offset", cell: (r) => this.opener(r) },
      { name: "Key", kind: "left mono record-key", cell: (r) => preview(r, "key", 60) },
      { name: "Value", kind: "left mono record-value", cell: (r) => preview(r, "value", 200) },
      { name: "Size", kind: "wide minor", cell: (r) => size(valueSize(r)) },
    ]);
    this.state = el("div");
    this.footer = el("div", { className: "pager tools" });
    this.opened = el("article", { className: "panel record", tabIndex: -1, "aria-label": "The chosen record" });
  }

  opener(r) {
    const open = button(whole(r.offset), () => this.open(place(r)), "opener");
    open.ariaCurrent = place(r) === this.route.query.open ? "true" : null;
    return open;
  }

  open(which) {
    if (!which) this.rows.element.querySelector("[aria-current]")?.focus();
    remember(this.route, { open: which });
    showOpened(this.route, this.topic, this.opened, () => this.open(null));
    this.draw();
    if (which) this.opened.focus();
  }

  empty() {
    const { all, page, route } = this;
    if (!page) return "Loading …";
    if (all.length) return "None of the loaded records has this at the beginning of its key or value.";
    if (route.query.follow) return "Waiting for records …";
    if (page.has_previous || page.has_next) return `There are no records here. Try ${page.has_next ? "newer" : "older"} ones.`;
    return ["There are no records yet. ", button("Send one", () => send(this.topic))];
  }

  draw() {
    const { route, all, page, ascends } = this, shown = all.filter((r) => matches(route, r.key ?? "", r.value));
    const step = (name, has, where) => Object.assign(
      button(name, () => go(address(route.parts, { ...route.query, before: null, next: null, open: null, ...where }))), { name, disabled: !has });
    update(this.state, this.error && failure(this.error),
      this.skips && notice("", "Records have arrived faster than the list can show them, so it leaves some out."));
    this.rows.element.hidden = Boolean(this.error) && !all.length;
    this.rows.show(ascends ? shown : shown.reverse(), this.empty());
    update(this.footer, all.length > 0 && el("span", {}, shown.length < all.length && `${whole(shown.length)} of `,
      `${plural(all.length, "record")}, the ${ascends ? "oldest" : "newest"} first`),
    !this.isLive && (page?.has_previous || page?.has_next) && [step("Older records", page.has_previous, { before: page.previous }),
      step("Newer records", page.has_next, { next: page.next })]);
  }

  async load(where) {
    const { route, topic } = this;
    try {
      this.page = await get(route, "records", { topic, partition: route.query.partition, max: this.max, cut: CUT, ...where });
      const known = new Set(this.all.map(place));
      this.all = this.all.concat(this.page.records.filter((r) => !known.has(place(r)))).slice(-KEPT_MAX);
      this.error = null;
    } catch (e) {
      this.error = e;
    }
    if (!route.signal.aborted) this.draw();
  }

  async run() {
    const follows = () => this.route.query.follow && !this.route.signal.aborted;
    this.draw();
    await this.load(this.start);
    while (!this.page && !this.route.signal.aborted && this.error.status !== 400) {
      await pause(2000); // the topic or an ACL may be new, or an election may go on
      if (!document.hidden) await this.load(this.start);
    }
    for (let behind = 0; follows();) {
      await pause(this.error ? 2000 : 300);
      if (document.hidden || !follows()) continue;
      behind = this.page?.has_next && !this.error ? behind + 1 : 0;
      const jumps = behind > BEHIND_MAX;
      this.skips ||= jumps;
      if (jumps) behind = 0;
      await this.load(jumps || !this.page ? { from: "newest" } : { next: this.page.next, max: FOLLOWED_MAX, wait_ms: 5000 });
    }
  }
}

export function records(route, topic) {
  const list = new RecordList(route, topic), q = route.query;
  const follow = button(q.follow ? "Stop following" : "Follow live", () => {
    if (!q.follow) {
      go(address(route.parts, { partition: q.partition, filter: q.filter, follow: 1 }));
      return;
    }
    remember(route, { follow: null }); // the records that are shown stay
    Object.assign(follow, { textContent: "Follow live", className: "" });
  }, q.follow ? "live" : "");
  follow.name = "follow";
  list.opened.addEventListener("keydown", (e) => e.key === "Escape" && list.open(null));
  showOpened(route, topic, list.opened, () => list.open(null));
  list.run();
  return el("div", { className: "records" },
    panel(null, el("div", { className: "controls" }, controls(route), follow,
      filter(route, "Filter this list", list.rows, () => list.draw())), list.state, list.rows.element, list.footer),
    list.opened);
}

// ---- sending

export function send(topic) {
  const encoding = (name) => select(name, [["utf-8", "Text"], ["hex", "Hex"], ["base64", "Base64"]]);
  const value = el("textarea", { name: "value", spellcheck: false });
  const isNull = el("input", { type: "checkbox", onchange: () => { value.disabled = isNull.checked; } });
  dialog(["Send a record to ", label(topic, 40)], [
    el("div", { className: "fields" }, field("Key", input("key", { placeholder: "null" })), field("Key as", encoding("key_encoding")),
      field("Partition", input("partition", { type: "number", min: 0, placeholder: "by the key" }))),
    field("Value", value),
    el("div", { className: "fields" }, field("Value as", encoding("value_encoding")), field(isNull, "The value is null (a tombstone)")),
    field("Headers, one in each line", el("textarea", { name: "headers", className: "short", spellcheck: false, placeholder: "name=value" })),
  ], "Send", async (f) => {
    const part = (name, text) => text === undefined ? { [name]: null } : {
      [name]: f[`${name}_encoding`] === "utf-8" ? text : text.replace(/\s/g, ""), [`${name}_encoding`]: f[`${name}_encoding`],
    };
    const record = {
      ...part("key", f.key || undefined), ...part("value", isNull.checked ? undefined : value.value),
      partition: f.partition ? Number(f.partition) : undefined, headers: pairs(f.headers).map(([key, text]) => ({ key, value: text })),
    };
    const sent = await change("produce", { topic, record: JSON.stringify(record) });
    confirmChange(`The record is in partition ${sent.partition} at offset ${whole(sent.offset)}.`);
    if (!/[?&]follow=/.test(location.hash)) go(address(["topics", topic, "records"]));
  });
}
