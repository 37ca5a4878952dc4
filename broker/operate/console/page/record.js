// SPDX-License-Identifier: Apache-2.0
//
// One whole record, beside a list.

import { saveRecord } from "/console/export.js";
import { address, failure, get, notice, timeText, whole } from "/console/kit.js";
import { bytesOf, doubtOf, place, preview } from "/console/record_parts.js";
import { sendAgain } from "/console/send.js";
import { Table } from "/console/table.js";
import { button, el, safe, save, shorten, terms } from "/console/ui.js";
import { viewer } from "/console/viewer.js";

export function recordAddress(topic, partition, offset, more = {}) {
  return address(["topics", topic, "records"], { from: "offset", at: offset, partition, open: place({ partition, offset }), ...more });
}

function part(topic, r, title, name) {
  const data = bytesOf(r, name), decoded = r[`${name}_decoded`];
  if (!data) return el("section", { className: "viewer" }, el("h3", {}, `${title}: null`));
  const tools = [button("Download", () => save(data, `${topic}-${r.partition}-${r.offset}.${name}`))];
  const format = decoded?.text ? ` (${decoded.format}${decoded.schema === null ? "" : `, schema ${decoded.schema}`})` : "";
  return [viewer(title + format, data, { tools, decoded: decoded?.text }),
    decoded?.error && notice("warn", `The ${name} cannot be decoded: `, safe(shorten(decoded.error, 400)))];
}

function details(topic, r) {
  const headers = new Table([
    { name: "Name", kind: "left mono", cell: (h) => preview(h, "key", 100) },
    { name: "Value", kind: "left mono", cell: (h) => preview(h, "value", 2000) },
  ]);
  headers.show(r.headers);
  return [doubtOf(r) && notice(r.aborted ? "bad" : "warn", doubtOf(r)),
    el("dl", { className: "stat" }, terms([[r.append_time ? "Appended" : "Created", timeText(r.timestamp)]])),
    part(topic, r, "Key", "key"), part(topic, r, "Value", "value"),
    r.headers.length > 0 && el("section", { className: "viewer headers" }, el("h3", {}, `Headers: ${whole(r.headers.length)}`), headers.element)].flat();
}

// Shows the record that the parameter `open` of the address names. `open` is called with another place, or with null.
export async function showRecord(route, topic, box, open) {
  const { open: wanted, key_as, value_as } = route.query, [, partition, offset] = wanted?.match(/^(\d+):(\d+)$/) ?? [];
  box.hidden = !partition;
  if (!partition) {
    box.replaceChildren();
    return;
  }
  const top = (...tools) => el("div", { className: "bar" }, el("h2", {}, `Partition ${partition}, offset ${whole(offset)}`),
    el("div", { className: "tools" }, ...tools, button("Close", () => open(null))));
  let content;
  box.replaceChildren(top(), el("p", { className: "empty loading" }, "Loading …"));
  try {
    const [r] = (await get(route, "records", { topic, partition, offset, key_as, value_as, max: 1, cut: 0 })).records;
    if (r && place(r) === wanted) {
      content = [top(el("a", { href: recordAddress(topic, partition, offset, { key_as, value_as }) }, "Link"),
        button("Send again", () => sendAgain(route, topic, r), "needs-edit"), button("Save as JSON", () => saveRecord(topic, r))), ...details(topic, r)];
    } else {
      content = [top(), notice("warn", "The partition has no record at this offset", r
        ? [". It is a transaction's marker, or retention or compaction has removed it. ", button(`Open offset ${whole(r.offset)}`, () => open(place(r)))]
        : " or after it.")];
    }
  } catch (e) {
    content = [top(), failure(e)];
  }
  if (route.query.open === wanted) box.replaceChildren(...content.filter(Boolean));
}
