// SPDX-License-Identifier: Apache-2.0
//
// struct kdecoder: decodes keys and values. Those with a schema go to the program reeve-decode,
// which it starts when needed and does not trust (docs/decisions/0044). Its calls block, so they
// belong in a job.
#pragma once

#include "broker/outbound/decode/internal.h"

struct env;
struct ksettings;
struct kdecoder;

struct kdatum {
    enum kdecode_as as; // KDECODE_AUTO means `type`
    const struct kinternal_type *type;
    bool is_key;
    struct slice bytes;
    struct slice header; // the value of the header that names its schema, or null
};

bool kdatum_names_schema(const struct kdatum *x);

struct kdecoder *kdecoder_new(struct env *env, const struct ksettings *set);
void kdecoder_free(struct kdecoder **d);
// Fills the results, which are zeroed. Their texts live in `mem`. Returns how many are filled: a
// broker stops when they have grown large, but not before the first key and value are done.
size_t kdecoder_run(struct kdecoder *d, const struct kdatum *v, size_t n, struct arena *mem,
                    struct kdecoded *results);
void kdecoder_rest(struct kdecoder *d); // ends the program, and forgets all schemas
// From any thread. A cancelled run ends within about a second.
void kdecoder_cancel(struct kdecoder *d, bool is_cancelled);
