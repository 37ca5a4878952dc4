// SPDX-License-Identifier: Apache-2.0
//
// The routes of api.h for users and ACLs.
#pragma once

#include "broker/operate/console/web_request.h"

void kconsole_get_users(struct kweb_request *x);
void kconsole_create_user(struct kweb_request *x);
void kconsole_set_password(struct kweb_request *x);
void kconsole_delete_user(struct kweb_request *x);
void kconsole_get_acls(struct kweb_request *x);
void kconsole_change_acls(struct kweb_request *x);
