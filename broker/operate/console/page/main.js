// SPDX-License-Identifier: Apache-2.0
//
// The broker's console: the login, and which view an address shows.

import { aclsView, usersView } from "/console/accounts.js";
import { brokerView, clusterView } from "/console/cluster.js";
import { eventsView } from "/console/events.js";
import { groupView, groupsView } from "/console/groups.js";
import { change, cluster, failure, field, get, input, notice, pause } from "/console/kit.js";
import { linkView, linksView } from "/console/links.js";
import { reassignmentsView } from "/console/reassignments.js";
import { trafficView } from "/console/top.js";
import { topicView, topicsView } from "/console/topics.js";
import { $, el, headers, label, markView, safe, shorten, showTrouble, startFrame, update, visible } from "/console/ui.js";

// By the first part of an address: the entry of the header, the view without a name, and the view with one.
const views = new Map([
  ["", ["cluster", clusterView]],
  ["brokers", ["cluster", clusterView, brokerView]],
  ["topics", ["topics", topicsView, topicView]],
  ["groups", ["groups", groupsView, groupView]],
  ["reassignments", ["reassignments", reassignmentsView]],
  ["users", ["users", usersView]],
  ["acls", ["acls", aclsView]],
  ["links", ["links", linksView, linkView]],
  ["traffic", ["traffic", trafficView]],
  ["events", ["events", eventsView]],
]);

let session = null, leave = new AbortController();

function clear() {
  leave.abort();
  leave = new AbortController();
  $("dialog").close();
  $("dialog").replaceChildren();
  showTrouble("");
}

function setTitle(view) {
  document.title = [cluster.name, view, "Reeve"].filter(Boolean).map((part) => visible(shorten(part, 60))).join(" · ");
}

function readAddress() {
  const [, path, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  try {
    return { parts: path.split("/").map(decodeURIComponent), query: Object.fromEntries(new URLSearchParams(query)) };
  } catch {
    return { parts: [null], query: {} };
  }
}

function route() {
  if (!session || session.needs_login) return;
  clear();
  const { parts, query } = readAddress(), [entry, all, one] = views.get(parts[0]) ?? [];
  const view = parts.length > 1 ? one : all, focused = $("main").contains(document.activeElement) && document.activeElement;
  markView(entry);
  const title = parts[1] ?? document.querySelector("[aria-current][data-view]")?.textContent ?? "Not found";
  setTitle(title);
  $("main").replaceChildren(el("div", { className: "stack" }, view ? view({ parts, query, signal: leave.signal })
    : notice("warn", "The console has no view with this address. ", el("a", { href: "#/" }, "Show the cluster."))));
  if (focused) { // the keyboard goes on at the same control, if the new view has it
    const same = focused.name ? `[name="${CSS.escape(focused.name)}"]` : focused.closest(".tabs") && ".tabs [aria-current]";
    (same && $("main").querySelector(same) || $("main")).focus({ preventScroll: true });
  }
}

// ---- the login

// The session lasts as long as the tab. api.h says why it is no cookie.
function keep(secret) {
  if (secret) sessionStorage.setItem("session", secret);
  else sessionStorage.removeItem("session");
}

function loginForm(fields) {
  const error = el("div", { role: "alert" });
  const form = el("form", {}, fields, error, el("button", { type: "submit", className: "main" }, "Log in"));
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    try {
      keep((await change("login", Object.fromEntries(new FormData(form)))).session);
      await start();
    } catch (e) {
      update(error, notice("bad", safe(e.message)));
      form.querySelector("[type=password]").select();
    }
  });
  return form;
}

function showLogin(why) {
  const has = (kind) => !session.closed && session.logins.includes(kind);
  setTitle("Log in");
  $("main").replaceChildren(el("section", { className: "panel login" }, el("h2", {}, "Log in"),
    el("p", { className: "none" }, "Use the account of your Kafka clients. You see and change what its ACLs allow."),
    why && notice("warn", why), session.closed && notice("bad", safe(session.closed)),
    has("password") && loginForm([field("User", input("user", { autocomplete: "username", required: true })),
      field("Password", input("password", { type: "password", autocomplete: "current-password", required: true }))]),
    has("token") && loginForm(field("OAuth token", input("token", { type: "password", required: true }))),
    has("certificate") && notice("", "A client certificate in your browser logs you in, too.")));
  $("main").querySelector("input")?.focus();
}

async function start(why = null) {
  session = null;
  clear();
  const { signal } = leave, secret = sessionStorage.getItem("session");
  if (secret) headers.Authorization = `Bearer ${secret}`;
  else delete headers.Authorization;
  while (!session) {
    try {
      session = await get({ signal }, "session");
    } catch (e) {
      if (signal.aborted) return;
      $("main").replaceChildren(failure(e));
      await pause(2000);
    }
  }
  Object.assign(cluster, { name: session.cluster_name, id: session.cluster_id });
  document.body.dataset.access = session.access;
  update($("cluster"), label(cluster.name || cluster.id || "", 32));
  update($("server"), `Node ${session.node} · version ${session.version}`, session.access === "read" && " · read-only");
  update($("who"), session.user !== null && label(session.user, 30), secret && " · log out");
  $("who").hidden = session.user === null;
  $("who").disabled = !secret;
  document.querySelector("body > header nav").hidden = session.needs_login;
  if (session.needs_login) showLogin(why);
  else route();
}

startFrame(() => document.querySelector("main [type=search]")?.focus());
$("who").addEventListener("click", async () => {
  await Promise.allSettled([change("logout")]); // the tab forgets the session even if the broker does not answer
  keep(null);
  $("done").replaceChildren();
  start();
});
document.addEventListener("logged-out", () => {
  if (!session || session.needs_login) return;
  keep(null);
  start("Your session has ended. Log in again to go on where you were.");
});
window.addEventListener("hashchange", route);
start();
