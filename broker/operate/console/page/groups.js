// SPDX-License-Identifier: Apache-2.0
//
// The list of groups, a group with its members and its lag, and the reset of its offsets.

import {
  absent, amount, badge, change, confirmChange, field, filter, get, heading, input, linkTo, list, listNotes, matches, meter,
  notice, panel, plural, poll, problem, question, remember, select, table, tabs, tag, timeText, topicLink, whole,
} from "/console/kit.js";
import { behind, behindColumn, timeNote, withTimes } from "/console/lag_time.js";
import { numberInput, readNumber } from "/console/numbers.js";
import { Plot } from "/console/plot.js";
import { recordAddress } from "/console/record.js";
import { deleteGroup, deleteOffsets } from "/console/removals.js";
import { Table } from "/console/table.js";
import { button, choice, compareNames, count, el, label, safe, shorten, terms, update, visible } from "/console/ui.js";

const stateBadge = (g) => badge({ Stable: "good", Empty: "", Dead: "" }[g.state] ?? "warn", label(g.state ?? "unknown"));
const lagText = (g) => `${g.lag_is_partial && g.lag !== null ? "at least " : ""}${whole(g.lag)}`;
const largest = (rows) => rows.reduce((n, r) => Math.max(n, r.lag), 0);
const some = (items, most, make) => [...items.slice(0, most).flatMap((x, i) => [i ? ", " : "", ...[make(x)].flat()]),
  items.length > most && el("small", {}, ` and ${whole(items.length - most)} more`)];

// topic: only the groups that read it, with their lag in it. total: an element for the number of groups.
export function groupList(route, topic = null, total = el("small")) {
  let most = 0;
  const notes = el("div"), lag = topic === null ? "Lag" : "Lag in this topic";
  const rows = table(route, [
    { name: "Group", kind: "left", by: (g) => g.name, cell: (g) => linkTo(["groups", g.name], g.name, 48) },
    { name: "State", kind: "left", by: (g) => g.state ?? "", cell: (g) => g.error ? problem(g.error) : stateBadge(g) },
    { name: "Type", kind: "left wide", by: (g) => g.type ?? "", cell: (g) => g.type ?? "–" },
    { name: "Topics", kind: "left wide", cell: (g) => some(g.topics, 2, (t) => linkTo(["topics", t], t, 24)) },
    { name: "Members", kind: "wide", by: (g) => g.member_count, cell: (g) => whole(g.member_count) },
    { name: lag, by: (g) => g.lag, cell: (g) => [lagText(g), meter(g.lag / most, "warn")] },
    behindColumn,
  ], `-${lag}`);
  const show = (answer) => {
    const groups = answer.items;
    most = largest(groups);
    update(total, whole(answer.total));
    update(notes, listNotes(route, "groups", "lag", answer, view.again));
    rows.show(groups, route.query.filter ? "No group that you may see has this in its name."
      : `No group that you may see ${topic === null ? "exists" : "reads this topic"}. A group appears when a consumer with a group.id starts.`);
  };
  const load = withTimes((times) => list(route, "groups", { filter: route.query.filter, sort: "lag", topic, times }));
  const view = poll(route, 3000, load, show, notes, rows.element);
  return panel(null, el("div", { className: "controls" }, filter(route, "Filter groups", rows, view.again)), view);
}

export function groupsView(route) {
  const total = el("small");
  return [heading(null, ["Groups ", total]), groupList(route, null, total)];
}

// ---- the reset of offsets

function planOf(plan) {
  const moves = (p) => p.new_offset === null || p.offset === null ? 0 : p.new_offset - p.offset;
  const sum = (sign) => plan.partitions.reduce((n, p) => n + Math.max(0, sign * moves(p)), 0);
  const effects = [sum(-1) && `read ${plural(sum(-1), "record")} again`, sum(1) && `skip ${plural(sum(1), "record")}`].filter(Boolean);
  const rows = new Table([
    { name: "Topic", kind: "left", cell: (p) => label(p.topic, 24) },
    { name: "Partition", cell: (p) => p.partition },
    { name: "Now", cell: (p) => whole(p.offset) },
    { name: "New", cell: (p) => p.error ? problem(p.error) : [el("b", {}, whole(p.new_offset)), p.clamped && tag("nearest")] },
    { name: "Change", cell: (p) => `${moves(p) > 0 ? "+" : ""}${whole(moves(p))}` },
  ]);
  rows.show(plan.partitions, "The group has no offsets here, so there is nothing to reset.");
  return [plan.running ? notice("bad", "The group has members. Stop its consumers, and preview again.")
    : !plan.executed && notice("warn", effects.length ? `The group will ${effects.join(" and ")}.` : "No committed offset moves."),
  plan.has_state && notice("warn", "The application's state stores are not reset, so a record that is read again counts twice in them."), rows.element];
}

// The first step shows a plan. The second stores exactly that plan, even if the partitions have grown meanwhile.
function reset(g, done) {
  const to = select("to", [["earliest", "The oldest record"], ["latest", "The end"], ["time", "A time"], ["offset", "An offset"],
    ["shift", "A distance from now"]]);
  const values = {
    time: field("Local time", input("value", { type: "datetime-local", step: 1, required: true, value: timeText(Date.now() - 3600000).slice(0, 19) })),
    offset: field("Offset in each partition", numberInput("value", { required: true })),
    shift: field("Records to skip; a negative number goes back", numberInput("value", { isSigned: true, required: true })),
  };
  const preview = el("div", { className: "plan" });
  let targets = [], edits = 0;
  const show = (plan) => {
    targets = !plan || plan.running || plan.executed ? [] : plan.partitions.filter((p) => !p.error && p.new_offset !== null);
    preview.replaceChildren(el("div", {}, plan ? planOf(plan) : null));
    Object.assign(form.querySelector("[type=submit]"), targets.length
      ? { textContent: `Reset ${plural(targets.length, "offset")}`, className: "danger" } : { textContent: "Preview", className: "main" });
  };
  const form = question("Reset the offsets", [["Group", label(g.name, 200)]], [
    el("div", { className: "fields" },
      field("Topic", select("topic", [["", "All its topics"], ...g.topics.map((t) => [t, visible(shorten(t, 40))])])), field("To", to)),
    ...Object.values(values), preview,
  ], "Preview", async (f) => {
    if (!targets.length) {
      const asked = edits, value = f.to === "time" ? Date.parse(f.value) : readNumber(f.value);
      const plan = await change("reset-offsets", { group: g.name, topic: f.topic || null, to: f.to, value });
      if (asked === edits) show(plan);
      return false;
    }
    const result = await change("reset-offsets", [["group", g.name], ["to", "listed"], ["execute", 1],
      ...targets.map((p) => ["target", `${p.topic}:${p.partition}:${p.new_offset}`])]);
    const failed = result.partitions.filter((p) => p.error);
    done();
    if (failed.length) {
      show({ ...result, executed: true, partitions: failed });
      throw new Error("These partitions keep their offsets. All others are reset.");
    }
    confirmChange(`${plural(result.partitions.length, "offset")} of `, label(g.name), " reset.");
    return true;
  });
  const adapt = () => {
    for (const [name, f] of Object.entries(values)) f.hidden = f.control.disabled = to.value !== name;
    edits++;
    show(null);
  };
  form.addEventListener("input", adapt);
  adapt();
}

// ---- one group

function lagPlot(route, group) {
  const plot = new Plot("Lag in records", [{ name: "", at: 1 }], count, 10, 20000);
  const spans = [[120, "2 min"], [600, "10 min"], [3600, "1 h"]];
  let seconds = spans.find(([s]) => `${s}` === route.query.span)?.[0] ?? 120;
  plot.element.firstChild.append(choice("Time shown", spans, seconds, (s) => {
    remember(route, { span: seconds = s });
    plot.show(plot.samples, s);
  }));
  return poll(route, 2500, () => get(route, "lag", { group }),
    ({ samples }) => plot.show(samples.filter(([, lag]) => lag !== null), seconds), plot.element);
}

// "0–3, 7" for sorted numbers.
function ranges(numbers) {
  const runs = [];
  for (const n of numbers.toSorted((a, b) => a - b)) {
    if (runs.at(-1)?.[1] === n - 1) runs.at(-1)[1] = n;
    else runs.push([n, n]);
  }
  return shorten(runs.map(([a, b]) => a === b ? a : `${a}–${b}`).join(", "), 40);
}

const hostOf = (m) => m.host === null ? "–" : label(m.host.replace(/^\//, ""), 40);

const memberColumns = (lag) => [
  { name: "Member", kind: "left", by: (m) => m.member_id, cell: (m) => [label(m.member_id, 32), m.instance_id !== null && tag(label(m.instance_id, 24))] },
  { name: "Client", kind: "left wide", by: (m) => m.client_id ?? "", cell: (m) => label(m.client_id ?? "–", 32) },
  { name: "Host", kind: "left wide", by: (m) => m.host ?? "", cell: hostOf },
  {
    name: "Partitions", kind: "left",
    cell: (m) => m.assignment?.length ? some(m.assignment, 2, (a) => [linkTo(["topics", a.topic], a.topic, 24), ` ${ranges(a.partitions)}`]) : absent("none"),
  },
  lag,
];

// "0_1, 1_2", as the application's log names them.
const taskNames = (lists) => lists.flatMap((t) => t.partitions.map((p) => `${t.subtopology}_${p}`)).sort(compareNames);
const taskCell = (lists) => lists.length ? some(taskNames(lists), 8, (name) => label(name, 24)) : [absent("none")];
const isMoving = (m) => Object.keys(m.tasks).some((role) => `${taskNames(m.tasks[role])}` !== `${taskNames(m.target_tasks[role])}`);

const taskColumns = (lag) => [
  ...memberColumns(lag).slice(0, 2),
  { name: "Process", kind: "left wide", by: (m) => m.process_id, cell: (m) => label(m.process_id, 16) },
  { name: "Endpoint", kind: "left wide", by: (m) => m.endpoint ?? "", cell: (m) => label(m.endpoint ?? "–", 32) },
  { name: "Active", kind: "left", cell: (m) => [...taskCell(m.tasks.active), isMoving(m) && tag("changing")] },
  { name: "Standby", kind: "left", cell: (m) => taskCell([...m.tasks.standby, ...m.tasks.warmup]) },
  lag,
];

const topologyRows = (g) => g.topology?.subtopologies.flatMap((s) => s.topics.map((t) => ({ ...t, subtopology: s.id, tasks: s.tasks }))) ?? [];

const topologyColumns = () => [
  { name: "Subtopology", kind: "left", by: (t) => t.subtopology, cell: (t) => label(t.subtopology, 24) },
  { name: "Tasks", kind: "wide", by: (t) => t.tasks, cell: (t) => whole(t.tasks) },
  { name: "Role", kind: "left", by: (t) => t.role, cell: (t) => t.role },
  { name: "Topic", kind: "left", by: (t) => t.topic, cell: (t) => topicLink(t.topic) },
  { name: "Partitions", by: (t) => t.partitions, cell: (t) => t.partitions === 0 ? badge("warn", "missing") : whole(t.partitions) },
];

const topicColumns = (lag) => [
  { name: "Topic", kind: "left", by: (t) => t.topic, cell: (t) => topicLink(t.topic) },
  { name: "Partitions", by: (t) => t.partitions, cell: (t) => whole(t.partitions) },
  lag, behindColumn,
];

const offsetLink = (p) => p.lag > 0
  ? el("a", { href: recordAddress(p.topic, p.partition, p.unread_offset ?? p.offset), title: "The first unread record" }, whole(p.offset)) : whole(p.offset);

const positionColumns = (lag) => [
  { name: "Topic", kind: "left", by: (p) => p.topic, cell: (p) => topicLink(p.topic) },
  { name: "Partition", by: (p) => p.partition, cell: (p) => p.partition },
  { name: "Read by", kind: "left wide", by: (p) => p.client_id ?? "", cell: (p) => p.member_id === null ? "–" : [label(p.client_id ?? "", 32), " ", el("small", {}, hostOf(p))] },
  { name: "Offset", by: (p) => p.offset, cell: offsetLink },
  { name: "End offset", kind: "wide", by: (p) => p.end_offset, cell: (p) => whole(p.end_offset) },
  lag, behindColumn,
];

const NO_OFFSETS = "The group has no offsets in a topic that you may see.";
const NO_MEMBERS = "The group has no members. Its consumers appear here while they run.";

// The name in the address, the title, the rows of a group, the columns, and the text for a table without rows.
const PARTS = [["partitions", "Partitions", (g) => g.partitions, positionColumns, NO_OFFSETS], ["topics", "Topics", (g) => g.topic_lags, topicColumns, NO_OFFSETS],
  ["members", "Members", (g) => g.members, memberColumns, NO_MEMBERS]];
const STREAMS_PARTS = [...PARTS, ["tasks", "Tasks", (g) => g.members.filter((m) => m.tasks), taskColumns, "No member of a Kafka Streams application runs."],
  ["topology", "Topology", topologyRows, topologyColumns, "The group has no topology."]];

export function groupView(route) {
  const group = route.parts[1], [chosen, , rowsOf, makeColumns, empty] = STREAMS_PARTS.find(([name]) => name === route.parts[2]) ?? PARTS[0];
  const figures = el("dl", { className: "facts" }), notes = el("div"), parts = el("div");
  let g, most = 0;
  const lag = { name: "Lag", by: (r) => r.lag, cell: (r) => r.error ? problem(r.error) : [lagText(r), meter(r.lag / most, "warn")] };
  const columns = makeColumns(lag), rows = table(route, columns, columns[0].name);
  const tools = [button("Reset offsets", () => reset(g, view.again), "needs-edit"), button("Delete offsets", () => deleteOffsets(g, view.again), "danger needs-all"),
    button("Delete group", () => deleteGroup(g), "danger needs-all")].map((tool) => Object.assign(tool, { hidden: true }));
  const draw = () => {
    const all = rowsOf(g);
    most = largest(all);
    rows.show(all.filter((r) => matches(route, r.topic, r.member_id, r.client_id, r.host)), all.length ? "Nothing matches the filter." : empty);
  };
  const load = withTimes((times) => get(route, "group", { group, times }));
  const show = (answer) => {
    [g] = answer.groups;
    for (const tool of tools) tool.hidden = false;
    update(notes, g.error && notice("warn", safe(shorten(g.error.message, 300))), timeNote(g),
      g.status?.map((text) => notice("warn", "Not ready: ", safe(shorten(text, 500)), ".")));
    update(parts, tabs(["groups", group], g.type === "streams" ? STREAMS_PARTS : PARTS, chosen));
    update(figures, terms([["State", stateBadge(g)], ["Lag", lagText(g)], ["Behind", behind(g)], ["Members", whole(g.member_count)],
      ["Topics", amount(g.topics.length)], ["Type", g.type ?? "–"], ["Assignor", label(g.assignor || "–", 30)],
      ["Coordinator", g.coordinator === null ? "–" : `Broker ${g.coordinator}`]]));
    draw();
  };
  const view = poll(route, 2000, load, show, notes, figures, lagPlot(route, group), parts,
    panel(null, el("div", { className: "controls" }, filter(route, "Filter by topic or client", rows, draw)), rows.element));
  return [heading([["groups"], "Groups"], label(group, 80), ...tools), view];
}
