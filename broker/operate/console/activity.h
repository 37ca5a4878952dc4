// SPDX-License-Identifier: Apache-2.0
//
// The routes for what goes on in the cluster: its timeline, and its traffic by topic and by client.
#pragma once

#include "broker/operate/console/web_request.h"

void kconsole_get_events(struct kweb_request *x);
void kconsole_get_top(struct kweb_request *x);
