// SPDX-License-Identifier: Apache-2.0
//
// The timeline of the cluster, the newest event first. Its filters are part of the address.

import {
  address, badge, filter, get, heading, notice, panel, poll, remember, select, silentNote, table, timeText, whole,
} from "/console/kit.js";
import { button, el, label, safe, update } from "/console/ui.js";

const SHOWN = 200, SHOWN_MAX = 2000;
const CATEGORIES = [["", "All events"], ["change", "Changes"], ["cluster", "Brokers and elections"], ["storage", "Repairs and losses"],
  ["healing", "Self-healing"], ["problem", "Problems"]];
const MOODS = new Map([["finding_began", "warn"], ["finding_ended", "good"], ["broker_failed", "bad"], ["broker_left", "warn"],
  ["broker_joined", "good"], ["broker_recovered", "good"], ["leaders_lost", "bad"], ["isr_shrunk", "warn"], ["isr_expanded", "good"],
  ["unclean_election", "bad"], ["records_lost", "bad"], ["records_doubted", "warn"], ["replica_repaired", "warn"]]);

export const eventsOf = (object_type, object) => address(["events"], { object_type, object });

export function eventsView(route) {
  const warning = el("div"), notes = el("div"), chosen = el("div", { className: "tools" });
  const narrowed = (changes, ...content) => el("a", { href: address(route.parts, { ...route.query, ...changes, page: null }) }, ...content);
  const rows = table(route, [
    { name: "Time", kind: "left minor", cell: (e) => el("span", { title: `By the clock of broker ${e.broker}` }, timeText(e.time_ms)) },
    { name: "Kind", kind: "left wide", cell: (e) => narrowed({ kind: e.kind }, badge(MOODS.get(e.kind) ?? "", label(e.kind.replaceAll("_", " "), 30))) },
    { name: "Object", kind: "left wide",
      cell: (e) => e.object ? narrowed({ object_type: e.object_type, object: e.object }, label(`${e.object_type ?? ""} ${e.object}`, 30)) : "–" },
    { name: "By", kind: "left wide", cell: (e) => e.principal ? narrowed({ principal: e.principal }, label(e.principal, 24)) : "–" },
    { name: "Event", kind: "left wraps event", cell: (e) => [safe(e.text), e.address ? el("small", {}, " from ", safe(e.address)) : null] },
  ]);
  const max = () => route.query.all ? SHOWN_MAX : SHOWN;
  const load = () => {
    const { kind, principal, object_type, object, filter: search, until_ms } = route.query;
    return get(route, "events", { kind, principal, object_type, object, search, until_ms, max: max() });
  };
  const loadMore = () => {
    remember(route, { all: "1" });
    view.again();
  };
  const show = ({ events, more, silent_brokers }) => {
    const { kind, principal, object_type, object, until_ms } = route.query;
    const chip = (text, changes) => narrowed(changes, el("span", { className: "chip", title: "Remove this filter" }, label(text, 40), " ×"));
    update(chosen, kind && !CATEGORIES.some(([name]) => name === kind) ? chip(kind, { kind: null }) : null,
      object ? chip(`${object_type ?? ""} ${object}`, { object_type: null, object: null }) : null,
      principal ? chip(`by ${principal}`, { principal: null }) : null, until_ms ? chip(`until ${timeText(until_ms)}`, { until_ms: null }) : null);
    update(warning, silentNote(silent_brokers, "Events may be missing"));
    update(notes, more && notice("", `These are the newest ${whole(events.length)} events. `,
      max() < SHOWN_MAX ? button("Load more", loadMore) : narrowed({ until_ms: events[0].time_ms }, "Show older ones.")));
    rows.show(events.toReversed(), "The timeline has no such event.");
  };
  const view = poll(route, 3000, load, show, warning, rows.element, notes);
  const category = Object.assign(select("kind", CATEGORIES, route.query.kind), { ariaLabel: "Category" });
  category.addEventListener("change", () => {
    rows.page = 0;
    remember(route, { kind: category.value, page: null });
    view.again();
  });
  return [heading(null, "Events"),
    panel(null, el("div", { className: "controls" }, filter(route, "Search the events", rows, view.again), category, chosen), view)];
}
