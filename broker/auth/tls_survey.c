// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/tls_survey.h"

#include "base/calendar.h"
#include "broker/auth/auth.h"

enum {
    DAY_S = 86400,
    NOTICE_S = 30 * DAY_S,
    // A renewal is overdue in the last week, or in the last tenth of a life that is short.
    OVERDUE_S = 7 * DAY_S,
    OVERDUE_PARTS = 10
};

struct ktls_use {
    struct ktls_use *next;
    bool is_link;
    struct slice name;
    struct env_tls_state state;
};

static void add(struct ktls_survey *s, struct env *env, enum env_security kind, struct ktls_use use)
{
    if (!env || !env->ops->tls_state) {
        return;
    }
    env->ops->tls_state(env, kind, &use.state);
    struct ktls_use *u = arena_alloc(&s->mem, sizeof(*u));
    *u = use;
    *(s->last ? &s->last->next : &s->first) = u;
    s->last = u;
    s->failed_handshakes += u->is_link ? 0 : u->state.failed_handshakes;
}

void ktls_survey_add_listeners(struct ktls_survey *to, const struct kauth *auth)
{
    for (const struct ksettings *s = auth->set; s; s = s->quorum) {
        for (size_t i = 0; i < s->listeners_n; i++) {
            if (s->listeners[i].tls.is_on) {
                add(to, s == auth->set ? auth->env : auth->certificates.quorum_env,
                    env_numbered_tls(i),
                    (struct ktls_use){.name = slice_str(s->listeners[i].name)});
            }
        }
    }
}

// A broker may have two clients for one link.
void ktls_survey_add_link(struct ktls_survey *s, struct env *env, enum env_security kind,
                          struct slice name)
{
    for (const struct ktls_use *u = s->first; u; u = u->next) {
        if (u->is_link && slice_eq(u->name, name)) {
            return;
        }
    }
    add(s, env, kind, (struct ktls_use){.is_link = true, .name = name});
}

void ktls_survey_fini(struct ktls_survey *s)
{
    arena_fini(&s->mem);
}

// ---- findings

static const struct env_certificate *certificate_of(const struct ktls_use *u, bool is_issuer)
{
    return is_issuer ? &u->state.issuer : &u->state.own;
}

// Listeners often share their files.
static bool is_first_with_certificate(const struct ktls_survey *s, const struct ktls_use *u,
                                      bool is_issuer)
{
    const struct env_certificate *c = certificate_of(u, is_issuer);
    const struct ktls_use *first = s->first;
    while (first != u && (certificate_of(first, is_issuer)->ends_s != c->ends_s ||
                          strcmp(certificate_of(first, is_issuer)->subject, c->subject) != 0)) {
        first = first->next;
    }
    return first == u || u->is_link;
}

static const char *place_of(const struct ktls_use *u, struct kfindings *to)
{
    return u->is_link ? arena_fmt(&to->mem, "the link %.*s", SLICE_ARG(u->name))
                      : arena_fmt(&to->mem, "node %d (%.*s)", to->self, SLICE_ARG(u->name));
}

static const char *end_of(const struct env_certificate *c, int64_t left_s, struct arena *mem)
{
    struct calendar t = calendar_of((struct wall){c->ends_s * 1000});
    return arena_fmt(mem, "%s on %04d-%02d-%02d at %02d:%02d UTC",
                     left_s < 0 ? "has expired" : "expires", t.year, t.month, t.day, t.hour,
                     t.minute);
}

static void find_expiry(const struct ktls_use *u, bool is_issuer, struct wall now,
                        struct kfindings *to)
{
    const struct env_certificate *c = certificate_of(u, is_issuer);
    int64_t left_s = c->ends_s - now.ms / 1000;
    if (!c->ends_s || left_s > NOTICE_S) {
        return;
    }
    const char *place = place_of(u, to), *end = end_of(c, left_s, &to->mem);
    if (is_issuer) {
        kfindings_add(to, "issuer_expires", KFINDING_NOTICE,
                      "the certificate %s that %s trusts %s; replace or remove it in the trust "
                      "store",
                      c->subject, place, end);
        return;
    }
    bool is_overdue = left_s < OVERDUE_S && left_s < (c->ends_s - c->begins_s) / OVERDUE_PARTS;
    kfindings_add(to, "certificate_expires", is_overdue ? KFINDING_DEGRADED : KFINDING_NOTICE,
                  "the certificate %s of %s %s; %s", c->subject, place, end,
                  u->is_link ? "give it a new one with `reeve kafka link alter`"
                             : "renew it, which needs no restart");
}

void ktls_survey_find(const struct ktls_survey *s, struct wall now, struct kfindings *to)
{
    const char *last_refusal = "";
    for (const struct ktls_use *u = s->first; u; u = u->next) {
        for (int is_issuer = 0; is_issuer < 2; is_issuer++) {
            if (is_first_with_certificate(s, u, is_issuer)) {
                find_expiry(u, is_issuer, now, to);
            }
        }
        if (u->state.refusal[0] && strcmp(u->state.refusal, last_refusal) != 0) {
            last_refusal = u->state.refusal;
            kfindings_add(to, "certificate_refused", KFINDING_DEGRADED,
                          "%s keeps its former certificates; correct the changed files before it "
                          "restarts: %s",
                          place_of(u, to), last_refusal);
        }
    }
}

// ---- metrics

void ktls_survey_put_metrics(const struct ktls_survey *s, struct prom *p)
{
    static const char name[] = "reeve_broker_certificate_expiry_timestamp_seconds";
    struct buf labels = {0};
    prom_counter(p, "reeve_broker_failed_handshakes_total", "TLS handshakes that have failed",
                 (double)s->failed_handshakes);
    if (s->first) {
        (void)prom_family(p, name, "gauge", "when the first certificate of a store expires");
    }
    for (const struct ktls_use *u = s->first; u; u = u->next) {
        for (int is_issuer = 0; is_issuer < 2; is_issuer++) {
            int64_t ends_s = certificate_of(u, is_issuer)->ends_s;
            if (ends_s) {
                prom_put_label(&labels, u->is_link ? "link" : "listener", u->name);
                prom_put_label(&labels, "store", slice_str(is_issuer ? "trust" : "key"));
                prom_sample(p, name, &labels, (double)ends_s);
            }
        }
    }
    buf_fini(&labels);
}
