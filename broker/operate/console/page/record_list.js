// SPDX-License-Identifier: Apache-2.0
//
// What browsing and searching share: the table of records, and the fields that choose them. The table has only the
// beginning of each record. A record is loaded whole when the user opens it.

import { exportRecords } from "/console/export.js";
import { address, badge, field, go, input, panel, remember, select, size, tag, timeText, whole } from "/console/kit.js";
import { numberInput, readNumber } from "/console/numbers.js";
import { showRecord } from "/console/record.js";
import { doubtBadge, headerWith, place, preview, sizeOf } from "/console/record_parts.js";
import { Table } from "/console/table.js";
import { button, el } from "/console/ui.js";

const CUT = 1024; // bytes of a key or value in the list
const FORMATS = [["", "Automatic"], ["raw", "Bytes"], ["registry", "Schema"],
  ...["int16", "int32", "int64", "uint32", "uint64", "float", "double", "uuid"].map((name) => [name, name])];

// The parameters of an address that say which records are read and how. The API has the same names for them.
export const choices = ({ partition, key_as, value_as, committed }) => ({ partition, key_as, value_as, committed });
export const listing = (route, topic) => ({ topic, cut: CUT, ...choices(route.query) });
// The API's parameters for the start in an address. Undefined: it has none.
export const startOf = (q) => new Map([["oldest", { from: "oldest" }], ["offset", { offset: readNumber(q.at) }], ["time", { time_ms: q.at }]]).get(q.from);

// A form whose fields become the address. ends: the choices of "Start at" that need no value. arrange: gets the common
// fields, and returns the content.
export function recordForm(route, ends, arrange) {
  const q = route.query, time = q.from === "time" && /^\d+$/.test(q.at) ? Number(q.at) : Date.now() - 3600000;
  const from = select("from", [...ends, ["offset", "Offset"], ["time", "Time"]], q.from);
  const values = {
    offset: field("Offset", numberInput("offset", { required: true, value: q.from === "offset" ? q.at : 0 })),
    time: field("Local time", input("time", { type: "datetime-local", step: 1, required: true, value: timeText(time).slice(0, 19) })),
  };
  const adapt = () => Object.entries(values).forEach(([name, f]) => { f.hidden = f.control.disabled = from.value !== name; });
  const form = el("form", { className: "controls", onchange: adapt }, arrange([field("Start at", from), ...Object.values(values),
    field("Partition", numberInput("partition", { placeholder: "all", value: q.partition })),
    field("Keys as", select("key_as", FORMATS, q.key_as)), field("Values as", select("value_as", FORMATS, q.value_as)),
    field("Transactions", select("committed", [["", "All"], ["1", "Committed"]], q.committed))]));
  form.addEventListener("submit", (e) => {
    e.preventDefault();
    const { time, offset, partition, ...rest } = Object.fromEntries(new FormData(form));
    go(address(route.parts, { ...rest, at: time ? Math.max(0, Date.parse(time)) : readNumber(offset), partition: readNumber(partition), filter: q.filter }));
  });
  adapt();
  return form;
}

export class RecordList {
  records = []; // the oldest first
  sought = {}; // patterns to mark in "key", "value" and "headers"

  constructor(route, topic, ascends) {
    Object.assign(this, { route, topic, ascends });
    this.rows = new Table([
      { name: "Time", kind: "left wide minor", cell: (r) => timeText(r.timestamp) },
      { name: "Partition", cell: (r) => r.partition },
      { name: "Offset", cell: (r) => this.opener(r) },
      { name: "Key", kind: "left mono record-key", cell: (r) => this.part(r, "key", 60) },
      { name: "Value", kind: "left mono record-value", cell: (r) => [doubtBadge(r), this.header(r), ...this.part(r, "value", 200)] },
      { name: "Size", kind: "wide minor", cell: (r) => size(sizeOf(r, "value")) },
    ]);
    this.exporter = button("Export", () => exportRecords(route, topic, this.records));
    this.opened = el("article", { className: "panel record", tabIndex: -1, "aria-label": "The chosen record" });
    this.opened.addEventListener("keydown", (e) => e.key === "Escape" && this.open(null));
    showRecord(route, topic, this.opened, (which) => this.open(which));
  }

  part(r, name, most) {
    return [Boolean(r[`${name}_decoded`]?.error) && badge("warn", "not decoded"), preview(r, name, most, this.sought[name])];
  }

  header(r) {
    const pattern = this.sought.headers, h = pattern && headerWith(r, pattern);
    return h && tag(["header ", preview(h, "key", 24, pattern), "=", preview(h, "value", 24, pattern)]);
  }

  opener(r) {
    const open = button(whole(r.offset), () => this.open(place(r)), "opener");
    open.ariaCurrent = place(r) === this.route.query.open ? "true" : null;
    return open;
  }

  open(which) {
    if (!which) this.rows.element.querySelector("[aria-current]")?.focus();
    remember(this.route, { open: which });
    showRecord(this.route, this.topic, this.opened, (other) => this.open(other));
    if (this.records.length) this.show(this.records);
    if (which) this.opened.focus();
  }

  show(records, empty) {
    this.records = records;
    this.exporter.disabled = !records.length;
    this.rows.show(this.ascends ? records : records.toReversed(), empty);
  }

  // The whole view, with elements above and below the table.
  between(above, below) {
    return el("div", { className: "records" }, panel(null, ...above, this.rows.element, below), this.opened);
  }
}
