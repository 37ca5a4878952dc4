// SPDX-License-Identifier: Apache-2.0
//
// The past that the plots show. It is recorded from the first request for it, and is forgotten when
// nobody has asked for a quarter of an hour.
//
// The lag of a group depends on which topics a user may see. So each user has a history of her own,
// which is measured with requests in her name.
#pragma once

#include "broker/operate/console/web_request.h"

enum { KHISTORY_UNSEEN_MS = 15 * 60 * 1000 };

struct khistory {
    struct ktraffic_history *traffic; // traffic.h; NULL: nobody looks
    LIST_HEAD(, klag_history) lags;
    size_t lags_n;
};

void kconsole_get_lag(struct kweb_request *x);
void khistory_fini(struct kconsole *c);
