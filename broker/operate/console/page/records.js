// SPDX-License-Identifier: Apache-2.0
//
// Browses the records of a topic page by page, or follows it.

import { address, failure, field, filter, get, go, notice, pause, plural, remember, select, whole } from "/console/kit.js";
import { RecordList, choices, listing, recordForm, startOf } from "/console/record_list.js";
import { has, hasOnlyCodes, patternOf, place } from "/console/record_parts.js";
import { send } from "/console/send.js";
import { button, el, update } from "/console/ui.js";

const KEPT_MAX = 1000; // records in a list that follows the topic
const FOLLOWED_MAX = 200; // records in one response for such a list
const BEHIND_MAX = 3; // responses in a row that may leave records behind, before the list jumps to the end
const COUNTS = ["50", "200", "500"];

function controls(route) {
  const form = recordForm(route, [["", "Newest"], ["oldest", "Oldest"]], (common) => [...common,
    field("Records", select("max", COUNTS.map((n, i) => [i ? n : "", n]), route.query.max)), el("button", { type: "submit", name: "load" }, "Load")]);
  form.addEventListener("change", ({ target }) => {
    if (target.name.endsWith("_as")) go(address(route.parts, { ...route.query, [target.name]: target.value })); // the same records
    else if (target.matches("select") && target.value !== "offset" && target.value !== "time") form.requestSubmit();
  });
  return form;
}

class Browser {
  constructor(route, topic) {
    const q = route.query, start = startOf(q);
    this.start = q.before ? { before: q.before } : q.next ? { next: q.next } : start ?? { from: "newest" };
    this.max = Number(COUNTS.find((n) => n === q.max) ?? COUNTS[0]);
    Object.assign(this, { route, topic, isLive: Boolean(q.follow), all: [], page: null, skips: false, error: null });
    this.list = new RecordList(route, topic, Boolean(start));
    this.state = el("div");
    this.footer = el("div", { className: "pager tools" });
  }

  empty() {
    const { all, page, route } = this;
    if (!page) return "Loading …";
    if (all.length) return "None of the loaded records has this in the first kilobyte of its key, value or headers.";
    if (route.query.follow) return "Waiting for records …";
    if (page.has_previous || page.has_next) return `There are no records here. Try ${page.has_next ? "newer" : "older"} ones.`;
    return ["There are no records yet. ", button("Send one", () => send(this.topic), "needs-edit")];
  }

  searchLink(shown, pattern) {
    const q = this.route.query, hex = shown.length > 0 && shown.every((r) => hasOnlyCodes(r, pattern)) ? 1 : null;
    return el("a", { href: address(["topics", this.topic, "search"], { ...choices(q), text: q.filter, hex }) }, "Search the whole topic");
  }

  draw() {
    const { route, all, page, list } = this, pattern = patternOf(route.query.filter), shown = all.filter((r) => !pattern || has(r, pattern));
    const step = (name, exists, where) => Object.assign(
      button(name, () => go(address(route.parts, { ...route.query, before: null, next: null, open: null, ...where }))), { name, disabled: !exists });
    update(this.state, this.error && failure(this.error),
      this.skips && notice("", "Records have arrived faster than the list can show them, so it leaves some out."));
    list.rows.element.hidden = Boolean(this.error) && !all.length;
    list.sought = { key: pattern, value: pattern, headers: pattern };
    list.show(shown, this.empty());
    update(this.footer, all.length > 0 && el("span", {}, shown.length < all.length && `${whole(shown.length)} of `,
      `${plural(all.length, "record")}, the ${list.ascends ? "oldest" : "newest"} first`, pattern && [". ", this.searchLink(shown, pattern)]),
    !this.isLive && (page?.has_previous || page?.has_next) && [step("Older records", page.has_previous, { before: page.previous }),
      step("Newer records", page.has_next, { next: page.next })]);
  }

  async load(where) {
    const { route, topic } = this;
    try {
      this.page = await get(route, "records", { ...listing(route, topic), max: this.max, ...where });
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
  const browser = new Browser(route, topic), { list } = browser, q = route.query;
  const follow = button(q.follow ? "Stop following" : "Follow live", () => {
    if (!q.follow) {
      go(address(route.parts, { ...choices(q), filter: q.filter, follow: 1 }));
      return;
    }
    remember(route, { follow: null }); // the records that are shown stay
    Object.assign(follow, { textContent: "Follow live", className: "" });
  }, q.follow ? "live" : "");
  follow.name = "follow";
  browser.run();
  return list.between([el("div", { className: "controls" }, controls(route), follow, list.exporter,
    filter(route, "Filter this list", list.rows, () => browser.draw())), browser.state], browser.footer);
}
