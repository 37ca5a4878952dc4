// SPDX-License-Identifier: Apache-2.0
//
// struct ktls_survey: the certificates that a node uses at this moment, as findings and as metrics.
// It begins zeroed.
#pragma once

#include "base/prometheus.h"
#include "broker/base/findings.h"
#include "env.h"

struct kauth;

struct ktls_survey {
    struct ktls_use *first, *last;
    uint64_t failed_handshakes; // of the listeners, and of the connections to other nodes
    struct arena mem;
};

// A broker's listeners include those of its controller.
void ktls_survey_add_listeners(struct ktls_survey *to, const struct kauth *auth);
void ktls_survey_add_link(struct ktls_survey *s, struct env *env, enum env_security kind,
                          struct slice name);
void ktls_survey_find(const struct ktls_survey *s, struct wall now, struct kfindings *to);
void ktls_survey_put_metrics(const struct ktls_survey *s, struct prom *p);
void ktls_survey_fini(struct ktls_survey *s);
