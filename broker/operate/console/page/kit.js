// SPDX-License-Identifier: Apache-2.0
//
// What the views of the broker's console share: requests (see api.h), addresses, polling and small elements.
//
// A view is a function that gets its route and returns its elements. A route has the `parts` and the `query` of the
// fragment of the address, and a `signal` that is aborted when the user leaves the view.

import { Table } from "/console/table.js";
import { Refusal, ask, button, bytes, count, dialog, el, label, safe, shorten, showTrouble, terms, update } from "/console/ui.js";

// ---- requests

const QUERY_MAX = 1500; // longer parameters go into a body
const TIMEOUT_MS = 60000;

// The cluster that the page was opened for. The broker refuses a request that is meant for another one.
export const cluster = { name: "", id: null };

// The ACL that a request needs, for a user who lacks it.
const RIGHTS = {
  topic: "Describe on the topic", records: "Read on the topic", produce: "Write on the topic",
  search: "Read on the topic", resend: "Read on the record's topic, and Write on that of the copy",
  "create-topic": "Create on the topic or the cluster", group: "Describe on the group", lag: "Describe on the group",
  "reset-offsets": "Read on the group and its topics", reassignments: "Describe on the cluster",
  configs: "DescribeConfigs on the topic, or for a broker on the cluster",
  "set-config": "AlterConfigs on the topic, or for a broker on the cluster",
  "delete-topic": "Delete on the topic", "empty-topic": "Delete on the topic", "delete-group": "Delete on the group",
  "delete-offsets": "Delete on the group and Read on the topic", traffic: "Describe on the cluster to see its traffic",
  users: "Describe on the cluster", acls: "Describe on the cluster", "change-acls": "Alter on the cluster",
  "create-user": "Alter on the cluster", "set-password": "Alter on the cluster", "delete-user": "Alter on the cluster",
  events: "Alter on the cluster", top: "Describe on the cluster to see its traffic",
};

// A number that JavaScript would round stays a text.
function parse(text) {
  const exact = (key, value, context) => typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER
    ? context?.source ?? value : value;
  return JSON.parse(text, /\d{16}/.test(text) ? exact : undefined);
}

function sentence(text) {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.?!]$/.test(text) ? "" : "."}`;
}

// Throws a Refusal, whose status is 0 if the broker has not answered.
async function call(what, parameters, isChange, signal) {
  const all = new URLSearchParams(Array.isArray(parameters) ? parameters : Object.entries(parameters).filter(([, v]) => v != null));
  if (cluster.id) all.set("cluster", cluster.id);
  const post = isChange || all.toString().length > QUERY_MAX;
  const limit = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...signal ? [signal] : []]);
  try {
    return parse(await (await ask(what, post ? {} : all, post ? all : undefined, limit)).text());
  } catch (e) {
    signal?.throwIfAborted();
    if (!(e instanceof Refusal)) {
      throw new Refusal(0, `The broker does not answer.${isChange ? " Whether the change took place is unknown." : ""}`);
    }
    if (e.status === 401 && what !== "login") document.dispatchEvent(new Event("logged-out"));
    const { error, code } = e.message.startsWith("{") ? JSON.parse(e.message) : { error: e.message.trim() };
    const text = code?.endsWith("AUTHORIZATION_FAILED") && RIGHTS[what] ? `you need an ACL that allows ${RIGHTS[what]}` : error;
    throw new Refusal(e.status, sentence(text || `the broker answers with status ${e.status}`));
  }
}

export const get = (route, what, parameters = {}) => call(what, parameters, false, route?.signal);
export const change = (what, parameters = {}) => call(what, parameters, true);

// ---- addresses

export function address(parts, query = {}) {
  const rest = new URLSearchParams(Object.entries(query).filter(([, v]) => v != null && v !== "")).toString();
  return `#/${parts.map((p) => encodeURIComponent(`${p}`.toWellFormed())).join("/")}${rest && "?"}${rest}`;
}

// Shows an address, even if it is the present one.
export function go(hash) {
  if (location.hash === hash) window.dispatchEvent(new Event("hashchange"));
  else location.hash = hash;
}

// Puts a choice of the user into the address, without a step for the back button.
export function remember(route, changes) {
  if (route.signal.aborted) return;
  Object.assign(route.query, changes);
  history.replaceState(null, "", address(route.parts, route.query));
}

export const linkTo = (parts, name, most = 64) => el("a", { href: address(parts) }, name === "" ? absent("no name") : label(name, most));
export const topicLink = (name) => linkTo(["topics", name], name);

// ---- polling

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export function notice(mood, ...content) {
  return el("p", { className: `notice ${mood}` }, ...content);
}

export function failure(e) {
  const title = { 403: "Not allowed. ", 404: "Not found. " }[e.status];
  return notice(title ? "warn" : "bad", title && el("b", {}, title), safe(shorten(e.message, 600)));
}

export const silentNote = (ids, effect) => ids.length > 0 && notice("warn",
  `${effect}, because these brokers do not answer, or run Apache Kafka or an earlier release: ${ids.join(", ")}.`);

// Calls `show` with the result of `load`, at once and then every `every_ms` while the user can see the view. A slow
// cluster is asked less often. Returns an element that has `content` after the first result, or says why there is
// none. Its function `again` loads at once.
export function poll(route, every_ms, load, show, ...content) {
  const state = el("div", { role: "status" }, el("p", { className: "empty loading" }, "Loading …"));
  const body = el("div", { className: "stack", hidden: true }, ...content);
  let timer, latest = 0;
  const again = async () => {
    clearTimeout(timer);
    const turn = ++latest, begin = performance.now();
    if (route.signal.aborted) return;
    if (turn === 1 || !document.hidden) {
      const [result] = await Promise.allSettled([load()]);
      if (turn !== latest || route.signal.aborted) return;
      const e = result.reason;
      showTrouble(e?.status === 0 ? "The broker does not answer. The figures are those of its last answer." : "");
      update(state, e && (e.status !== 0 || body.hidden) && failure(e));
      body.hidden = e ? body.hidden || e.status === 403 || e.status === 404 : false;
      if (!e) show(result.value);
    }
    timer = setTimeout(again, Math.max(every_ms, Math.min(4 * (performance.now() - begin), 30000)));
  };
  again();
  return Object.assign(el("div", { className: "polled" }, state, body), { again });
}

// ---- elements

const NUMBERS = new Intl.NumberFormat("en");
export const whole = (n) => n == null ? "–" : NUMBERS.format(n);
export const size = (n) => n == null ? "–" : bytes(Number(n));
export const amount = (n) => n == null ? "–" : count(Number(n));
export const seconds = (ms) => ms == null ? "–" : `${whole(Math.round(Number(ms) / 1000))} s`;
export const plural = (n, noun) => `${whole(n)} ${noun}${n === 1 ? "" : "s"}`;
export const absent = (text) => el("i", { className: "none" }, text);
export const tag = (text) => el("i", { className: "tag" }, text);
export const badge = (mood, text) => el("span", { className: `badge ${mood}` }, text);
export const field = (text, input) => el("label", {}, text, input);
export const input = (name, properties = {}) => el("input", { name, autocomplete: "off", spellcheck: false, ...properties });

// Local time, in the order of ISO 8601.
export function timeText(ms) {
  const local = new Date(Number(ms) - new Date(Number(ms)).getTimezoneOffset() * 60000);
  return ms == null ? "–" : Number.isNaN(local.getTime()) ? `${ms}` : local.toISOString().replace("T", " ").slice(0, -1);
}

// options: [value, text].
export function select(name, options, chosen) {
  return el("select", { name }, options.map(([value, text]) => el("option", { value, selected: value === chosen }, text)));
}

export function meter(part, mood = "") {
  const bar = el("i", { className: mood });
  bar.style.width = `${Math.max(0, Math.min(100, 100 * part)) || 0}%`;
  return el("span", { className: "meter", "aria-hidden": "true" }, bar);
}

const HEALTHS = [["ok", "good", "healthy"], ["under_replicated", "warn", "under-replicated"],
  ["below_min_isr", "bad", "below min ISR"], ["offline", "bad", "offline"]];

export const healthColumn = {
  name: "Health", kind: "left",
  by: (row) => -HEALTHS.findIndex(([name]) => name === row.health),
  cell: (row) => row.error ? problem(row.error) : healthBadge(row.health),
};

export function healthBadge(health) {
  const [, mood, text] = HEALTHS.find(([name]) => name === health) ?? [null, "", "unknown"];
  return badge(mood, text);
}

export const problem = (error) => badge("warn", label(error.message, 50));

// Ids of brokers. kind: gives the class and the tooltip of an id.
export function brokerIds(ids, kind = () => ["", null]) {
  return ids.map((id) => {
    const [name, title] = kind(id);
    return el("span", { className: `chip ${name}`, title }, id);
  });
}

export const replicasColumn = {
  name: "Replicas", kind: "left",
  cell: (p) => brokerIds(p.replicas, (id) => id === p.leader ? ["leader", "leader"]
    : p.isr.includes(id) ? ["", "in sync"] : ["behind", "not in sync"]),
};

// The title of a view, after a link to the view above it, and its buttons.
export function heading(above, title, ...tools) {
  return el("div", { className: "bar heading" },
    el("h2", {}, above && [el("a", { href: address(above[0]) }, above[1]), el("span", { className: "none" }, " / ")], title),
    el("div", { className: "tools" }, ...tools));
}

export const panel = (title, ...content) => el("section", { className: "panel" }, title && el("h2", {}, title), ...content);

// Links to the parts of a view. all: [name in the address, text].
export function tabs(parts, all, chosen) {
  return el("nav", { className: "tabs", "aria-label": "Parts of this view" }, all.map(([name, text]) =>
    el("a", { href: address([...parts, name]), "aria-current": name === chosen ? "page" : null }, text)));
}

// A table whose order and page are part of the address.
export function table(route, columns, sort = "") {
  return new Table(columns, {
    sort: route.query.sort ?? sort, page: (Number.parseInt(route.query.page) || 1) - 1,
    onchange: (by, page) => remember(route, { sort: by === sort ? null : by, page: page ? page + 1 : null }),
  });
}

// A field for the parameter `filter` of the address. `changed` is called when the user pauses.
export function filter(route, hint, rows, changed) {
  let timer;
  const box = input("filter", { type: "search", placeholder: hint, "aria-label": hint, title: "Key /", value: route.query.filter });
  box.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      rows.page = 0;
      remember(route, { filter: box.value, page: null });
      changed();
    }, 150);
  });
  return box;
}

export const matches = (route, ...texts) => texts.some((t) => t?.toLowerCase().includes((route.query.filter ?? "").toLowerCase()));

// A checkbox for a parameter of the address.
export function option(route, name, text, changed) {
  const box = el("input", { type: "checkbox", checked: Boolean(route.query[name]) });
  box.addEventListener("change", () => {
    remember(route, { [name]: box.checked ? "1" : null });
    changed();
  });
  return el("label", { className: "option" }, box, text);
}

const LISTED = 1000; // items in one response

// The topics or groups: the first thousand, or all if the address says so.
export async function list(route, what, parameters) {
  const items = new Map();
  for (let skip = 0, time_bytes = 0; ;) {
    const answer = await get(route, what, { ...parameters, skip, max: LISTED });
    for (const item of answer[what]) items.set(item.name, item);
    skip += answer[what].length;
    time_bytes += answer.time_bytes ?? 0;
    if (!route.query.all || !answer[what].length || skip >= answer.total) {
      return { ...answer, time_bytes, items: [...items.values()], isCut: skip < answer.total };
    }
  }
}

// What a user must know about a result of list().
export function listNotes(route, what, order, { items, total, isCut, incomplete }, again) {
  const all = (event) => {
    Object.assign(event.currentTarget, { textContent: "Loading …", disabled: true });
    remember(route, { all: "1" });
    again();
  };
  return [incomplete && notice("warn", `Some ${what} may be missing: `, safe(shorten(incomplete.message, 300))),
    isCut && notice("", `These are the first ${whole(items.length)} of ${whole(total)} ${what} by ${order}. The filter searches all. `,
      button("Load all", all))];
}

// A dialog that names the cluster, and then the `facts` of a change: [name, value]. The rest is as for dialog().
export function question(title, facts, fields, verb, act, danger = true) {
  const where = cluster.name ? [label(cluster.name), " ", el("small", {}, label(cluster.id ?? ""))] : label(cluster.id ?? location.host);
  return dialog(title, [el("dl", { className: "subject" }, terms([["Cluster", where], ...facts])), ...fields], verb, act, danger);
}

// Confirms a change for a few seconds.
export function confirmChange(...content) {
  const line = el("p", {}, ...content);
  document.getElementById("done").replaceChildren(line);
  setTimeout(() => line.remove(), 6000);
}

// Lines of the form NAME=VALUE, as pairs.
export function pairs(text) {
  return text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
    const at = line.indexOf("=");
    if (at < 1) throw new Error(`The line "${shorten(line, 60)}" does not have the form NAME=VALUE.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  });
}
