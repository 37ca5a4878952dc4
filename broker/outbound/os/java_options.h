// SPDX-License-Identifier: Apache-2.0
//
// KAFKA_OPTS, and the files that it and the settings name.
#pragma once

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

// Reads a file of at most LIMIT_CONFIG_FILE bytes.
must_check enum err java_options_read_file(const char *path, struct buf *text, struct buf *why);
// Finds -Dname=value in KAFKA_OPTS, which Kafka's scripts pass to Java. False: it is not there.
bool java_option(const char *name, char *value, size_t size);
