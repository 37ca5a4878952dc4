// SPDX-License-Identifier: Apache-2.0
//
// The view of the data: the tree on one side, the chosen node on the other.

import { Refusal, age, ask, bytes, count, dialog, el, link, safe } from "/console/console.js";

const SHOWN = 65536; // bytes of data that are shown at first
const $ = (id) => document.getElementById(id);

const errors = {
  NONODE: "This node does not exist.",
  NOAUTH: "You may not do this. Log in as a user who may.",
  BADVERSION: "Somebody else has changed the node in the meantime. Load it again.",
  NODEEXISTS: "A node with this name exists already.",
  NOTEMPTY: "The node has children. Delete them first.",
  NOCHILDRENFOREPHEMERALS: "An ephemeral node cannot have children.",
  INVALIDACL: "This access list is not valid.",
  QUOTAEXCEEDED: "A quota does not allow it.",
  AUTHFAILED: "The login was refused.",
  NOTREADONLY: "There is no leader, so nothing can be changed now.",
  BADARGUMENTS: "This is not a valid path.",
  CONNECTIONLOSS: "The server has not answered. Whether the change took place is unknown.",
};

function explain(e) {
  if (!(e instanceof Refusal)) return "The server does not answer.";
  if (e.status === 503) return "This server serves no clients now.";
  return errors[e.message] ?? e.message;
}

async function change(what, parameters, body = "") {
  try {
    return await (await ask(what, parameters, body)).json();
  } catch (e) {
    throw new Error(explain(e));
  }
}

const join = (path, name) => `${path === "/" ? "" : path}/${name}`;
const parent = (path) => path.slice(0, path.lastIndexOf("/")) || "/";

// ---- the tree

const items = new Map(); // path -> its <li>
let chosen = null;

function makeItem(path, name, child) {
  const row = el("div", { className: "row", title: safe(name).textContent }, safe(name),
    child.children && path !== "/" ? el("small", {}, count(child.children)) : null);
  const li = el("li", { role: "treeitem", tabIndex: -1, className: child.ephemeral ? "ephemeral" : "" }, row);
  li.path = path;
  if (child.children) li.setAttribute("aria-expanded", "false");
  row.addEventListener("click", (e) => {
    if (e.offsetX < 20 && child.children && e.target === row) toggle(li);
    else location.hash = link(path);
  });
  items.set(path, li);
  return li;
}

function forget(li) {
  for (const below of li.querySelectorAll("li")) items.delete(below.path);
  li.querySelector("ul")?.remove();
}

function fill(li, node) {
  const open = new Set([...li.querySelectorAll('[aria-expanded="true"]')].map((x) => x.path));
  const focused = li.contains(document.activeElement) && document.activeElement.path;
  forget(li);
  const names = node.children.sort((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }));
  const list = el("ul", { role: "group" },
    ...names.map((c) => makeItem(join(node.path, c.name), c.name, c)));
  const left = node.stat.num_children - names.length;
  if (left > 0) {
    list.append(el("li", { className: "more", role: "none" }, `and ${count(left)} more: enter a path above`));
  }
  li.append(list);
  li.setAttribute("aria-expanded", "true");
  for (const path of open) if (items.has(path)) expand(items.get(path));
  items.get(focused)?.focus();
}

async function expand(li) {
  try {
    fill(li, await (await ask("node", { path: li.path })).json());
  } catch { /* the node itself says why, when it is chosen */ }
}

async function toggle(li) {
  if (li.getAttribute("aria-expanded") === "true") {
    forget(li);
    li.setAttribute("aria-expanded", "false");
  } else {
    await expand(li);
  }
}

// Opens the way to a node and marks it.
async function reveal(path) {
  if (!items.size) {
    $("tree").replaceChildren(makeItem("/", "/", { children: 1 }));
    await expand(items.get("/"));
  }
  const names = path.split("/").filter(Boolean);
  for (let i = 0, at = "/"; i < names.length && items.has(at); i++) {
    const li = items.get(at);
    at = join(at, names[i]);
    if (!items.has(at) && li.getAttribute("aria-expanded") !== "true") await expand(li);
  }
  for (const li of $("tree").querySelectorAll('[aria-selected="true"], [tabindex="0"]')) {
    li.removeAttribute("aria-selected");
    li.tabIndex = -1;
  }
  const li = items.get(path);
  (li ?? items.get("/")).tabIndex = 0;
  li?.setAttribute("aria-selected", "true");
  if (li?.getAttribute("aria-expanded") === "false") await expand(li);
  li?.firstChild.scrollIntoView({ block: "nearest" });
}

function onKey(event) {
  const li = event.target.closest("li");
  if (!li?.path) return;
  const all = [...$("tree").querySelectorAll('li[role="treeitem"]')], at = all.indexOf(li);
  const open = li.getAttribute("aria-expanded");
  const go = {
    ArrowDown: () => all[at + 1], ArrowUp: () => all[at - 1], Home: () => all[0], End: () => all.at(-1),
    ArrowRight: () => open === "false" ? toggle(li) && li : open ? all[at + 1] : li,
    ArrowLeft: () => open === "true" ? toggle(li) && li : items.get(parent(li.path)),
    Enter: () => { location.hash = link(li.path); return li; },
  }[event.key];
  if (!go) return;
  event.preventDefault();
  const next = go();
  if (next) {
    li.tabIndex = -1;
    next.tabIndex = 0;
    next.focus();
  }
}

// ---- the data of a node

function asText(data) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(data);
    const strange = (text.match(/[\u0000-\u0008\u000e-\u001f]/g) ?? []).length;
    return strange > text.length / 20 ? null : text;
  } catch {
    return null;
  }
}

function hex(data) {
  const lines = [];
  for (let at = 0; at < Math.min(data.length, 16384); at += 16) {
    const row = [...data.subarray(at, at + 16)];
    const codes = row.map((b) => b.toString(16).padStart(2, "0")).join(" ").padEnd(48);
    const letters = row.map((b) => b > 31 && b < 127 ? String.fromCharCode(b) : "·").join("");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${codes} ${letters}`);
  }
  return lines.join("\n");
}

function pretty(text) {
  try {
    return /^\s*[[{]/.test(text) ? JSON.stringify(JSON.parse(text), null, 2) : text;
  } catch {
    return text;
  }
}

function showBytes(node, data) {
  const length = node.stat.data_length;
  // The last character of a part may be cut.
  const text = asText(data) ?? (data.length < length ? asText(data.subarray(0, -3)) : null);
  const box = text === null ? el("pre", { className: "hex" }, hex(data)) : safe(pretty(text), "pre");
  const part = data.length < length ? `, the first ${bytes(data.length)} of ${bytes(length)}` : `, ${bytes(length)}`;
  const kind = length === 0 ? "none" : (text === null ? "binary" : "text") + part;
  box.tabIndex = 0;
  return [el("h3", {}, `Data: ${kind}`), length ? box : null, text];
}

async function download(path) {
  const blob = await (await ask("data", { path })).blob();
  const a = el("a", { href: URL.createObjectURL(blob), download: path.split("/").pop() || "root" });
  a.click();
  setTimeout(() => URL.revokeObjectURL(a.href), 10000);
}

// ---- changes

const aclHelp = "Access: scheme:id:rights, separated by commas. Rights are c, d, r, w, a. " +
  "auth::cdrwa stands for the logged-in user.";

function edit(node, text) {
  dialog(`Data of ${node.path}`, [
    el("label", {}, "Text", el("textarea", { name: "text", value: text, spellcheck: false })),
  ], "Save", async (fields) => {
    await change("set", { path: node.path, version: node.stat.version }, fields.text.replace(/\r\n/g, "\n"));
    await show(node.path);
  });
}

function create(node) {
  dialog(`New node below ${node.path}`, [
    el("label", {}, "Name", el("input", { name: "name", required: true, autocomplete: "off" })),
    el("label", {}, "Text", el("textarea", { name: "text", spellcheck: false })),
    el("label", {}, aclHelp, el("input", { name: "acl", value: "world:anyone:cdrwa" })),
    el("label", {}, el("input", { type: "checkbox", name: "sequential" }), "with a number behind the name"),
  ], "Create", async (fields) => {
    const wanted = { path: join(node.path, fields.name), acl: fields.acl };
    if (fields.sequential) wanted.sequential = 1;
    const made = await change("create", wanted, fields.text.replace(/\r\n/g, "\n"));
    await expand(items.get(node.path) ?? items.get("/"));
    location.hash = link(made.path);
  });
}

function editAcl(node) {
  dialog(`Access to ${node.path}`, [
    el("label", {}, aclHelp, el("input", { name: "acl", value: node.acl.join(",") })),
  ], "Save", async ({ acl }) => {
    await change("acl", { path: node.path, version: node.stat.aversion, acl });
    await show(node.path);
  });
}

function remove(node) {
  dialog(`Delete ${node.path}?`, [
    el("p", {}, "This cannot be undone."),
  ], "Delete", async () => {
    await change("delete", { path: node.path, version: node.stat.version });
    const above = parent(node.path);
    location.hash = link(above);
    if (items.has(above)) await expand(items.get(above));
  }, true);
}

// ---- the node

function crumbs(path) {
  const h2 = el("h2", {}, el("a", { href: link("/") }, "/"));
  let at = "";
  path.split("/").filter(Boolean).forEach((name, i) => {
    at += `/${name}`;
    const a = el("a", { href: link(at) });
    a.append(safe(name));
    h2.append(i ? "/" : "", a);
  });
  return h2;
}

function showStat(s, watches) {
  const when = (t) => t ? el("span", {}, `${new Date(t).toLocaleString()}, `,
    el("time", {}, `${age(Date.now() - t)} ago`)) : "–";
  const rows = [["Created", when(s.ctime)], ["Changed", when(s.mtime)], ["Version of data", s.version],
    ["Version of children", s.cversion], ["Version of access", s.aversion],
    ["Children", count(s.num_children)], ["Watches here", watches < 0 ? "–" : count(watches)],
    ["Created at zxid", s.czxid], ["Changed at zxid", s.mzxid]];
  if (s.owner !== "0x0") rows.push(["Session that owns it", s.owner]);
  return el("dl", { className: "stat" },
    ...rows.map(([k, v]) => el("div", {}, el("dt", {}, k), el("dd", {}, v instanceof Node ? v : `${v}`))));
}

function tool(name, act, kind = "") {
  return el("button", {
    type: "button", className: kind,
    onclick: () => Promise.resolve(act()).catch((e) => dialog("That did not work", [explain(e)], "Close", () => {})),
  }, name);
}

async function show(path) {
  let node, data = new Uint8Array(0), refused = null;
  try {
    node = await (await ask("node", { path })).json();
    data = new Uint8Array(await (await ask("data", { path, max: SHOWN })).arrayBuffer());
  } catch (e) {
    refused = explain(e);
  }
  if (path !== chosen?.path) return; // another one was chosen meanwhile
  if (!node) {
    chosen.seen = null;
    $("node").replaceChildren(el("header", {}, crumbs(path)), el("p", { className: "error" }, refused));
    return;
  }
  chosen.seen = JSON.stringify([node.stat, node.acl]);
  const [title, box, text] = showBytes(node, data);
  const whole = data.length === node.stat.data_length;
  const tools = el("div", { className: "tools" },
    !refused && whole && text !== null ? tool("Edit", () => edit(node, text)) : null,
    !refused && node.stat.data_length ? tool("Download", () => download(path)) : null,
    tool("New child", () => create(node)),
    node.acl ? tool("Access", () => editAcl(node)) : null,
    path === "/" ? null : tool("Delete", () => remove(node), "danger"));
  $("node").replaceChildren(el("header", {}, crumbs(path), tools),
    ...refused ? [el("p", { className: "error" }, refused)] : [title, box].filter(Boolean),
    el("h3", {}, "State"), showStat(node.stat, node.watches),
    el("h3", {}, "Access"),
    el("ul", { className: "mono" }, ...(node.acl ?? ["not shown to you"]).map((a) => safe(a, "li"))));
}

// ---- for console.js

export async function openData(path) {
  if (chosen?.path === path) return;
  chosen = { path, seen: null };
  $("path").value = path;
  await Promise.all([reveal(path), show(path)]);
}

// Looks whether the chosen node has changed. again: who asks has changed.
export async function refreshData(again) {
  if (!chosen) return;
  if (again) {
    const root = items.get("/");
    if (root) await expand(root);
    await show(chosen.path);
    return;
  }
  const { path, seen } = chosen;
  if (!seen) return;
  try {
    const node = await (await ask("node", { path })).json();
    if (path !== chosen.path || JSON.stringify([node.stat, node.acl]) === seen) return;
    const li = items.get(path);
    if (li?.getAttribute("aria-expanded") === "true") fill(li, node);
    if (!$("dialog").open) await show(path);
  } catch (e) {
    if (e instanceof Refusal) await show(path);
    else throw e;
  }
}

$("tree").addEventListener("keydown", onKey);
$("go").addEventListener("submit", (e) => {
  e.preventDefault();
  const path = $("path").value.trim().replace(/\/+$/, "");
  location.hash = link(path.startsWith("/") ? path : `/${path}`);
});
