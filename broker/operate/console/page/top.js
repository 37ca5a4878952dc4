// SPDX-License-Identifier: Apache-2.0
//
// The traffic by topic and by client. The brokers rank the rows, because they have more than are shown.

import { absent, amount, get, heading, linkTo, meter, panel, poll, remember, silentNote, size } from "/console/kit.js";
import { Table } from "/console/table.js";
import { choice, el, label, terms, update } from "/console/ui.js";

const ORDERS = [["bytes", "Bytes"], ["in", "In"], ["out", "Out"], ["records", "Records"], ["requests", "Requests"]];

// With a topic, it shows only the clients of that one.
export function traffic(route, topic = null) {
  let total, sort = ORDERS.find(([name]) => name === route.query.by)?.[0] ?? "bytes";
  const rate = (name, field, format, kind) => ({ name, kind, cell: (x) => [format(x[field]), meter(x[field] / total[field])] });
  const rates = [rate("In per second", "bytes_in", size), rate("Records in", "records_in", amount, "wide"),
    rate("Out per second", "bytes_out", size), rate("Requests", "requests", amount, "wide")];
  const topics = new Table([
    { name: "Topic", kind: "left", cell: (x) => x.topic === undefined ? absent("others") : linkTo(["topics", x.topic, "traffic"], x.topic) },
    ...rates]);
  const clients = new Table([
    { name: "User", kind: "left", cell: (x) => x.user === undefined ? absent("others") : label(x.user, 40) },
    { name: "Client id", kind: "left", cell: (x) => x.client_id === "" ? absent("none") : label(x.client_id ?? "", 48) },
    ...rates]);
  const figures = el("dl", { className: "facts" }), notes = el("div");
  const withOthers = (rows, rest) => rest.bytes_in || rest.bytes_out || rest.requests ? [...rows, rest] : rows;
  const show = (t) => {
    total = t.total;
    update(figures, terms([["In per second", size(total.bytes_in)], ["Records per second", amount(total.records_in)],
      ["Out per second", size(total.bytes_out)], ["Requests per second", amount(total.requests)]]));
    update(notes, silentNote(t.silent_brokers, "Traffic is missing"));
    topics.show(withOthers(t.topics, t.other_topics), "No client has written or read a record in the last seconds.");
    clients.show(withOthers(t.clients, t.other_clients), "No producer or consumer was active in the last seconds.");
  };
  const view = poll(route, 2000, () => get(route, "top", { topic, sort }), show,
    notes, topic === null && figures, topic === null && panel("Topics", topics.element), panel("Clients", clients.element));
  const order = choice("Order", ORDERS, sort, (by) => {
    remember(route, { by: sort = by });
    view.again();
  });
  return el("div", { className: "stack rates" },
    el("div", { className: "bar" }, el("small", {}, "Producers and consumers in the last 5 to 10 seconds, without the copies between brokers."), order),
    view);
}

export const trafficView = (route) => [heading(null, "Traffic"), traffic(route)];
