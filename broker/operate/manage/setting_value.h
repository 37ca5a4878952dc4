// SPDX-License-Identifier: Apache-2.0
//
// The value of a setting as people write it: 7d, 10G, or [compact,delete] as for kafka-configs.
#pragma once

#include "broker/operate/manage/configs.h"

// Rewrites e->value as a broker takes it. The end of the key's name tells its unit. Returns NULL,
// or what is wrong.
const char *kmanage_edit_read(struct arena *mem, struct kmanage_edit *e);
