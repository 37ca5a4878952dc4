// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/changes/token_changes.h"

#include "broker/metadata/rules.h"
#include "broker/outbound/changes/admin.h"

enum {
    FIRST_SWEEP_MS = 60000, // or brokers that restart often would never sweep
    SWEPT_MAX = 1000,       // at a time
    PAUSE_MS = 1000
};

// ---- messages

static struct kcluster_change *message_for(struct kadmin *admin, const struct token_record *t,
                                           struct kcluster_setting **settings)
{
    struct kcluster_change *c = kchange_message(admin, KCLUSTER_CONFIGURE_ENTITY, SLICE_NULL);
    c->topic.name = ktoken_path(t->token_id, &c->mem);
    c->topic.settings = *settings = arena_alloc(&c->mem, KTOKEN_SETTINGS * sizeof(**settings));
    c->topic.settings_n = KTOKEN_SETTINGS;
    ktoken_write(t, &c->mem, *settings);
    const struct kentity *known = kentities_get(&admin->meta->entities, c->topic.name);
    c->expected = (struct kcluster_setting){
        SLICE_LIT(KTOKEN_EXPIRY), arena_copy(&c->mem, kentity_value(known, KTOKEN_EXPIRY))};
    return c;
}

struct kcluster_change *ktoken_creation(struct kadmin *admin, const struct token_record *t)
{
    struct kcluster_setting *settings;
    struct kcluster_change *c = message_for(admin, t, &settings);
    c->expected.value = SLICE_NULL;
    return c;
}

struct kcluster_change *ktoken_renewal(struct kadmin *admin, const struct token_record *t,
                                       int64_t expiry_ms)
{
    struct kcluster_setting *settings;
    struct token_record renewed = *t;
    renewed.expiration_timestamp = expiry_ms;
    return message_for(admin, &renewed, &settings);
}

struct kcluster_change *ktoken_removal(struct kadmin *admin, const struct token_record *t)
{
    struct kcluster_setting *settings;
    struct kcluster_change *c = message_for(admin, t, &settings);
    for (int i = 0; i < KTOKEN_SETTINGS; i++) {
        settings[i].value = SLICE_NULL;
    }
    return c;
}

// ---- sweeps

static void on_swept(void *owner, const struct kcluster_update *result)
{
    struct kadmin *admin = owner;
    if (admin->tokens.is_behind && !result->error) {
        ktoken_sweeps_hasten(admin);
    }
}

// The next sweep waits for the last removal of this one.
static void sweep(struct kadmin *admin)
{
    struct arena mem = {0};
    int n = 0;
    size_t at = 0;
    for (struct kname *x; n < SWEPT_MAX && (x = knames_next(&admin->meta->entities.table, &at));) {
        struct token_record t;
        if (ktoken_is_path(x->name) && ktoken_read(((struct kentity *)x)->image, &mem, &t) &&
            ktoken_end_ms(&t) < admin->env->wall.ms) {
            struct kcluster_change *c = ktoken_removal(admin, &t);
            kchange_await(admin, &admin->tokens.last, c, on_swept, admin);
            kchange_send(admin, c);
            n++;
        }
        arena_reset(&mem);
    }
    arena_fini(&mem);
    admin->tokens.is_behind = n == SWEPT_MAX;
    if (n) {
        log_info(&admin->env->log, "removing %d expired delegation token%s", n, n > 1 ? "s" : "");
    }
}

static void on_timer(void *owner)
{
    struct kadmin *admin = owner;
    const struct kmetadata *meta = admin->meta;
    bool is_due = admin->tokens.is_hastened || meta->controller == meta->self.id;
    admin->tokens.is_hastened = false;
    if (is_due && meta->ready && admin->loop->phase == KPHASE_RUNNING &&
        !admin->tokens.last.is_open && !krules_of(meta)->forwards_admin) {
        sweep(admin);
    }
    int64_t ms = admin->set->token_check_ms;
    kloop_after(admin->loop, &admin->tokens.timer, ms < INT32_MAX ? ms : INT32_MAX);
}

void ktoken_sweeps_init(struct kadmin *admin)
{
    int64_t ms = admin->set->token_check_ms;
    ktimer_init(&admin->tokens.timer, on_timer, admin);
    if (*ksettings_token_key(admin->set)) {
        kloop_after(admin->loop, &admin->tokens.timer, ms < FIRST_SWEEP_MS ? ms : FIRST_SWEEP_MS);
    }
}

void ktoken_sweeps_hasten(struct kadmin *admin)
{
    if (!admin->tokens.is_hastened) {
        admin->tokens.is_hastened = true;
        kloop_after(admin->loop, &admin->tokens.timer, PAUSE_MS);
    }
}
