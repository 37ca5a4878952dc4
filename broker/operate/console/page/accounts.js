// SPDX-License-Identifier: Apache-2.0
//
// The users and the ACLs, and their changes.

import {
  absent, address, badge, change, confirmChange, field, filter, get, heading, input, matches, notice, panel, poll, question, select,
  table, tag, whole,
} from "/console/kit.js";
import { button, el, label, safe, update } from "/console/ui.js";

// A question whose change may lock somebody out. The broker then only warns, until the user has accepted that for
// these very parameters. `parameters` turns the fields into pairs.
function guarded({ title, facts = [], fields, verb, danger = false, what, parameters, done }) {
  const notes = el("div", { role: "alert" });
  let warned = null;
  const form = question(title, facts, [...fields, notes], verb, async (values) => {
    const all = parameters(values), isAccepted = values.accepted && warned === JSON.stringify(all);
    const { warnings } = await change(what, [...all, ["confirmed", isAccepted ? 1 : 0]]);
    if (!warnings.length) {
      form.reset(); // no password stays in the page
      done(values);
      return true;
    }
    warned = JSON.stringify(all);
    notes.replaceChildren(...warnings.map((text) => notice("bad", safe(text))),
      field(el("input", { type: "checkbox", name: "accepted", required: true }), "I accept this"));
    return false;
  }, danger);
  form.addEventListener("input", (e) => e.target.name === "accepted" || notes.replaceChildren());
}

const rowButton = (text, of, act, mood = "") => Object.assign(button(text, act, `small ${mood}`), { ariaLabel: `${text}: ${of}` });

// ---- users

// name: null for a new user.
function setPassword(name, again) {
  const secret = (key) => input(key, { type: "password", autocomplete: "new-password", required: true });
  const isNew = name === null, userOf = (values) => name ?? values.user.trim();
  // Without this field, a password manager would take the password for that of the administrator.
  const user = input("user", { type: "text", autocomplete: "username", required: true, value: name, hidden: !isNew });
  guarded({
    title: isNew ? "Add a user" : "Change the password", facts: [!isNew && ["User", label(name, 200)]],
    fields: [isNew ? field("Name", user) : user, field("Password", secret("password")), field("Repeat the password", secret("repeated"))],
    verb: isNew ? "Add" : "Change", what: isNew ? "create-user" : "set-password",
    parameters: (values) => {
      if (values.password !== values.repeated) throw new Error("The passwords differ.");
      if (isNew && userOf(values).startsWith("User:")) throw new Error("Leave out \"User:\", which only ACLs have.");
      return [["user", userOf(values)], ["password", values.password]];
    },
    done: (values) => {
      confirmChange("The user ", label(userOf(values)), isNew ? " is added." : " has a new password.");
      again();
    },
  });
}

function deleteUser(name, again) {
  guarded({
    title: "Delete the user?", facts: [["User", label(name, 200)]], verb: "Delete user", danger: true,
    fields: [el("p", {}, "Its SCRAM passwords are deleted. Open connections go on until they must log in again. "
      + "Its ACLs stay, and count for a new user of this name.")],
    what: "delete-user", parameters: () => [["user", name]],
    done: () => {
      confirmChange("The user ", label(name), " is deleted.");
      again();
    },
  });
}

export function usersView(route) {
  let all = [];
  const total = el("small"), rows = table(route, [
    { name: "User", kind: "left", by: (u) => u.name, cell: (u) => label(u.name) },
    { name: "Mechanisms", kind: "left wide", cell: (u) => u.credentials.map((c) => c.mechanism).sort().join(", ") },
    { name: "Rights", kind: "left", cell: (u) => el("a", { href: address(["acls"], { filter: `User:${u.name}` }) }, "ACLs") },
    { name: "", cell: (u) => [rowButton("Change password", u.name, () => setPassword(u.name, view.again)), " ",
      rowButton("Delete", u.name, () => deleteUser(u.name, view.again), "danger")] },
  ], "User");
  const tool = Object.assign(button("Add user", () => setPassword(null, view.again), "main"), { hidden: true });
  const draw = () => rows.show(all.filter((u) => matches(route, u.name)), all.length ? "No user matches the filter." : "No user has a SCRAM password.");
  const view = poll(route, 3000, () => get(route, "users"), (answer) => {
    all = answer.users;
    tool.hidden = false;
    update(total, whole(all.length));
    draw();
  }, panel(null, el("div", { className: "controls" }, filter(route, "Filter users", rows, draw)), rows.element),
  el("small", {}, "These users log in with SCRAM. The cluster has no list of those with PLAIN, Kerberos, tokens or certificates."));
  return [heading(null, ["Users ", total], tool), view];
}

// ---- ACLs. A rule stands for the ACLs that differ only in their operation.

const CONFIGS = ["DescribeConfigs", "AlterConfigs"];
const TYPES = {
  topic: ["Topic", "Read", "Write", "Create", "Delete", "Alter", "Describe", ...CONFIGS],
  group: ["Group", "Read", "Delete", "Describe", ...CONFIGS],
  cluster: ["Cluster", "Create", "Alter", "Describe", "ClusterAction", "IdempotentWrite", ...CONFIGS],
  "transactional-id": ["Transactional id", "Write", "Describe", "TwoPhaseCommit"],
  "delegation-token": ["Delegation token", "Describe"],
  "user-principal": ["User", "CreateTokens", "DescribeTokens"],
};
const KEYS = ["resource_type", "pattern_type", "resource_name", "principal", "host", "permission"];
const BLANK = { resource_type: "topic", pattern_type: "literal", resource_name: "", principal: "", host: "*", permission: "Allow", operations: [] };

function rulesOf(acls) {
  const rules = new Map();
  for (const acl of acls) {
    const key = JSON.stringify(KEYS.map((k) => acl[k]));
    if (!rules.has(key)) rules.set(key, { ...acl, operations: [] });
    rules.get(key).operations.push(acl.operation);
  }
  return [...rules.values()];
}

const pairsOf = (verb, rule) => rule.operations.flatMap((o) => [["verb", verb], ["operation", o], ...KEYS.map((k) => [k, rule[k]])]);

function resource(r) {
  const type = el("span", { className: "none" }, TYPES[r.resource_type]?.[0] ?? r.resource_type);
  if (r.pattern_type === "prefixed") return [type, " ", label(r.resource_name, 48), tag("prefix")];
  if (r.resource_name === "*") return [type, " *", tag("all")];
  return r.resource_type === "cluster" ? "Cluster" : [type, " ", label(r.resource_name, 48)];
}

function editRule(old, again) {
  const isNew = old === BLANK, boxes = el("fieldset", { className: "operations" });
  const type = select("resource_type", Object.entries(TYPES).map(([k, [text]]) => [k, text]), old.resource_type);
  const pattern = select("pattern_type", [["literal", "is"], ["prefixed", "begins with"]], old.pattern_type);
  const name = input("resource_name", { value: old.resource_type === "cluster" ? "" : old.resource_name, required: true });
  type.onchange = () => {
    const had = type.value === old.resource_type ? old.operations : [];
    name.disabled = pattern.disabled = type.value === "cluster";
    boxes.replaceChildren(el("legend", {}, "Operations"), ...[...new Set([...TYPES[type.value].slice(1), "All", ...had])].map((value) =>
      field(el("input", { type: "checkbox", value, checked: had.includes(value) }), value)));
  };
  type.onchange();
  guarded({
    title: isNew ? "Add ACLs" : "Change ACLs", verb: isNew ? "Add" : "Change", what: "change-acls",
    fields: [
      el("div", { className: "fields" }, field("User, Group:NAME, or * for all", input("principal", { value: old.principal, required: true })),
        field("IP address, or * for all", input("host", { value: old.host, required: true })),
        field("Permission", select("permission", [["Allow", "Allow"], ["Deny", "Deny"]], old.permission))),
      el("div", { className: "fields" }, field("Resource", type), field("Its name", pattern), field("Name, or * for all", name)), boxes,
      el("small", {}, "A producer needs Write on the topic. A consumer needs Read on the topic and on its group. Deny wins over Allow.")],
    parameters: (values) => {
      const rule = { pattern_type: "literal", resource_name: "kafka-cluster", ...values };
      for (const k of KEYS) if (rule[k] !== old[k]) rule[k] = rule[k].trim();
      rule.operations = [...boxes.querySelectorAll(":checked")].map((box) => box.value);
      if (!rule.operations.length) throw new Error("Choose at least one operation.");
      return [...pairsOf("add", rule), ...pairsOf("remove", old)];
    },
    done: () => {
      confirmChange(`The ACLs are ${isNew ? "added" : "changed"}.`);
      again();
    },
  });
}

function deleteRule(r, again) {
  guarded({
    title: "Delete these ACLs?", verb: "Delete ACLs", danger: true, what: "change-acls", parameters: () => pairsOf("remove", r),
    facts: [["Principal", label(r.principal, 200)], ["Host", label(r.host)], [r.permission, r.operations.join(", ")], ["Resource", resource(r)]],
    fields: [el("p", {}, r.permission === "Deny" ? "The principal may then do this if another ACL allows it."
      : "The principal loses these rights at once, unless another ACL allows them.")],
    done: () => {
      confirmChange("The ACLs are deleted.");
      again();
    },
  });
}

export function aclsView(route) {
  let all = [];
  const total = el("small"), of = (r) => `${r.principal}, ${r.resource_name}`, rows = table(route, [
    { name: "Principal", kind: "left", by: (r) => r.principal, cell: (r) => label(r.principal, 48) },
    { name: "Permission", kind: "left", by: (r) => r.permission, cell: (r) => badge(r.permission === "Allow" ? "good" : "bad", r.permission) },
    { name: "Operations", kind: "left wraps", cell: (r) => r.operations.join(", ") },
    { name: "Resource", kind: "left", by: (r) => `${r.resource_type} ${r.resource_name}`, cell: resource },
    { name: "Host", kind: "left", by: (r) => r.host, cell: (r) => r.host === "*" ? absent("any") : label(r.host, 44) },
    { name: "", cell: (r) => [rowButton("Change", of(r), () => editRule(r, view.again)), " ",
      rowButton("Delete", of(r), () => deleteRule(r, view.again), "danger")] },
  ], "Principal");
  const tool = Object.assign(button("Add ACLs", () => editRule(BLANK, view.again), "main"), { hidden: true });
  const isShown = (r) => matches(route, r.principal, r.resource_type, r.resource_name, r.host, ...r.operations)
    || r.principal === "User:*" && route.query.filter.startsWith("User:");
  const draw = () => rows.show(all.filter(isShown), all.length ? "No ACL matches the filter." : "There are no ACLs.");
  const view = poll(route, 10000, () => get(route, "acls"), (answer) => {
    all = rulesOf(answer.acls);
    tool.hidden = false;
    update(total, whole(answer.acls.length));
    draw();
  }, panel(null, el("div", { className: "controls" }, filter(route, "Filter by user, resource or operation", rows, draw)), rows.element),
  el("small", {}, "The users in the brokers' setting super.users may do everything, whatever the ACLs say."));
  return [heading(null, ["ACLs ", total], tool), view];
}
