// SPDX-License-Identifier: Apache-2.0
//
// Who may log in on a listener with SASL, and how this broker itself logs in at others.
//
// Users of PLAIN are in the settings, as options of a login module of Kafka's in the syntax of
// JAAS. Those of SCRAM are in the cluster (credentials.c).
#pragma once

#include "broker/config/settings.h"

// Fills the SASL settings of s->listeners. An error is told in `why`.
must_check enum err klogins_read(struct ksettings *s, struct buf *warnings, struct buf *why);

const char *ksasl_name(enum ksasl_mechanism m);
// KSASL_MECHANISMS: there is no such mechanism here.
enum ksasl_mechanism ksasl_find(struct slice name);
// The password of a user of PLAIN. Null: there is no such user.
struct slice ksasl_password(const struct ksasl *s, struct slice user);
