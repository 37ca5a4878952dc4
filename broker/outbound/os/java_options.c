// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/os/java_options.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/config/java_option.h"
#include "limits.h"
#include "os/config_file.h"

enum err java_options_read_file(const char *path, struct buf *text, struct buf *why)
{
    enum err e = os_read_config_file(path, text, why);
    if (e == ERR_OK && text->n > LIMIT_CONFIG_FILE) {
        buf_fmt(why, "%s: longer than %d bytes; is it a configuration file?", path,
                LIMIT_CONFIG_FILE);
        return ERR_LIMIT;
    }
    return e;
}

bool java_option(const char *name, char *value, size_t size)
{
    struct slice found = kjava_option(getenv("KAFKA_OPTS"), name);
    if (found.p) {
        snprintf(value, size, "%.*s", SLICE_ARG(found));
    }
    return found.p != NULL;
}
