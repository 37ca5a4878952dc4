// SPDX-License-Identifier: Apache-2.0
//
// Turns a client.properties on this machine into the text with which brokers reach the source of a
// link. The text needs no file on the brokers, except for a keytab or a file with a token.
#pragma once

#include "base/buf.h"

// `hosts` replaces bootstrap.servers. Either it or `file` may be NULL. `text` may get secrets.
// `warnings` gets whole lines. False: `why` has the reason.
bool klink_text_make(const char *hosts, const char *file, struct buf *text, struct buf *warnings,
                     struct buf *why);
