// SPDX-License-Identifier: Apache-2.0
//
// The metrics that a client pushes. Whatever they are, each line of the page must be well-formed,
// and none may have the name of one of the broker's metrics.
//
// Input: OTLP's MetricsData. Two clients push it twice.
#include "base/must.h"
#include "base/slice_text.h"
#include "broker/inbound/telemetry/series.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice take_name(struct slice *line)
{
    size_t n = 0;
    while (n < line->n && line->p[n] &&
           strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_", line->p[n])) {
        n++;
    }
    must(n && line->p[0] > '9' && line->p[0] != '_');
    struct slice name = slice_head(*line, n);
    *line = slice_skip(*line, n);
    return name;
}

static void take(struct slice *line, const char *text)
{
    must(slice_has_prefix(*line, slice_str(text)));
    *line = slice_skip(*line, strlen(text));
}

// The keys of the client's labels ascend, so none occurs twice.
static void check_sample(struct slice line)
{
    struct slice name = take_name(&line), last = SLICE_LIT("");
    must(slice_has_prefix(name, SLICE_LIT("org_apache_kafka_")) ||
         slice_has_prefix(name, SLICE_LIT("client_")) ||
         slice_eq_str(name, "reeve_broker_client_info"));
    take(&line, "{client_id=\"c\",");
    while (!slice_has_prefix(line, SLICE_LIT("} "))) {
        struct slice key = take_name(&line);
        must(kname_compare(last, key) < 0 && !slice_eq_str(key, "client_id"));
        last = key;
        take(&line, "=\"");
        while (line.n > 1 && line.p[0] != '"') {
            line = slice_skip(line, line.p[0] == '\\' ? 2 : 1);
        }
        take(&line, "\",");
    }
    must(line.n > 2 && !memchr(line.p + 2, ' ', line.n - 2));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum { POINTS = 64, BYTES = 8000, PART_BYTES = 100 };
    struct kotlp_metrics m;
    if (kotlp_decode(slice_of(data, size), POINTS, &m)) {
        return 0;
    }
    struct kseries all;
    struct kseries_source sources[2] = {0};
    struct buf page = {0};
    kseries_init(&all, 1, BYTES);
    for (int i = 0; i < 4; i++) {
        kseries_put(&all, &sources[i % 2],
                    (struct kpusher){.identity = SLICE_LIT("client_id=\"c\",")}, &m);
    }
    while (!kseries_write(&all, &(struct prom){.b = &page}, PART_BYTES)) {
    }
    size_t samples = 0;
    for (struct slice rest = buf_slice(&page); rest.n;) {
        struct slice line = slice_cut(&rest, '\n');
        must(line.n && prom_is_label(line));
        if (line.p[0] != '#') {
            check_sample(line);
            samples++;
        }
    }
    must(samples == all.n && all.bytes <= BYTES);
    kseries_clear(&all, &sources[0]);
    kseries_clear(&all, &sources[1]);
    kseries_fini(&all);
    buf_fini(&page);
    kotlp_fini(&m);
    return 0;
}
