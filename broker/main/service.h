// SPDX-License-Identifier: Apache-2.0
//
// TLS and the login for the broker's connection to the coordination service, from Kafka's settings:
// zookeeper.ssl.*, and the section Client of the JAAS file. An embedded service needs neither.
#pragma once

#include "broker/zk/source.h"

// A kzk_secure_fn for a struct kprogram.
must_check enum err service_secure(void *program, struct reeve *zk);
