// SPDX-License-Identifier: Apache-2.0
//
// A delegation token travels as an entity of update.h. Its settings are the members of Kafka's
// znode for it, so times are decimal, and principals are encoded as in a URL.
#pragma once

#define KTOKEN_FOLDER "delegation/tokens/" // The id follows. No entity of /config has such a name.

// The settings, in their order.
#define KTOKEN_EXPIRY    "expiryTimestamp"
#define KTOKEN_ISSUE     "issueTimestamp"
#define KTOKEN_MAX       "maxTimestamp"
#define KTOKEN_OWNER     "owner"
#define KTOKEN_RENEWERS  "renewers" // separated by commas
#define KTOKEN_ID        "tokenId"
#define KTOKEN_REQUESTER "tokenRequester"

enum { KTOKEN_SETTINGS = 7 };
