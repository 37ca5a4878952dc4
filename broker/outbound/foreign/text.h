// SPDX-License-Identifier: Apache-2.0
//
// struct kforeign_text: the client.properties of a link, as a broker reads and stores it.
#pragma once

#include "broker/config/client.h"

struct kforeign_text {
    struct ksettings set; // its arena has everything
    struct kclient_settings own;
    struct slice stored; // as in struct kforeign
    const char *exposure;
};

// After ksettings_init(). It computes for some milliseconds. `file` has the broker's settings, and
// `salt` must differ in each call. `why` gets a sentence without secrets.
must_check enum err kforeign_text_read(struct kforeign_text *t, struct slice text,
                                       const struct ksettings *file, struct slice salt,
                                       struct buf *why);
