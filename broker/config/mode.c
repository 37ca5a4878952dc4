// SPDX-License-Identifier: Apache-2.0
#include "broker/config/mode.h"

enum kmode kmode_of(const struct ksettings *s, bool embedded, bool has_file)
{
    if (embedded) {
        return s->quorum ? KMODE_NONE : KMODE_EMBEDDED;
    }
    if (*s->zookeeper_connect) {
        return s->quorum ? KMODE_MOVING : KMODE_ZOOKEEPER;
    }
    return s->quorum ? KMODE_QUORUM : has_file ? KMODE_NONE : KMODE_EMBEDDED;
}
