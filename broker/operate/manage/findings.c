// SPDX-License-Identifier: Apache-2.0
//
// Gathers what the brokers have found (base/findings.h). The texts come from the network and go to
// a terminal, so they are bounded here again, and only printable ASCII is kept.
#include "broker/base/findings.h"
#include "broker/operate/manage/cluster.h"

static const char *clean(struct kmanage_cluster *op, struct slice s)
{
    size_t n = s.n < KFINDING_TEXT_MAX ? s.n : KFINDING_TEXT_MAX;
    char *text = arena_zalloc(&op->task.mem, n + 1);
    for (size_t i = 0; i < n; i++) {
        text[i] = (char)(s.p[i] >= ' ' && s.p[i] <= '~' ? s.p[i] : '?');
    }
    return text;
}

// If there is no room, the mildest one is dropped.
void kmanage_findings_add(struct kmanage_cluster *op, struct kmanage_finding f)
{
    int32_t at = 0;
    for (; at < op->findings_n && op->findings[at].verdict >= f.verdict; at++) {
        if (strcmp(op->findings[at].text, f.text) == 0) {
            return;
        }
    }
    if (!op->findings) {
        op->findings = KMANAGE_ARRAY(&op->task, struct kmanage_finding, KMANAGE_FINDINGS_MAX + 1);
    }
    memmove(&op->findings[at + 1], &op->findings[at], (size_t)(op->findings_n - at) * sizeof(f));
    op->findings[at] = f;
    op->findings_n += op->findings_n < KMANAGE_FINDINGS_MAX;
}

void kmanage_findings_take(struct kmanage_cluster *op, int32_t broker,
                           const struct describe_log_dirs_response *r)
{
    for (int32_t i = 0; i < r->findings_n && i < KFINDINGS_MAX + KFINDING_KINDS_MAX; i++) {
        const struct describe_log_dirs_response_finding *f = &r->findings[i];
        enum kmanage_verdict verdict = f->severity >= KFINDING_FAILING    ? KMANAGE_FAILING
                                       : f->severity == KFINDING_DEGRADED ? KMANAGE_DEGRADED
                                                                          : KMANAGE_WELL;
        kmanage_findings_add(op, (struct kmanage_finding){.kind = clean(op, f->kind),
                                                          .text = clean(op, f->text),
                                                          .verdict = verdict,
                                                          .broker = broker});
    }
}

static const char *severity_name(const struct kmanage_finding *f)
{
    return f->verdict == KMANAGE_WELL ? "notice" : kmanage_verdict_name(f->verdict);
}

void kmanage_findings_json(struct json *j, const char *key, const struct kmanage_cluster *op)
{
    json_begin_array(j, key);
    for (int32_t i = 0; i < op->findings_n; i++) {
        const struct kmanage_finding *f = &op->findings[i];
        json_begin_object(j, NULL);
        json_text(j, "kind", slice_str(f->kind));
        json_text(j, "severity", slice_str(severity_name(f)));
        json_int_or_null(j, "broker", f->broker);
        json_text(j, "text", slice_str(f->text));
        json_object_end(j);
    }
    json_array_end(j);
}
