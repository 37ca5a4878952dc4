// SPDX-License-Identifier: Apache-2.0
//
// The values of the options of `kafka-storage format`. If a function returns false, `why` has the
// reason. That never contains a password.
#pragma once

#include "broker/cluster/format/format.h"

bool kformat_cluster_id_check(const char *id, struct buf *why);
// --initial-controllers: ID@HOST:PORT:DIRECTORY,... Sets the voters of *f, and its directory id if
// the list has node `self`. The directory ids may be left out.
bool kformat_voters_parse(struct slice text, int32_t self, struct arena *mem, struct kformat *f,
                          struct buf *why);
// --add-scram: MECHANISM=[name=...,password=...]. `salt` is random, for a text without one.
bool kformat_user_parse(struct slice text, struct slice salt, struct arena *mem,
                        struct kformat_user *user, struct buf *why);
