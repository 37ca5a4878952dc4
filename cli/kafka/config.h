// SPDX-License-Identifier: Apache-2.0
//
// Settings as users write and read them, for the commands `config` and `topic`.
#pragma once

#include "broker/manage/configs.h"
#include "cli/kafka/kshell.h"

// Reads KEY=VALUE, KEY+=VALUE or KEY-=VALUE. The value of a key that ends with .ms may be a
// duration, and that of a key that ends with .bytes may have a unit. False: return CLI_USAGE.
bool kshell_read_edit(struct kshell *k, const char *text, struct kmanage_edit *e);
// Looks up the keys of the edits in the first resource, because Kafka accepts the removal of any
// key, and a broker's setting with any name. Returns an exit code.
int kshell_check_keys(struct kshell *k, const struct kmanage_alter_configs *change);

bool kshell_is_default(const struct kmanage_setting *s);
const char *kshell_value_text(struct kshell *k, const struct kmanage_setting *s); // "60000 (1m)"
