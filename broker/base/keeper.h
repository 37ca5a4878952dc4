// SPDX-License-Identifier: Apache-2.0
//
// A keeper is the only broker whose file keeps the most records (common.h). Without it, the other
// brokers delete records. So `reeve kafka broker unregister` looks for its finding.
#pragma once

#define KKEEPER_FINDING "retention_extended"
#define KKEEPER_KEY     "keeper of %s"                // in the common entity; its value is the text
#define KKEEPER_TEXT    "the file of broker %d alone" // the finding begins with it
