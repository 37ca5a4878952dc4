// SPDX-License-Identifier: Apache-2.0
//
// Fields for whole numbers, which take them as the console shows them: 1,600. A point, or a comma in another place,
// means different things in different countries, and is refused.

import { input } from "/console/kit.js";

export function numberInput(name, { isSigned = false, ...properties } = {}) {
  return input(name, {
    pattern: String.raw`\s*${isSigned ? "(\\+|-)?" : ""}(\d+|[1-9]\d{0,2}(,\d{3})+)\s*`, inputMode: isSigned ? null : "numeric",
    title: "A whole number, like 1600 or 1,600", ...properties,
  });
}

// The content of such a field. It stays a text, because JavaScript would round an offset.
export const readNumber = (text) => text?.replace(/[\s,+]/g, "");
