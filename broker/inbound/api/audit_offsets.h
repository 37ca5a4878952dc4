// SPDX-License-Identifier: Apache-2.0
//
// The audit of OffsetCommit and OffsetDelete, whose old values only the coordinator has.
#pragma once

#include "broker/inbound/api/handlers.h"

void kaudit_offset_commit(struct khandlers *h, struct krequest *r); // its topics have their names
void kaudit_offset_delete(struct khandlers *h, struct krequest *r);
