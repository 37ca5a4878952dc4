// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/tier.h"

struct kmanage_tier kmanage_tier_of(const struct describe_log_dirs_response_tier *x)
{
    return (struct kmanage_tier){.is_used = true,
                                 .is_loading = x->is_loading,
                                 .remote_bytes = x->remote_bytes,
                                 .remote_segments = x->remote_segments,
                                 .upload_lag_bytes = x->upload_lag_bytes,
                                 .upload_lag_ms = x->upload_lag_ms,
                                 .backup_bytes = x->backup_bytes,
                                 .backup_lag_ms = x->backup_lag_ms,
                                 .trouble = x->trouble};
}

static void keep_longest(int64_t *longest_ms, int64_t ms)
{
    *longest_ms = ms > *longest_ms ? ms : *longest_ms;
}

void kmanage_tier_add(struct kmanage_tier *sum, const struct kmanage_tier *t)
{
    if (!sum->is_used) {
        *sum = *t;
    } else if (t->is_used) {
        sum->is_loading |= t->is_loading;
        kmanage_add(&sum->remote_bytes, t->remote_bytes);
        kmanage_add(&sum->remote_segments, t->remote_segments);
        kmanage_add(&sum->upload_lag_bytes, t->upload_lag_bytes);
        kmanage_add(&sum->backup_bytes, t->backup_bytes);
        keep_longest(&sum->upload_lag_ms, t->upload_lag_ms);
        keep_longest(&sum->backup_lag_ms, t->backup_lag_ms);
        sum->trouble = sum->trouble.n ? sum->trouble : t->trouble;
    }
}

const char *kmanage_tier_state(const struct kmanage_tier *t)
{
    return t->trouble.n ? "failing" : t->is_loading ? "loading" : "ok";
}

void kmanage_tier_json(struct json *j, const struct kmanage_tier *t)
{
    if (!t->is_used) {
        return;
    }
    json_begin_object(j, "tier");
    json_text(j, "state", slice_str(kmanage_tier_state(t)));
    json_int_or_null(j, "remote_bytes", t->remote_bytes);
    json_int_or_null(j, "remote_segments", t->remote_segments);
    json_int_or_null(j, "upload_lag_bytes", t->upload_lag_bytes);
    json_int_or_null(j, "upload_lag_ms", t->upload_lag_ms);
    json_int_or_null(j, "backup_bytes", t->backup_bytes);
    json_int_or_null(j, "backup_lag_ms", t->backup_lag_ms);
    json_text_or_null(j, "trouble", t->trouble.n ? t->trouble : SLICE_NULL);
    json_object_end(j);
}
