// SPDX-License-Identifier: Apache-2.0
//
// TLS and the login for the broker's connection to the coordination service, from Kafka's settings:
// zookeeper.ssl.*, and the section Client of the JAAS file. An embedded service needs neither.
#pragma once

#include "broker/main/program.h"

enum service_side { SERVICE_OUTSIDE, SERVICE_INSIDE, SERVICE_SIDES }; // see sides.h

// A kzk_secure_fn for a struct kprogram.
must_check enum err service_secure(void *program, struct reeve *zk);
// Starts a further client of zookeeper.connect or of the controllers, which logs nothing. It has no
// chroot. After a failure, which is logged, the caller still closes *zk if it is set.
must_check enum err service_connect(const struct kprogram *p, enum service_side side,
                                    struct reeve **zk);
