// SPDX-License-Identifier: Apache-2.0
//
// The keys, values and headers of a record, from the JSON of manage/record_json.h and manage/decode.h. A `holder` is a
// record or a header, and `name` is "key" or "value".

import { absent, badge } from "/console/kit.js";
import { el, safe } from "/console/ui.js";
import { asText, hexCodes } from "/console/viewer.js";

const LEAD = 24; // characters that a preview keeps before a match

export const place = (r) => `${r.partition}:${r.offset}`;
const isBinary = (holder, name) => holder[`${name}_encoding`] === "base64";

// Null for a null key or value.
export function bytesOf(holder, name) {
  const text = holder[name];
  if (text === null) return null;
  if (!isBinary(holder, name)) return new TextEncoder().encode(text);
  const raw = atob(text), data = new Uint8Array(raw.length);
  for (let i = 0; i < raw.length; i++) data[i] = raw.charCodeAt(i);
  return data;
}

export const sizeOf = (holder, name) => holder[`${name}_size`] ?? bytesOf(holder, name)?.length;
const textOf = (holder, name) => isBinary(holder, name) ? new TextDecoder().decode(bytesOf(holder, name)) : holder[name] ?? "";

// All that a user may have seen of a key or value: its decoded form, the text among its bytes, and their codes.
function formsOf(holder, name) {
  const data = bytesOf(holder, name), decoded = holder[`${name}_decoded`]?.text;
  return [decoded ?? "", textOf(holder, name), !decoded && data && asText(data, true) === null ? hexCodes(data) : ""];
}

export const patternOf = (text, matchesCase) => text ? new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), matchesCase ? "" : "i") : null;
// Whether the pattern finds codes that a list shows for binary bytes, and no text.
export const hasOnlyCodes = (r, pattern) => ["key", "value"].some((name) => formsOf(r, name).findIndex((t) => pattern.test(t)) === 2);
export const headerWith = (r, pattern) => r.headers.find((h) => formsOf(h, "value").some((t) => pattern.test(`${textOf(h, "key")}=${t}`)));
export const has = (r, pattern) => [...formsOf(r, "key"), ...formsOf(r, "value")].some((t) => pattern.test(t)) || Boolean(headerWith(r, pattern));

const line = (text) => safe(text.toWellFormed().replace(/\s*\n\s*/g, " "));

function excerpt({ 0: found, index, input }, most) {
  const from = Math.max(0, index - LEAD), end = index + found.length;
  const part = (a, b) => line(input.slice(a, b).replace(/[\0-\x08\x0b\x0c\x0e-\x1f\ufffd]/g, "·"));
  return el("span", {}, from > 0 && "…", part(from, index), el("mark", {}, part(index, end)), part(end, end + most), input.length > end + most && "…");
}

// One line of about `most` characters: the beginning, or the place that `pattern` finds.
export function preview(holder, name, most, pattern = null) {
  const data = bytesOf(holder, name);
  if (!data?.length) return absent(data ? "empty" : "null");
  const match = pattern && formsOf(holder, name).map((t) => pattern.exec(t)).find(Boolean);
  if (match) return excerpt(match, most);
  const text = holder[`${name}_decoded`]?.text ?? asText(data.subarray(0, 4 * most), true);
  if (text === null) return el("span", { className: "none" }, hexCodes(data.subarray(0, most / 3)), data.length > most / 3 && " …");
  return line(`${text.slice(0, most)}${text.length > most ? "…" : ""}`);
}

// Why a consumer may never see the record, or null.
export function doubtOf(r) {
  return r.aborted ? "The transaction of this record was aborted. Consumers with read_committed never get it."
    : r.pending ? "This record may still be aborted: its transaction, or an older one in the partition, is open." : null;
}

export const doubtBadge = (r) => doubtOf(r) && Object.assign(r.aborted ? badge("bad", "aborted") : badge("warn", "pending"), { title: doubtOf(r) });
