// SPDX-License-Identifier: Apache-2.0
//
// The SASL settings of the listeners: mechanisms, users, and this broker's own credentials.
//
// The users of PLAIN are options of a JAAS login module. SCRAM credentials are cluster metadata.
#pragma once

#include "broker/config/settings.h"

// Fills the SASL settings of the listeners of `s` and s->quorum. `why` explains an error.
must_check enum err kjaas_read(struct ksettings *s, struct buf *warnings, struct buf *why);
// The same for a client whose mechanism is known. It may have no login module.
must_check enum err kjaas_read_client(struct ksettings *s, struct buf *why);

const char *ksasl_name(enum ksasl_mechanism m);
// Returns KSASL_MECHANISMS if the mechanism is not supported.
enum ksasl_mechanism ksasl_find(struct slice name);
// The password of a user of PLAIN. Null: there is no such user.
struct slice ksasl_password(const struct ksasl *s, struct slice user);
