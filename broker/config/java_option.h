// SPDX-License-Identifier: Apache-2.0
//
// The properties in KAFKA_OPTS, which Kafka's scripts pass to Java.
#pragma once

#include "base/slice.h"

// Finds -Dname=value in `options`, which may be NULL. Null: it is not there.
struct slice kjava_option(const char *options, const char *name);
