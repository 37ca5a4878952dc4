// SPDX-License-Identifier: Apache-2.0
//
// The dialogs that send a new record, or a stored one again.

import { address, change, confirmChange, field, get, go, input, notice, pairs, question, select, size, timeText, whole } from "/console/kit.js";
import { numberInput, readNumber } from "/console/numbers.js";
import { doubtOf, sizeOf } from "/console/record_parts.js";
import { dialog, el, label } from "/console/ui.js";

export function send(topic) {
  const encoding = (name) => select(name, [["utf-8", "Text"], ["hex", "Hex"], ["base64", "Base64"]]);
  const value = el("textarea", { name: "value", spellcheck: false });
  const isNull = el("input", { type: "checkbox", onchange: () => { value.disabled = isNull.checked; } });
  dialog(["Send a record to ", label(topic, 40)], [
    el("div", { className: "fields" }, field("Key", input("key", { placeholder: "null" })), field("Key as", encoding("key_encoding")),
      field("Partition", numberInput("partition", { placeholder: "by the key" }))),
    field("Value", value),
    el("div", { className: "fields" }, field("Value as", encoding("value_encoding")), field(isNull, "The value is null (a tombstone)")),
    field("Headers, one in each line", el("textarea", { name: "headers", className: "short", spellcheck: false, placeholder: "name=value" })),
  ], "Send", async (f) => {
    const part = (name, text) => text === undefined ? { [name]: null } : {
      [name]: f[`${name}_encoding`] === "utf-8" ? text : text.replace(/\s/g, ""), [`${name}_encoding`]: f[`${name}_encoding`],
    };
    const record = {
      ...part("key", f.key || undefined), ...part("value", isNull.checked ? undefined : value.value),
      partition: f.partition ? Number(readNumber(f.partition)) : undefined, headers: pairs(f.headers).map(([key, text]) => ({ key, value: text })),
    };
    const sent = await change("produce", { topic, record: JSON.stringify(record) });
    confirmChange(`The record is in partition ${sent.partition} at offset ${whole(sent.offset)}.`);
    if (!/[?&]follow=/.test(location.hash)) go(address(["topics", topic, "records"]));
  });
}

// The broker copies the record, so its bytes do not pass through the page. In its own topic it keeps its partition,
// because its producer may have another partitioner than ours.
export function sendAgain(route, topic, r) {
  const partition = numberInput("partition", { placeholder: "by the key", value: r.partition }), names = el("datalist", { id: "topic-names" });
  const to = input("topic", { required: true, value: topic, list: names.id });
  let isChosen = false;
  partition.oninput = () => { isChosen = true; };
  to.oninput = () => {
    if (!isChosen) partition.value = to.value.trim() === topic ? r.partition : "";
  };
  get(route, "topics").then(({ topics }) => names.append(...topics.map((t) => new Option(t.name))), () => {}); // only suggestions
  question("Send this record again?", [["Record", [label(topic, 40), `, partition ${r.partition}, offset ${whole(r.offset)}`]],
    ["Value", r.value === null ? "null (a tombstone)" : size(sizeOf(r, "value"))]], [
    el("p", {}, "The copy has exactly the same key, value and headers."),
    el("div", { className: "fields" }, field("To the topic", to), field("Partition", partition)), names,
    r.timestamp !== null && field("Timestamp", select("keep_time", [["0", "Now"], ["1", `The original: ${timeText(r.timestamp)}`]])),
    ...doubtOf(r) ? [notice("bad", doubtOf(r), " The copy is a valid record, which all consumers get."),
      field(input("uncommitted", { type: "checkbox", value: 1, required: true }), "Send it all the same")] : [],
  ], "Send", async (f) => {
    const target = f.topic.trim();
    const sent = await change("resend", {
      ...f, topic: target, partition: readNumber(f.partition) || null, from_topic: topic, from_partition: r.partition, from_offset: r.offset,
    });
    confirmChange(`The copy is in partition ${sent.partition} of `, label(target, 40), ` at offset ${whole(sent.offset)}.`);
  }, Boolean(doubtOf(r)));
}
