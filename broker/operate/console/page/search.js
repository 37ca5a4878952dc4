// SPDX-License-Identifier: Apache-2.0
//
// Searches a whole topic. Each request scans a part and tells where the next one begins, so the broker keeps nothing,
// and a search that has stopped or failed continues without a gap.

import { failure, field, get, input, meter, notice, plural, select, size, whole } from "/console/kit.js";
import { RecordList, listing, recordForm, startOf } from "/console/record_list.js";
import { patternOf } from "/console/record_parts.js";
import { button, el, safe, shorten, update } from "/console/ui.js";

const STEP = 500; // a search pauses after so many further matches
const KEPT_MAX = 5000;
const PLACES = [["", "Everything"], ["key", "Keys"], ["value", "Values"], ["headers", "Headers"]];

function controls(route) {
  const q = route.query;
  const option = (name, text) => el("label", { className: "option" }, input(name, { type: "checkbox", value: 1, checked: q[name] === "1" }), text);
  return recordForm(route, [["", "Oldest"]], (common) => [
    el("div", { className: "controls sought" }, field("Find", input("text", { type: "search", required: true, value: q.text, title: "Key /" })),
      field("In", select("in", PLACES, q.in)), el("button", { type: "submit", name: "search", className: "main" }, "Search")),
    ...common, option("match_case", "Match case"), option("exact", "The whole field"), option("hex", "Hex codes")]);
}

// The parameters of a request that say what to find.
function soughtOf({ text, hex, match_case }) {
  if (hex !== "1") return { text, match_case };
  if (!/^\s*([\da-f]{2}\s*)+$/i.test(text)) throw new Error("Hex codes are pairs of digits, like 00 ff.");
  return { text: btoa(String.fromCharCode(...text.match(/\w\w/g).map((code) => Number.parseInt(code, 16)))), base64: 1, match_case: 1 };
}

class Search {
  found = [];
  cleared = 0; // matches that have left the list
  bytes = 0;
  undecoded = 0;
  decodeError = null;
  page = null; // the last response
  error = null;
  running = null; // an AbortController
  status = el("span", { role: "status" });
  bar = el("div");
  trouble = el("div");
  toggle = button("", () => this.running ? this.running.abort() : this.run());

  constructor(route, topic, list) {
    Object.assign(this, { route, topic, list });
  }

  draw() {
    const { page, found, cleared, running, error } = this, isDone = Boolean(page) && !page.has_next;
    const part = isDone ? 1 : page ? Math.min(0.99, page.searched / page.total) : 0;
    update(this.status, el("b", {}, isDone ? "Finished. " : running ? "Searching … " : "Stopped. "),
      `${plural(cleared + found.length, "record")} found${cleared ? `; the list has the last ${whole(found.length)}` : ""}. `,
      page && el("small", {}, `${Math.floor(100 * part)} % of ${plural(page.total, "offset")}, ${size(this.bytes)} read`));
    update(this.bar, meter(part, isDone ? "good" : ""));
    update(this.trouble, error && failure(error), this.undecoded > 0 && notice("warn",
      `${plural(this.undecoded, "record")} could not be decoded, so only the bytes were searched: `, safe(shorten(this.decodeError, 300))));
    update(this.toggle, running ? "Stop" : found.length >= KEPT_MAX ? "Clear the list and continue" : "Continue");
    this.toggle.hidden = isDone;
    this.list.show(found, isDone ? `No ${cleared ? "further " : ""}record matches.` : "No record has matched so far.");
  }

  async run() {
    const { route, topic } = this, q = route.query;
    if (this.found.length >= KEPT_MAX) Object.assign(this, { cleared: this.cleared + this.found.length, found: [] });
    Object.assign(this, { running: new AbortController(), error: null });
    const signal = AbortSignal.any([route.signal, this.running.signal]), enough = Math.min(this.found.length + STEP, KEPT_MAX);
    try {
      do {
        this.draw();
        this.page = await get({ signal }, "search", {
          ...listing(route, topic), ...soughtOf(q), in: q.in, exact: q.exact, max: enough - this.found.length,
          ...this.page ? { next: this.page.next } : startOf(q),
        });
        this.found = this.found.concat(this.page.records);
        this.bytes += this.page.bytes;
        this.undecoded += this.page.undecoded ?? 0;
        this.decodeError ??= this.page.decode_error;
      } while (this.page.has_next && this.found.length < enough);
    } catch (e) {
      this.error = signal.aborted ? null : e;
    }
    this.running = null;
    this.draw();
  }
}

export function search(route, topic) {
  const q = route.query, list = new RecordList(route, topic, true);
  if (!q.text) {
    list.show([], "The search reads the whole topic, and looks into binary and decoded records. A header also matches as name=value.");
    return list.between([controls(route)]);
  }
  const pattern = patternOf(q.text, q.match_case === "1"), s = new Search(route, topic, list);
  list.sought = q.in ? { [q.in]: pattern } : { key: pattern, value: pattern, headers: pattern };
  s.run();
  return list.between([controls(route),
    el("div", { className: "progress" }, s.status, el("div", { className: "tools" }, s.toggle, list.exporter), s.bar), s.trouble]);
}
