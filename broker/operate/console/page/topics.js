// SPDX-License-Identifier: Apache-2.0
//
// The list of topics, a topic with its partitions, and the creation of a topic.

import { eventsOf } from "/console/events.js";
import { groupList } from "/console/groups.js";
import {
  address, amount, badge, change, confirmChange, field, filter, get, heading, healthBadge, healthColumn, input, linkTo, list,
  listNotes, meter, option, pairs, panel, poll, replicasColumn, seconds, size, table, tabs, tag, topicLink, whole,
} from "/console/kit.js";
import { numberInput, readNumber } from "/console/numbers.js";
import { records } from "/console/records.js";
import { deleteTopic, emptyTopic } from "/console/removals.js";
import { search } from "/console/search.js";
import { send } from "/console/send.js";
import { readable, settings } from "/console/settings.js";
import { traffic } from "/console/top.js";
import { button, dialog, el, label, terms, update } from "/console/ui.js";

function create() {
  const number = (name) => numberInput(name, { placeholder: "the cluster's default" });
  dialog("Create a topic", [
    field("Name: letters, digits, periods, hyphens and underscores", input("topic", { required: true, maxLength: 249 })),
    el("div", { className: "fields" }, field("Partitions", number("partitions")), field("Replicas", number("replicas"))),
    field("Settings, one in each line", el("textarea", { name: "settings", className: "short", spellcheck: false,
      placeholder: "retention.ms=7d\ncleanup.policy=compact" })),
  ], "Create", async ({ settings: text, ...fields }) => {
    const topic = fields.topic.trim();
    await change("create-topic", [...Object.entries({ topic, partitions: readNumber(fields.partitions), replicas: readNumber(fields.replicas) }).filter(([, v]) => v),
      ...pairs(text).map(([k, v]) => ["config", `${k}=${v.trim()}`])]);
    confirmChange("The topic ", label(topic), " is created.");
    location.hash = address(["topics", topic]);
  });
}

// The size on the disks, and behind it that in the store of tiered storage.
const sizes = (x) => [size(x.bytes), x.tier?.remote_bytes != null && el("small", {}, `, ${size(x.tier.remote_bytes)} remote`)];

function tierFacts(tier) {
  const upload = [["Remote", size(tier.remote_bytes)], ["To upload", size(tier.upload_lag_bytes)], ["Upload lag", seconds(tier.upload_lag_ms)]];
  return [["Store", tier.trouble ? badge("bad", label(tier.trouble, 40)) : badge(tier.state === "ok" ? "good" : "warn", tier.state)],
    ...tier.remote_bytes === null ? [] : upload, ...tier.backup_lag_ms === null ? [] : [["Backup lag", seconds(tier.backup_lag_ms)]]];
}

export function topicsView(route) {
  const total = el("small"), notes = el("div");
  const rows = table(route, [
    { name: "Topic", kind: "left", by: (t) => t.name, cell: (t) => [topicLink(t.name), t.internal && tag("internal"), t.mirror && tag("mirror")] },
    healthColumn,
    { name: "Partitions", by: (t) => t.partition_count, cell: (t) => whole(t.partition_count) },
    { name: "Replicas", kind: "wide", by: (t) => t.replication_factor, cell: (t) => whole(t.replication_factor) },
    { name: "Records", kind: "wide", by: (t) => t.records, cell: (t) => amount(t.records) },
    { name: "Size", by: (t) => t.bytes, cell: sizes },
  ], "Topic");
  const show = (answer) => {
    update(total, whole(answer.total));
    update(notes, listNotes(route, "topics", "name", answer, view.again));
    rows.show(answer.items, route.query.filter ? "No topic that you may see has this in its name."
      : ["There is no topic that you may see. ", button("Create the first one", create, "needs-edit")]);
  };
  const view = poll(route, 5000, () => list(route, "topics", { filter: route.query.filter, internal: route.query.internal }),
    show, notes, rows.element);
  return [heading(null, ["Topics ", total], button("Create topic", create, "main needs-edit")),
    panel(null, el("div", { className: "controls" }, filter(route, "Filter topics", rows, view.again),
      option(route, "internal", "Show internal topics", view.again)), view)];
}

function partitions(route, name) {
  let largest = 0;
  const held = (p) => p.end_offset === null || p.start_offset === null ? null : p.end_offset - p.start_offset;
  const browse = (p) => el("a", { href: address(["topics", name, "records"], { partition: p.partition }), title: "Its records" }, p.partition);
  const rows = table(route, [
    { name: "Partition", kind: "left", by: (p) => p.partition, cell: browse },
    healthColumn,
    { name: "Leader", kind: "left wide", by: (p) => p.leader, cell: (p) => p.leader === null || p.leader < 0 ? "none" : p.leader },
    replicasColumn,
    { name: "Start offset", kind: "wide", by: (p) => p.start_offset, cell: (p) => whole(p.start_offset) },
    { name: "End offset", kind: "wide", by: (p) => p.end_offset, cell: (p) => whole(p.end_offset) },
    { name: "Records", by: held, cell: (p) => amount(held(p)) },
    { name: "Size", by: (p) => p.bytes, cell: (p) => [...sizes(p), meter(p.bytes / largest)] },
  ], "Partition");
  const show = (topic) => {
    largest = topic.partitions.reduce((n, p) => Math.max(n, p.bytes), 0);
    rows.show(topic.partitions);
  };
  return Object.assign(panel(null, rows.element), { show });
}

// The limits that make the topic delete records. Compaction alone has none.
function retention(setting) {
  if (setting("retention.ms") === "–") return "–";
  const limits = ["retention.ms", "retention.bytes"].filter((name) => /^\d{1,18}$/.test(setting(name)))
    .map((name) => readable(name, setting(name)) ?? `${setting(name)} ${name.endsWith(".ms") ? "ms" : "B"}`);
  return setting("cleanup.policy").includes("delete") && limits.length ? limits.join(" or ") : "no limit";
}

function facts(t) {
  const setting = (name) => t.settings?.find((s) => s.name === name)?.value ?? "–";
  return terms([["Health", healthBadge(t.health)], ["Partitions", whole(t.partition_count)], ["Replicas", whole(t.replication_factor)],
    ["Min ISR", whole(t.min_isr)], ["Records", whole(t.records)], ["Size", size(t.bytes)], ["With replicas", size(t.all_bytes)],
    ["Cleanup", label(setting("cleanup.policy"))], ["Retention", retention(setting)], ...t.tier ? tierFacts(t.tier) : [],
    ...t.mirror ? [["Mirror of the link", [linkTo(["links", t.mirror.link], t.mirror.link, 30), tag(t.mirror.state)]]] : []]);
}

export function topicView(route) {
  const topic = route.parts[1], figures = el("dl", { className: "facts" });
  const parts = [["records", "Records", () => records(route, topic)], ["search", "Search", () => search(route, topic)],
    ["partitions", "Partitions", () => partitions(route, topic)],
    ["groups", "Groups", () => groupList(route, topic)], ["traffic", "Traffic", () => traffic(route, topic)],
    ["settings", "Settings", () => settings(route, { topic })]];
  const [chosen, , make] = parts.find(([name]) => name === route.parts[2]) ?? parts[0], part = make();
  const tools = el("div", { className: "tools" });
  const reload = () => dispatchEvent(new Event("hashchange"));
  const show = (t) => {
    update(tools, !t.internal && [button("Empty", () => emptyTopic(t, reload), "danger needs-all"),
      button("Delete", () => deleteTopic(t), "danger needs-all"), !t.mirror && button("Send a record", () => send(topic), "main needs-edit")]);
    update(figures, facts(t));
    part.show?.(t);
  };
  return [heading([["topics"], "Topics"], label(topic, 80), el("a", { href: eventsOf("topic", topic) }, "Events"), tools),
    poll(route, 3000, async () => (await get(route, "topic", { topic })).topics[0], show,
      figures, tabs(["topics", topic], parts, chosen), part)];
}
