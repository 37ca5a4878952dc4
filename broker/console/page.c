// SPDX-License-Identifier: Apache-2.0
#include "broker/console/page.h"

#include "web/files.h"

WEB_EMBED(kconsole_index, "broker/console/page/index.html");

static const struct web_file files[] = {
    {"", kconsole_index, kconsole_index_end},
    {0},
};

bool kconsole_page_get(struct slice name, const char **type, struct slice *content)
{
    return web_file_get(files, name, type, content);
}
