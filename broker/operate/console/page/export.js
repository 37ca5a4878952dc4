// SPDX-License-Identifier: Apache-2.0
//
// Saves records as `reeve kafka consume` prints them with --json or --csv. A list has only their beginnings, and a
// transaction may have ended meanwhile, so they are read again.

import { confirmChange, field, get, notice, plural, select, whole } from "/console/kit.js";
import { doubtOf, place } from "/console/record_parts.js";
import { dialog, el, save, update } from "/console/ui.js";

const SPAN_MAX = 500; // offsets that one request covers
const GAP_MAX = 20; // offsets between two records of one request
const MB_MAX = 256;

// kit.js has made texts of the numbers that JavaScript would round.
function jsonLine(r) {
  const member = ([name, v]) => `"${name}":${name === "offset" || name === "timestamp" ? v : JSON.stringify(v)}`;
  return `{${Object.entries(r).filter(([name]) => !name.endsWith("_decoded")).map(member)}}\n`;
}

export const saveRecord = (topic, r) => save(jsonLine(r), `${topic}-${r.partition}-${r.offset}.json`);

const distance = (a, b) => Number(BigInt(b.offset) - BigInt(a.offset));

// How many of the records, from the first on, lie close together.
function runLength(sorted) {
  const n = sorted.findIndex((r, i) => i > 0 &&
    (r.partition !== sorted[0].partition || distance(sorted[i - 1], r) > GAP_MAX || distance(sorted[0], r) >= SPAN_MAX));
  return n < 0 ? sorted.length : n;
}

// Returns the heading of the file, and by their places the lines of those records that still exist.
async function load(signal, parameters, records, progress) {
  const wanted = new Set(records.map(place)), lines = new Map();
  const left = records.toSorted((a, b) => a.partition - b.partition || distance(b, a));
  let page, length = 0;
  while (left.length) {
    const run = left.slice(0, runLength(left)), { partition, offset } = run[0];
    page = await get({ signal }, "records", { ...parameters, partition, offset, max: distance(run[0], run.at(-1)) + 1, cut: 0 });
    for (const r of page.records.filter((x) => wanted.delete(place(x)))) {
      lines.set(place(r), r.csv ?? jsonLine(r));
      length += lines.get(place(r)).length;
    }
    if (length > MB_MAX * 1e6) throw new Error(`These records have more than ${MB_MAX} MB. Export fewer, or use \`reeve kafka consume\`.`);
    const last = page.records.at(-1) ?? run[0]; // a page of large records ends early
    left.splice(0, Math.max(1, run.filter((r) => distance(r, last) >= 0).length));
    progress(records.length - left.length);
  }
  return { heading: page.csv_heading ?? "", lines };
}

export function exportRecords(route, topic, records) {
  const closed = new AbortController(), state = el("div", { role: "status" }), { key_as, value_as } = route.query;
  const doubted = records.filter(doubtOf).length;
  const form = dialog(`Export ${plural(records.length, "record")}`, [
    el("p", {}, "The file has the whole records of this list, the oldest first."),
    field("Format", select("format", [["json", "JSON lines: the exact bytes, for reeve kafka produce --json"], ["csv", "CSV: decoded, for a spreadsheet"]])),
    doubted > 0 && notice("warn", `The list has ${plural(doubted, "aborted or pending record")}. The file marks each one, and produce skips it.`), state,
  ], "Export", async ({ format }) => {
    const how = format === "csv" ? { csv: 1, key_as, value_as } : { key_as: "raw", value_as: "raw" };
    const { heading, lines } = await load(AbortSignal.any([route.signal, closed.signal]), { topic, ...how }, records,
      (n) => update(state, notice("", `Loaded ${whole(n)} of ${whole(records.length)}.`)));
    const gone = records.length - lines.size;
    save(new Blob([heading, ...records.map((r) => lines.get(place(r)) ?? "")]), `${topic}.${format}`);
    if (gone) update(state, notice("warn", `The file lacks ${plural(gone, "record")} that retention or compaction has removed meanwhile.`));
    else confirmChange(`${plural(lines.size, "record")} exported.`);
    return !gone;
  });
  const box = form.parentElement;
  box.addEventListener("close", () => !(box.open && form.isConnected) && closed.abort(), { signal: closed.signal });
}
