// SPDX-License-Identifier: Apache-2.0
//
// The znode with the ACLs of a resource has the resource's name, as with Kafka. In KRaft mode Kafka
// also takes names that no znode can have, such as the group orders/eu. Those are stored as
// "reeve-hex:" and their hexadecimal digits.
#pragma once

#include "base/arena.h"
#include "base/slice.h"

// Each function returns its argument, or text in the arena.
struct slice kznode_acl_name(struct slice resource, struct arena *a);
struct slice kznode_acl_resource(struct slice name, struct arena *a);
