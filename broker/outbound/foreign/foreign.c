// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/foreign/foreign.h"

#include "base/mem.h"
#include "broker/auth/profile.h"
#include "broker/config/client.h"

enum { TIMEOUT_MS = 15000 };

struct opening {
    struct kforeign foreign; // first
    struct kforeigns *all;
    LIST_ENTRY(opening) link;
    struct ksettings set;
    struct ktimer timer;
    void (*done)(struct kforeign *f); // NULL: it is released
};

static void open_client(void *opening)
{
    struct opening *x = opening;
    struct kforeign *f = &x->foreign;
    struct kclient_settings own;
    struct buf warnings = {0}, why = {0};
    enum err e = ksettings_parse(&x->set, "the link's settings", f->stored, &why);
    e = e ? e : kclient_settings_finish(&x->set, &own, &warnings, &why);
    const struct klistener *l = x->set.listeners;
    if (e) {
        f->why = arena_fmt(&x->set.mem, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (l->tls.is_on || l->sasl.is_on) {
        f->why = "a link has neither TLS nor a login";
    } else {
        struct kdial_profile as = {.security = ENV_PLAIN, .is_outsider = true};
        f->client = kclient_new(&(struct kclient_options){
            x->all->peers, &as, own.bootstrap, own.bootstrap_n, "reeve-link", TIMEOUT_MS});
    }
    buf_fini(&warnings);
    buf_fini(&why);
    x->done(f);
}

struct kforeign *kforeign_open(struct kforeigns *all, struct slice text,
                               void (*done)(struct kforeign *f), void *owner)
{
    struct opening *x = mem_alloc(sizeof(*x));
    *x = (struct opening){.foreign.owner = owner, .all = all, .done = done};
    ksettings_init(&x->set);
    x->foreign.stored = arena_copy(&x->set.mem, text);
    ktimer_init(&x->timer, open_client, x);
    kloop_after(all->loop, &x->timer, 0);
    LIST_INSERT_HEAD(&all->all, x, link);
    return &x->foreign;
}

void kforeign_release(struct kforeign **f)
{
    struct opening *x = (struct opening *)*f;
    *f = NULL;
    if (x) {
        x->done = NULL;
        kloop_cancel(x->all->loop, &x->timer);
        if (x->foreign.client) {
            kclient_close(x->foreign.client);
        }
    }
}

bool kforeigns_on_job(struct kforeigns *all, struct env_job *job)
{
    return job->owner == all;
}

void kforeigns_run(struct kforeigns *all)
{
    for (struct opening *x = LIST_FIRST(&all->all), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        if (!x->done && (!x->foreign.client || kclient_is_closed(x->foreign.client))) {
            kclient_free(&x->foreign.client);
            ksettings_fini(&x->set);
            LIST_REMOVE(x, link);
            mem_free(x);
        }
    }
}

bool kforeigns_are_idle(const struct kforeigns *all)
{
    return LIST_EMPTY(&all->all);
}

void kforeigns_fini(struct kforeigns *all)
{
    kforeigns_run(all);
    must(kforeigns_are_idle(all));
}
