// SPDX-License-Identifier: Apache-2.0
//
// The dialogs that delete a topic, its records, a group or its offsets. They get what api/topic or api/group has told.

import { address, change, confirmChange, field, input, notice, plural, question, select, size, whole } from "/console/kit.js";
import { el, label, update } from "/console/ui.js";

const FINAL = "This cannot be undone.";
const nameField = () => field("Type the name of the topic to confirm", input("typed", { required: true }));

function checkName(t, typed) {
  if (typed.trim() !== t.name) throw new Error("This is not the name of the topic.");
}

export function deleteTopic(t) {
  question("Delete the topic?", [["Topic", label(t.name, 249)], ["Partitions", whole(t.partition_count)],
    ["Records", t.records === null ? "unknown" : whole(t.records)], t.bytes !== null && ["Size", size(t.bytes)]], [
    el("p", {}, `Its records, its settings and the offsets of groups in it are deleted. Its ACLs stay. ${FINAL}`), nameField(),
  ], "Delete topic", async ({ typed }) => {
    checkName(t, typed);
    await change("delete-topic", { topic: t.name, id: t.id });
    confirmChange("The topic ", label(t.name), " is deleted.");
    location.hash = address(["topics"]);
  });
}

export function emptyTopic(t, done) {
  const known = t.partitions.filter((p) => p.start_offset !== null && p.end_offset !== null);
  const records = known.reduce((n, p) => n + (p.end_offset - p.start_offset), 0), left = t.partitions.length - known.length;
  question("Empty the topic?", [["Topic", label(t.name, 249)], ["Partitions", whole(known.length)], ["Records", whole(records)]], [
    el("p", {}, `These records are deleted, also if a group has not read them. Newer records, the topic and its settings stay. ${FINAL}`),
    left > 0 && notice("warn", `The records of ${plural(left, "partition")} stay, because no leader has told their offsets.`), nameField(),
  ], "Delete records", async ({ typed }) => {
    checkName(t, typed);
    if (!known.length) throw new Error("No partition can be emptied at present.");
    await change("empty-topic", [["topic", t.name], ["id", t.id ?? ""], ...known.map((p) => ["end", `${p.partition}:${p.end_offset}`])]);
    confirmChange("The records of ", label(t.name), " are deleted.");
    done();
  });
}

const RESTART = "Its consumers then begin where auto.offset.reset says, so they may skip records or read them again.";
const offsetsOf = (g) => (g.partitions ?? []).filter((p) => p.offset !== null);
const topicsOf = (g) => [...new Set(offsetsOf(g).map((p) => p.topic))];

export function deleteGroup(g) {
  const topics = topicsOf(g);
  question("Delete the group?", [["Group", label(g.name, 200)], ["Offsets", whole(offsetsOf(g).length)],
    topics.length > 0 && [topics.length > 1 ? `${whole(topics.length)} topics` : "Topic", label(topics.join(", "), 200)]], [
    el("p", {}, `All its offsets are deleted, also in topics that you may not see. ${RESTART} ${FINAL}`),
    g.member_count > 0 && notice("warn", `The group has ${plural(g.member_count, "member")}. Stop its consumers first.`),
  ], "Delete group", async () => {
    await change("delete-group", { group: g.name });
    confirmChange("The group ", label(g.name), " is deleted.");
    location.hash = address(["groups"]);
  });
}

export function deleteOffsets(g, done) {
  const topics = select("topic", topicsOf(g).map((t) => [t, t])), number = el("span");
  topics.onchange = () => update(number, whole(offsetsOf(g).filter((p) => p.topic === topics.value).length));
  topics.onchange();
  question("Delete the offsets in a topic?", [["Group", label(g.name, 200)], ["Offsets", number]], [
    field("Topic", topics), el("p", {}, `The group forgets how far it has read this topic. ${RESTART} ${FINAL}`),
  ], "Delete offsets", async ({ topic }) => {
    if (!topic) throw new Error("The group has no offsets in a topic that you may see.");
    await change("delete-offsets", { group: g.name, topic });
    confirmChange("The offsets in ", label(topic), " are deleted.");
    done();
  });
}
