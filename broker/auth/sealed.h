// SPDX-License-Identifier: Apache-2.0
//
// Secrets that the cluster stores in encrypted form, with a key from password.encoder.secret. The
// format is that of Kafka 3.9, so each program reads what the other has stored. A call computes for
// some milliseconds. Kafka: EncryptingPasswordEncoder.
#pragma once

#include "base/arena.h"

bool ksealed_is(struct slice text); // whether it has the format
// `salt` must differ in each call. Null: OpenSSL has failed.
struct slice ksealed_make(const char *secret, struct slice plain, struct slice salt,
                          struct arena *mem);
// Null: the secret is wrong, or the text is damaged or has another cipher than AES/CBC.
struct slice ksealed_open(const char *secret, struct slice text, struct arena *mem);
