// SPDX-License-Identifier: Apache-2.0
//
// The routes that read and write records.
#pragma once

#include "broker/operate/console/web_request.h"

void kconsole_get_records(struct kweb_request *x);
void kconsole_search(struct kweb_request *x);
void kconsole_produce(struct kweb_request *x);
void kconsole_resend(struct kweb_request *x);
