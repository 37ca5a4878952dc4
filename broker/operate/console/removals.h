// SPDX-License-Identifier: Apache-2.0
//
// The routes of api.h that delete topics, records, groups and offsets.
#pragma once

#include "broker/operate/console/web_request.h"

void kconsole_delete_topic(struct kweb_request *x);
void kconsole_empty_topic(struct kweb_request *x);
void kconsole_delete_group(struct kweb_request *x);
void kconsole_delete_offsets(struct kweb_request *x);
