// SPDX-License-Identifier: Apache-2.0
//
// struct kevent_box: takes events from other threads, and keeps them until the broker's loop passes
// them to the timeline. The lines of the log have been written before. A zeroed struct is valid.
#pragma once

#include "broker/base/events.h"

struct kevent_box {
    struct kevent_copy *_Atomic latest;
    _Atomic size_t n;
};

// It fits struct kevent_sink. A full box drops the event.
void kevent_box_put(void *box, const struct kevent *e);
void kevent_box_deliver(struct kevent_box *box, struct kloop *loop);
void kevent_box_fini(struct kevent_box *box);
