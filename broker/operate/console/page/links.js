// SPDX-License-Identifier: Apache-2.0
//
// The links to other clusters, and the mirrors of one.

import { badge, get, heading, linkTo, notice, panel, poll, seconds, size, table, tag, timeText, topicLink, whole } from "/console/kit.js";
import { el, label, safe, terms, update } from "/console/ui.js";

const TROUBLES_SHOWN = 5;
const MOODS = { ok: "good", copying: "good", ended: "good", failing: "bad", stopped: "bad" };
const state = (name) => badge(MOODS[name] ?? "warn", name);
const mirrors = (link) => link.mirrors.filter((m) => m.state !== "ended").length;
const trouble = (m) => m.why ?? m.trouble ?? (m.unreported ? `no broker reports ${whole(m.unreported)} of its partitions` : null);

const options = (link) => [
  ["Excluded topics", link.excluded_topics], ["Excluded groups", link.excluded_groups], ["Prefix", link.prefix],
  ["Prefix at the source", link.source_prefix], ["Archive", link.archive && "yes"],
  ["Start", link.start === "latest" ? link.start : link.start !== "earliest" && timeText(link.start)],
].filter(([, text]) => text).map(([name, text]) => [name, label(text, 40)]);

const lagColumns = [
  { name: "Lag", by: (x) => x.lag, cell: (x) => whole(x.lag) },
  { name: "Lag in time", by: (x) => x.lag_ms, cell: (x) => seconds(x.lag_ms) },
  { name: "Skipped", kind: "wide", by: (x) => x.skipped, cell: (x) => x.skipped > 0 ? badge("bad", whole(x.skipped)) : whole(x.skipped) },
];

export function linksView(route) {
  const rows = table(route, [
    { name: "Link", kind: "left", by: (l) => l.name, cell: (l) => linkTo(["links", l.name], l.name) },
    { name: "State", kind: "left", by: (l) => l.state, cell: (l) => state(l.state) },
    { name: "From", kind: "left wide", by: (l) => l.from, cell: (l) => label(l.from, 48) },
    { name: "Mirrors", kind: "wide", by: mirrors, cell: (l) => whole(mirrors(l)) },
    ...lagColumns,
    { name: "Lag of offsets", kind: "wide", by: (l) => l.offsets_lag_ms, cell: (l) => seconds(l.offsets_lag_ms) },
  ], "Link");
  const show = ({ links }) => rows.show(links, ["This cluster mirrors no other. ", el("code", {}, "reeve kafka link create"), " begins that."]);
  return [heading(null, "Links"), poll(route, 3000, () => get(route, "links"), show, panel(null, rows.element))];
}

export function linkView(route) {
  const name = route.parts[1], figures = el("dl", { className: "facts" }), notes = el("div", { className: "stack" });
  const rows = table(route, [
    { name: "Topic", kind: "left", by: (m) => m.topic, cell: (m) => [topicLink(m.topic), m.own && m.state !== "ended" && tag("own settings")] },
    { name: "State", kind: "left", by: (m) => m.state, cell: (m) => trouble(m) ? badge("bad", m.why === null ? "failing" : m.state) : state(m.state) },
    { name: "Partitions", kind: "wide", by: (m) => m.partition_count, cell: (m) => whole(m.partition_count) },
    ...lagColumns,
  ], "Topic");
  const show = ({ links: [link] }) => {
    const failing = link.mirrors.filter(trouble);
    update(notes, failing.slice(0, TROUBLES_SHOWN).map((m) => notice("bad", label(m.topic), ": ", safe(trouble(m)))),
      failing.length > TROUBLES_SHOWN && notice("bad", el("code", {}, "reeve kafka link status"), " names the troubles of the other mirrors."),
      link.troubles.map((text) => notice("warn", safe(text))));
    notes.hidden = !failing.length && !link.troubles.length;
    update(figures, terms([["State", state(link.state)], ["From", label(link.from, 40)], ["Topics", label(link.topics, 40)],
      ["Groups", link.groups ? label(link.groups, 40) : "none"], ["Lag", whole(link.lag)], ["Lag in time", seconds(link.lag_ms)],
      ["Lag of offsets", seconds(link.offsets_lag_ms)], ["Rate limit", link.rate === null ? "none" : `${size(link.rate)}/s`],
      ...options(link)]));
    rows.show(link.mirrors, "The link has no mirror yet.");
  };
  return [heading([["links"], "Links"], label(name, 80)),
    poll(route, 3000, () => get(route, "links", { link: name }), show, notes, figures, panel(null, rows.element))];
}
