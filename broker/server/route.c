// SPDX-License-Identifier: Apache-2.0
//
// Decodes a frame and finds the handler of its request, and encodes the handler's answer.
#include "base/mem.h"
#include "broker/server/conn.h"
#include "broker/server/server.h"

// The arrays of a decoded message take more memory than their bytes, and this bounds it. The
// largest real requests are fetches of some ten thousand partitions.
enum { DECODED_MAX = 64 * 1024 * 1024 };

static const struct kroute routes[] = {
#define ROUTE(name, from, to) {KAPI_##name, from, to, kserve_##name},
#include "broker/server/routes.def"
#undef ROUTE
};

const struct kroute *kroute_at(size_t i)
{
    return i < sizeof(routes) / sizeof(*routes) ? &routes[i] : NULL;
}

static const struct kroute *find(int16_t key)
{
    const struct kroute *route;
    for (size_t i = 0; (route = kroute_at(i)) && route->key != key; i++) {
    }
    return route;
}

// ApiVersions is the one request that may come in any version: its answer tells the right one.
static bool take_route(struct krequest *r, struct buf *why)
{
    const struct kapi_header *h = &r->head;
    r->route = find(h->key);
    r->api = kapi_find(h->key);
    if (!r->route) {
        buf_fmt(why, "it asks for the API with key %d, which is not offered", h->key);
        return false;
    }
    if (h->version < r->route->first || h->version > r->route->last) {
        r->too_new = h->key == KAPI_api_versions;
        buf_fmt(why, "it asks for version %d of %s, which is not offered", h->version,
                r->api->name);
        return r->too_new;
    }
    return true;
}

static bool decode(struct krequest *r, struct kin *in, struct buf *why)
{
    struct kmsg_form form = kapi_request_form(r->api, r->head.version);
    r->msg = arena_zalloc(&r->mem, form.type->size);
    kmsg_decode(in, form, DECODED_MAX, &r->mem, r->msg);
    if (in->err) {
        buf_fmt(why, "its request %s, version %d, is malformed", r->api->name, r->head.version);
    }
    return !in->err;
}

struct krequest *krequest_new(struct buf *frame, struct buf *why)
{
    struct krequest *r = mem_zalloc(sizeof(*r));
    r->frame = *frame;
    *frame = (struct buf){0};
    struct kin in = kin_of(buf_slice(&r->frame));
    kapi_get_header(&in, &r->head);
    if (in.err) {
        buf_fmt(why, "it sends something else than Kafka's requests");
    } else if (take_route(r, why) && (r->too_new || decode(r, &in, why))) {
        return r;
    }
    krequest_free(NULL, &r);
    return NULL;
}

void krequest_free(struct kbroker *b, struct krequest **r)
{
    must(!(*r)->timer.place);
    for (int32_t i = 0; i < (*r)->files_n; i++) {
        kreads_close(&b->store.reads, &(*r)->files[i].range);
    }
    if (b) { // else it was no request
        kintake_recycle(&b->conns.intake, &(*r)->frame);
    }
    buf_fini(&(*r)->frame);
    buf_fini(&(*r)->out);
    arena_fini(&(*r)->mem);
    mem_free(*r);
    *r = NULL;
}

void *krequest_make(struct krequest *r, const struct kmsg_struct *type, int32_t n)
{
    return kmsg_make(&r->mem, type, n);
}

static void end(struct kbroker *b, struct krequest *r)
{
    must(r->state == KREQUEST_BEGUN);
    r->state = KREQUEST_ANSWERED;
    kmetrics_on_answered(b, r);
    if (r->conn) {
        kconn_on_answer(b, r->conn, r);
    } else {
        krequest_free(b, &r);
    }
}

static void encode(struct krequest *r, const void *answer)
{
    int16_t version = r->too_new ? 0 : r->head.version;
    size_t *gaps = arena_alloc(&r->mem, ((size_t)r->files_n + 1) * sizeof(*gaps));
    buf_put_i32(&r->out, 0);
    kapi_put_response_header(&r->out, r->api, version, r->head.correlation);
    kmsg_encode_with_gaps(&r->out, kapi_response_form(r->api, version), answer, gaps);
    size_t n = r->out.n - 4;
    for (int32_t i = 0; i < r->files_n; i++) {
        r->files[i].at = gaps[i];
        n += r->files[i].range.n;
    }
    be32_put(r->out.p, (uint32_t)n);
}

// Nearly every answer says how long the client has to wait.
static void put_wait(const struct krequest *r, const void *answer, int32_t ms)
{
    const struct kmsg_struct *type = kapi_response_form(r->api, r->head.version).type;
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (strcmp(f->name, "throttle_time_ms") == 0) {
            memcpy((uint8_t *)(uintptr_t)answer + f->at, &ms, sizeof(ms));
        }
    }
}

void krequest_answer(struct kbroker *b, struct krequest *r, const void *answer)
{
    if (r->conn) {
        kaccess_end(b, r, (void *)(uintptr_t)answer);
        kmetrics_on_response(b, r, answer);
        encode(r, answer);
        int32_t wait_ms = kthrottle_on_answer(b, r);
        if (wait_ms && !r->too_new) {
            put_wait(r, answer, wait_ms);
            buf_clear(&r->out);
            encode(r, answer);
        }
    }
    end(b, r);
}

void krequest_end_silently(struct kbroker *b, struct krequest *r, bool fail)
{
    if ((fail || r->denied) && r->conn) {
        kconn_close(b, r->conn);
    }
    kthrottle_on_answer(b, r);
    end(b, r);
}
