// SPDX-License-Identifier: Apache-2.0
//
// The partitions that move between brokers, and how far they are.

import { badge, brokerIds, get, heading, meter, panel, poll, size, table, topicLink, whole } from "/console/kit.js";
import { el, label, terms, update } from "/console/ui.js";

// Null if the sizes are unknown. A move that is listed has not ended, so it never shows 100 %.
const done = (copied, total) => total ? Math.min(copied / total, 0.99) : null;
const progress = (part) => part === null ? "–" : [`${Math.floor(100 * part)} %`, meter(part)];

export function reassignmentsView(route) {
  const figures = el("dl", { className: "facts" });
  const rows = table(route, [
    { name: "Topic", kind: "left", by: (m) => m.topic, cell: (m) => topicLink(m.topic) },
    { name: "Partition", by: (m) => m.partition, cell: (m) => m.partition },
    { name: "From", kind: "left wide", cell: (m) => brokerIds(m.from, (id) => m.removing.includes(id) ? ["removing", "is removed"] : ["", "stays"]) },
    { name: "To", kind: "left", cell: (m) => brokerIds(m.to, (id) => m.adding.includes(id) ? ["adding", "is added"] : ["", "stays"]) },
    { name: "State", kind: "left", by: (m) => m.stuck ? 0 : 1, cell: (m) => m.stuck ? badge("bad", label(m.stuck, 70)) : badge("good", "copying") },
    { name: "Size", kind: "wide", by: (m) => m.total_bytes, cell: (m) => size(m.total_bytes) },
    { name: "Progress", by: (m) => done(m.copied_bytes, m.total_bytes), cell: (m) => progress(done(m.copied_bytes, m.total_bytes)) },
  ], "Topic");
  const show = ({ reassignments: all }) => {
    const [copied, total] = ["copied_bytes", "total_bytes"].map((key) => all.reduce((n, m) => n + m[key], 0));
    update(figures, all.length > 0 && terms([["Partitions that move", whole(all.length)], ["Stuck", whole(all.filter((m) => m.stuck).length)],
      ["Copied", `${size(copied)} of ${size(total)}`], ["Progress", progress(done(copied, total))]]));
    rows.show(all, ["No partition is moving. ", el("code", {}, "reeve kafka balance"), " evens out the brokers, and ",
      el("code", {}, "reeve kafka drain"), " empties one."]);
  };
  return [heading(null, "Reassignments"), poll(route, 2000, () => get(route, "reassignments"), show, figures, panel(null, rows.element))];
}
