// SPDX-License-Identifier: Apache-2.0
//
// The settings of a topic or a broker, and their change.

import { absent, change, confirmChange, field, filter, get, input, matches, option, panel, poll, question, table } from "/console/kit.js";
import { age, button, bytes, el, label, safe, shorten } from "/console/ui.js";

const SOURCES = { topic: "this topic", broker: "broker", "all-brokers": "all brokers", file: "server.properties" };
const UNITS = { ms: "You can also write 30s, 12h or 7d.", bytes: "You can also write 512k, 100M or 10G." };

// A time or a size in units for people, or null.
export function readable(name, value) {
  if (!/[.](ms|bytes)$/.test(name) || !/^\d{4,}$/.test(value ?? "")) return null;
  if (value.length > 18) return "no limit";
  return name.endsWith(".ms") ? age(Number(value)).replace(/ 0 \w+$/, "") : bytes(Number(value));
}

function valueCell(s) {
  if (s.value === null || s.value === "") return absent(s.sensitive ? "secret" : s.value === null ? "not set" : "empty");
  return [el("code", {}, label(s.value, 60)), " ", el("small", {}, readable(s.name, s.value))];
}

function edit(resource, s, done) {
  const explain = (text) => [readable(s.name, text), UNITS[s.name.split(".").at(-1)]].filter(Boolean).join(". ");
  const hint = el("small", {}, explain(s.value));
  const value = input("value", { value: s.value, type: s.sensitive ? "password" : "text", required: s.sensitive });
  const unset = el("input", { type: "checkbox", name: "unset", onchange: () => { value.disabled = unset.checked; } });
  value.addEventListener("input", () => { hint.textContent = explain(value.value); });
  question(["Change ", label(s.name, 50)], [resource.topic ? ["Topic", label(resource.topic)] : ["Broker", label(resource.node || "all")]], [
    s.documentation && el("p", { className: "none" }, safe(shorten(s.documentation, 1200))),
    field("Value", [value, hint]), s.own && field(unset, "Remove this value, so that the default applies"),
  ], "Save", async (fields) => {
    await change("set-config", { ...resource, key: s.name, value: fields.value });
    confirmChange(label(s.name), fields.unset ? " has its default again." : " is changed.");
    done();
  }, false);
}

// resource: {topic} or {node}.
export function settings(route, resource) {
  let all = [];
  const rows = table(route, [
    { name: "Setting", kind: "left", by: (s) => s.name, cell: (s) => el(s.own ? "b" : "span", {}, label(s.name, 70)) },
    { name: "Value", kind: "left", cell: valueCell },
    { name: "Set for", kind: "left wide", by: (s) => `${s.own ? 0 : s.source === "default" ? 2 : 1}`, cell: (s) => SOURCES[s.source] ?? absent(s.source) },
    {
      name: "",
      cell: (s) => s.read_only ? el("small", {}, "read-only")
        : Object.assign(button("Change", () => edit(resource, s, view.again), "small needs-edit"), { ariaLabel: `Change ${s.name}` }),
    },
  ], "Set for");
  const draw = () => rows.show(all.filter((s) => matches(route, s.name, s.value) && !(route.query.set && s.source === "default")),
    "No setting matches. Clear the filter, or include the defaults.");
  const load = async () => (await get(route, "configs", resource)).resources[0].settings;
  const view = poll(route, 3000, load, (answer) => {
    all = answer;
    draw();
  }, panel(null, el("div", { className: "controls" }, filter(route, "Filter settings", rows, draw),
    option(route, "set", "Hide defaults", draw)), rows.element));
  return view;
}
