// SPDX-License-Identifier: Apache-2.0
//
// The cluster at a glance, and the settings of a broker.

import {
  address, badge, get, heading, healthColumn, meter, notice, panel, plural, poll, remember, replicasColumn, size, tag, topicLink,
  whole,
} from "/console/kit.js";
import { Plot } from "/console/plot.js";
import { settings } from "/console/settings.js";
import { Table } from "/console/table.js";
import { age, bytes, choice, count, el, label, safe, shorten, terms, update } from "/console/ui.js";

const MOODS = { healthy: "good", up: "good", degraded: "warn", silent: "warn", failing: "bad", down: "bad" };

function verdict(c) {
  const isLimited = c.brokers.every((b) => b.state !== "up" || !b.disks.length); // an ACL hides the disks
  return el("div", { className: `panel member verdict ${MOODS[c.verdict]}` }, el("b", {}, `The cluster is ${c.verdict}`),
    el("span", {}, safe(shorten(c.summary, 1000)), isLimited && ", as far as your ACLs let you see"));
}

// The findings of the brokers for which the verdict has no room.
function findings(c) {
  return c.findings.filter((f) => !shorten(c.summary, 1000).includes(f.text)).map((f) =>
    el("div", { className: `panel member verdict ${MOODS[f.severity] ?? "good"}` }, el("span", {}, safe(f.text))));
}

function facts(c) {
  const trouble = (n, mood) => el("span", { className: n ? mood : "" }, whole(n));
  const sized = c.brokers.filter((b) => b.bytes !== null);
  return terms([["Brokers up", `${c.brokers.filter((b) => b.state === "up").length} of ${c.brokers.length}`],
    ["Topics", whole(c.topics)], ["Partitions", whole(c.partitions)],
    ["Under-replicated", trouble(c.under_replicated, "warn")], ["Below min ISR", trouble(c.below_min_isr, "bad")],
    ["Offline", trouble(c.offline, "bad")], ["Data on disks", size(sized.length ? sized.reduce((n, b) => n + b.bytes, 0) : null)],
    ["Cluster id", label(c.cluster_id ?? "–", 40)]]);
}

function disk(d) {
  const used = d.total_bytes ? 1 - d.free_bytes / d.total_bytes : null;
  return el("div", { className: "disk" }, label(d.path, 36),
    d.state !== "ok" ? badge(d.state === "failed" ? "bad" : "warn", d.state)
      : el("small", {}, used === null ? "" : `${size(d.free_bytes)} of ${size(d.total_bytes)} free`),
    used !== null && meter(used, used > 0.95 ? "bad" : used > 0.85 ? "warn" : ""));
}

function broker(b, c) {
  return el("div", { className: `panel member ${MOODS[b.state]}`, role: "listitem" },
    el("a", { href: address(["brokers", b.id]), title: "Settings" }, el("b", {}, `Broker ${b.id}`)),
    b.state !== "up" && tag(b.state), b.id === c.controller && tag("controller"), b.rack !== null && tag(label(b.rack, 20)),
    el("span", {}, b.host === null ? "Its address is unknown." : label(`${b.host}:${b.port}`, 48)),
    el("span", {}, `${plural(b.replicas, "replica")} · ${plural(b.leaders, "leader")}`, b.bytes !== null && ` · ${size(b.bytes)}`),
    b.error && el("span", {}, safe(shorten(b.error.message, 200))), b.disks.map(disk));
}

const ABSENCES = {
  silent: "no answer in time", new: "just started", unable: "Apache Kafka or an earlier release, which tells no traffic",
  refused: "the brokers' principal needs Describe on the cluster",
};
const MISSING = 8; // the position in a sample of how many brokers it lacks
const brokerNames = (all) => `broker${all.length > 1 ? "s" : ""} ${all.map((b) => b.id).sort((a, b) => a - b).join(", ")}`;

function absences(missing) {
  const parts = Object.entries(ABSENCES).map(([why, text]) => [missing.filter((b) => b.why === why), text]).filter(([all]) => all.length);
  return parts.length > 0 && notice("warn", `The plots lack ${parts.map(([all, text]) => `${brokerNames(all)} (${text})`).join(" and ")}.`);
}

// down: an element that names the brokers which are down.
function traffic(route, down) {
  const latency = (us) => `${count(us / 1000)} ms`;
  const plots = [
    new Plot("Records per second", [{ name: "in", at: 1 }], count, 10),
    new Plot("Bytes per second", [{ name: "in", at: 2 }, { name: "out", at: 3 }], bytes, 1024),
    new Plot("Requests per second", [{ name: "all", at: 4 }, { name: "failed", at: 5 }], count, 10),
    new Plot("Latency of 99 %", [{ name: "produce", at: 6 }, { name: "fetch", at: 7 }], latency, 1000),
  ];
  const spans = [[60, "1 min"], [180, "3 min"], [600, "10 min"]], notes = el("div");
  let samples = [], next = 0, since = null, seconds = spans.find(([s]) => `${s}` === route.query.span)?.[0] ?? 60;
  const draw = () => plots.forEach((p) => p.show(samples, seconds, (s) => s[MISSING]));
  const show = (answer) => {
    const isNew = next > 0 && answer.since_ms !== since; // the broker has begun another history
    since = answer.since_ms;
    samples = isNew ? [] : samples.concat(answer.samples).slice(-600);
    next = isNew ? 0 : answer.next;
    update(notes, absences(answer.missing));
    draw();
  };
  const span = choice("Time shown", spans, seconds, (s) => {
    remember(route, { span: seconds = s });
    draw();
  });
  return poll(route, 1000, () => get(route, "traffic", { after: next }), show,
    el("div", { className: "bar" }, el("h2", {}, "Traffic of the cluster ", down), span),
    el("div", { className: "plots four" }, plots.map((p) => p.element)), notes);
}

export function clusterView(route) {
  const top = el("div", { className: "stack" }), epoch = el("small"), down = el("small");
  const voters = new Table([
    { name: "Node", kind: "left", cell: (n) => n.id },
    { name: "Role", kind: "left", cell: (n) => n.role },
    { name: "State", kind: "left", cell: (n) => badge(MOODS[n.state], n.state) },
    { name: "Address", kind: "left wide", cell: (n) => n.host === null ? "–" : label(`${n.host}:${n.port}`) },
    { name: "Lag", cell: (n) => whole(n.lag) },
    { name: "Last heard", kind: "wide", cell: (n) => n.silent_ms === null ? "–" : `${age(n.silent_ms)} ago` },
  ]);
  const troubled = new Table([
    { name: "Topic", kind: "left", by: (p) => p.topic, cell: (p) => topicLink(p.topic) },
    { name: "Partition", cell: (p) => p.partition }, healthColumn, replicasColumn,
  ]);
  const quorum = panel(["Quorum of controllers ", epoch], voters.element);
  const trouble = panel("Partitions that need attention", troubled.element);
  const show = (c) => {
    update(top, verdict(c), ...findings(c), el("dl", { className: "facts" }, facts(c)),
      el("div", { className: "members", role: "list", "aria-label": "Brokers" }, c.brokers.map((b) => broker(b, c))));
    const gone = c.brokers.filter((b) => b.state === "down");
    update(down, gone.length > 0 && `without ${brokerNames(gone)}, which ${gone.length > 1 ? "are" : "is"} down`);
    trouble.hidden = !c.troubled.length;
    troubled.show(c.troubled);
    quorum.hidden = !c.quorum;
    epoch.textContent = `epoch ${c.quorum?.epoch}`;
    voters.show(c.quorum?.nodes ?? []);
  };
  quorum.hidden = trouble.hidden = true;
  // The plots do not wait for the cluster, because this node has them even if the others are silent.
  return [poll(route, 3000, () => get(route, "cluster"), show, top), traffic(route, down), trouble, quorum];
}

export function brokerView(route) {
  const node = route.parts[1];
  return [heading([[""], "Cluster"], label(`Broker ${node}`)), settings(route, { node })];
}
