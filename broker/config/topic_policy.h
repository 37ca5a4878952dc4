// SPDX-License-Identifier: Apache-2.0
//
// The policy for topics, which takes the place of Kafka's CreateTopicPolicy and AlterConfigPolicy.
// docs/operate/broker/topic-policy.md describes topic.policy.names and topic.policy.rules.
//
// For each key, the first rule counts that has this key and whose pattern matches the topic's name.
// The bounds of an existing topic are widened to its present value. So a topic that violates a rule
// can keep the value, or move it towards the bounds.
#pragma once

#include "base/regex.h"
#include "broker/config/settings.h"

struct kpolicy {
    struct slice names_text; // empty: any name is allowed
    struct regex names;
    const struct kpolicy_rule *rules;
    size_t rules_n;
};

// What a topic has, or what a request gives it. A 0 or NULL is not judged.
struct kpolicy_topic {
    int64_t partitions, replicas;
    const struct ktopic_conf *conf;
};

// These check the syntax. If they fail, `why` names the wrong word. Any other key passes.
must_check enum err kpolicy_check_file(const struct ksettings *s, struct buf *why);
bool kpolicy_check_value(const struct ksetting *k, struct slice value, struct buf *why);

// The values must have been checked. The policy lives in `mem`, and shares the texts of `s`.
void kpolicy_init(struct kpolicy *p, const struct ksettings *s, struct arena *mem);
bool kpolicy_is_empty(const struct kpolicy *p);
// `before` is NULL for a new topic, and otherwise has all that `after` has. False: `why` quotes the
// rule that is violated.
bool kpolicy_judge(const struct kpolicy *p, struct slice name, const struct kpolicy_topic *before,
                   struct kpolicy_topic after, struct buf *why);
