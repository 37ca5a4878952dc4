// SPDX-License-Identifier: Apache-2.0
//
// Lag as a time (manage/lag_time.h). The broker reads records for it, so a view asks less often the more that takes.
// In between, its rows keep their last times.

import { notice } from "/console/kit.js";
import { age, el, safe, shorten, visible } from "/console/ui.js";

const BYTES_PER_MS = 500; // what one view reads on average
const DENIED_MS = 60000; // a broker logs each refusal

const rowsOf = (g) => [g, ...g.topic_lags, ...g.partitions ?? []];

// Returns the function that a view polls. load: gets the parameter `times`, and returns a response with groups.
export function withTimes(load) {
  const last = new Map(), keyOf = (row) => `${row.topic}:${row.partition}`;
  let due = 0;
  return async () => {
    const measures = performance.now() >= due, answer = await load(measures ? 1 : null), groups = answer.items ?? answer.groups;
    if (measures) {
      const isDenied = groups.some((g) => g.topic_lags.some((t) => t.lag_ms_error?.code === "TOPIC_AUTHORIZATION_FAILED"));
      due = performance.now() + Math.max(answer.time_bytes / BYTES_PER_MS, isDenied ? DENIED_MS : 0);
      last.clear();
      for (const g of groups) last.set(g.name, new Map(rowsOf(g).map((row) => [keyOf(row), row])));
      return answer;
    }
    for (const g of groups) {
      for (const row of rowsOf(g)) {
        const old = row.lag > 0 ? last.get(g.name)?.get(keyOf(row)) : null;
        if (old?.lag > 0) Object.assign(row, { lag_ms: old.lag_ms, lag_ms_error: old.lag_ms_error });
        else if (row.lag === 0 && !row.lag_is_partial) row.lag_ms = 0;
        if (old && old.offset === row.offset) row.unread_offset = old.unread_offset;
      }
    }
    return answer;
  };
}

export function behind({ lag, lag_ms, lag_ms_error: why }) {
  return el("span", { title: why ? visible(shorten(why.message, 300)) : "The age of the first unread record" },
    why ? lag_ms ? `at least ${age(lag_ms)}` : "unknown" : lag_ms == null ? lag > 0 ? "…" : "–" : age(lag_ms));
}

export const behindColumn = { name: "Behind", by: (row) => row.lag_ms, cell: behind };
export const timeNote = (g) => g.lag_ms_error && !g.error && notice("", "A time is unknown: ", safe(shorten(g.lag_ms_error.message, 300)), ".");
