// SPDX-License-Identifier: Apache-2.0
//
// struct kdial_profile: how an outgoing connection presents itself. Each connection names its own,
// so one loop can talk to several clusters. What a profile points to must outlive its connections.
#pragma once

#include "env.h"

struct kdial_profile {
    enum env_security security;
    const struct ksasl *login; // NULL: none
    struct kissuer *tokens;    // for OAUTHBEARER
    struct env_gss *kerberos;  // for GSSAPI
    struct slice client_id;
    bool is_outsider; // it is no node of the cluster that it dials
};
