// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
#include "broker/cluster/observer/parts.h"
#include "reeve/release.h"

enum { VERSIONS_VERSION = 3 }; // the first that names the client

void klink_pause(struct klink *l, int64_t ms)
{
    kloop_after(&l->ob->loop, &l->pause, ms);
}

void klink_close(struct klink *l)
{
    l->is_open = false;
    mem_free(l->apis);
    l->apis = NULL;
    l->apis_n = 0;
    kloop_cancel(&l->ob->loop, &l->silence);
    kpeer_abort(&l->peer);
}

static void lose(struct klink *l, bool was_silent)
{
    if (l->is_open) {
        klink_close(l);
        klink_pause(l, KOBSERVER_RETRY_MS);
        l->on_lost(l, was_silent);
    }
}

void klink_lose(struct klink *l)
{
    lose(l, false);
}

static void on_silence(void *link)
{
    lose(link, true);
}

static void on_lost(struct kpeer *p)
{
    lose((struct klink *)p, false);
}

static void expect(struct klink *l, int64_t timeout_ms)
{
    l->timeout_ms = timeout_ms;
    kloop_after(&l->ob->loop, &l->silence, timeout_ms);
}

// ---- responses

static bool take_versions(struct klink *l, const struct api_versions_response *a)
{
    if (a->error_code) {
        return false;
    }
    l->apis = mem_alloc(((size_t)a->api_keys_n + 1) * sizeof(*l->apis));
    for (; l->apis_n < a->api_keys_n; l->apis_n++) {
        const struct api_versions_response_api_key *k = &a->api_keys[l->apis_n];
        l->apis[l->apis_n] = (struct kcluster_api){k->api_key, k->min_version, k->max_version};
    }
    return true;
}

static bool on_response(struct kpeer *p, int16_t key, const void *msg)
{
    struct klink *l = (struct klink *)p;
    kloop_cancel(&l->ob->loop, &l->silence);
    return l->apis ? l->on_response(l, key, msg) : take_versions(l, msg);
}

static bool on_frame(struct kpeer *p, struct slice rest)
{
    return on_response(p, -1, &rest);
}

static void before_event(struct kpeer *p, const struct env_event *ev)
{
    struct klink *l = (struct klink *)p;
    if (ev->type == ENV_DATA && l->silence.place) {
        expect(l, l->timeout_ms); // a long response may take long
    }
    if (ev->type == ENV_CLOSED) {
        l->was_dropped = !l->peer.closing && l->silence.place;
    }
}

// ---- life

void klink_init(struct klink *l, struct kobserver *ob)
{
    *l = (struct klink){.peer = {.id = -1,
                                 .on_response = on_response,
                                 .on_lost = on_lost,
                                 .before_event = before_event},
                        .ob = ob};
    kpeer_init(&l->peer, &ob->peers);
    ktimer_init(&l->silence, on_silence, l);
}

void klink_fini(struct klink *l)
{
    must(!l->is_open);
    kpeer_fini(&l->peer);
}

void klink_leave_other(struct klink *l, const struct kscout_address *to)
{
    if (l->is_open && !kscout_is_same(&l->to, to)) {
        lose(l, false);
        kloop_cancel(&l->ob->loop, &l->pause);
    }
}

bool klink_reach(struct klink *l, const struct kscout_address *to)
{
    klink_leave_other(l, to);
    if (l->pause.place || !to->port) {
        return false;
    }
    if (!l->is_open && !l->peer.conn) {
        l->is_open = true;
        l->was_dropped = false;
        l->to = *to;
        l->peer.to = (struct env_target){.host = slice_str(l->to.host), .port = to->port};
        expect(l, l->ob->scout.patience_ms);
        kpeer_dial(&l->peer, KPEER_FOREVER);
    }
    if (!l->apis && kpeer_is_free(&l->peer)) {
        struct api_versions_request q = {.client_software_name = SLICE_LIT("reeve-broker"),
                                         .client_software_version = SLICE_LIT(REEVE_VERSION)};
        klink_send(l, KAPI_api_versions, VERSIONS_VERSION, &q, l->ob->scout.patience_ms);
    }
    return kpeer_is_free(&l->peer);
}

// ---- requests

static const struct kcluster_api *find_api(const struct klink *l, int16_t key)
{
    for (int32_t i = 0; i < l->apis_n; i++) {
        if (l->apis[i].key == key) {
            return &l->apis[i];
        }
    }
    return NULL;
}

bool klink_serves(const struct klink *l, int16_t key)
{
    return find_api(l, key) != NULL;
}

void klink_send(struct klink *l, int16_t key, int16_t last, const void *msg, int64_t timeout_ms)
{
    const struct kcluster_api *api = find_api(l, key);
    l->peer.on_frame = NULL;
    expect(l, timeout_ms);
    kpeer_request(&l->peer, key, api && api->last >= 0 && api->last < last ? api->last : last, msg);
}

void klink_send_bytes(struct klink *l, int16_t key, int16_t version, struct slice body,
                      int64_t timeout_ms)
{
    struct buf frame = {0};
    kpeer_encode_header(&l->peer, &frame, key, version);
    buf_put_slice(&frame, body);
    l->peer.on_frame = on_frame;
    expect(l, timeout_ms);
    kpeer_send(&l->peer, &frame);
}
