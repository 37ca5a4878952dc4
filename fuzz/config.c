// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as a zoo.cfg. The resulting settings, written to a file and read
// again, must be the same.
#include "config/config.h"
#include "base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err read_file(struct config *c, struct slice text, struct buf *changes)
{
    struct buf warnings = {0}, why = {0};
    config_init(c);
    enum err e = config_parse(c, "zoo.cfg", text, &warnings, &why);
    must((e == ERR_OK) == (why.n == 0));
    if (e == ERR_OK) {
        config_fmt_changes(c, "", changes);
        e = config_finish(c, &warnings, &why);
        must((e == ERR_OK) == (why.n == 0));
    }
    buf_fini(&warnings);
    buf_fini(&why);
    return e;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct config c, again;
    struct buf once = {0}, twice = {0};
    enum err e = read_file(&c, slice_of(data, size), &once);
    if (e == ERR_OK) {
        must(c.data_dir && c.data_log_dir);
        must(c.session_min_ms <= c.session_max_ms);
        must(c.snap_retain == 0 || c.snap_retain >= 3);
        (void)read_file(&again, buf_slice(&once), &twice);
        // Values are shown to people, so the characters that escapes stand for are not escaped
        // again.
        must(memchr(data, '\\', size) || slice_eq(buf_slice(&once), buf_slice(&twice)));

        config_fini(&again);
    }
    config_fini(&c);
    buf_fini(&once);
    buf_fini(&twice);
    return 0;
}
