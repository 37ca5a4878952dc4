// SPDX-License-Identifier: Apache-2.0
//
// The bytes of an exchange. A connection checks the correlation id of a frame, so the request in an
// envelope always has the id 0.
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/outbound/client/parts.h"
#include "broker/outbound/peer/pool.h"
#include "broker/wire/message.h"

enum { DECODED_MAX = 256 * 1024 * 1024, VERSIONS_MAX = 1 << 20 }; // bytes of arrays

const char *kexchange_name(int16_t key, char name[64])
{
    size_t n = 0;
    for (const char *first = kapi_find(key)->name, *c = first; *c && n < 63; c++) {
        if (*c != '_') {
            name[n++] = (char)(c == first || c[-1] == '_' ? *c - 'a' + 'A' : *c);
        }
    }
    name[n] = 0;
    return name;
}

static struct kapi_header header_of(const struct kclient *c, int16_t key, int16_t version)
{
    return (struct kapi_header){key, version, 0, slice_str(c->id)};
}

void kexchange_put_frame(const struct kclient *c, int16_t key, int16_t version, const void *msg,
                         struct buf *frame)
{
    const struct kapi_header head = header_of(c, key, version);
    buf_put_i32(frame, 0);
    kmessage_put_request(frame, &head, msg);
    be32_put(frame->p, (uint32_t)(frame->n - 4));
}

// ---- versions

// Every broker answers version 0.
void kversions_ask(const struct kclient *c, struct buf *frame)
{
    kexchange_put_frame(c, KAPI_api_versions, 0, &(struct api_versions_request){0}, frame);
}

static const struct api_versions_response_api_key *find(const struct kversions *v, int16_t key)
{
    for (size_t i = 0; i < v->n; i++) {
        if (v->v[i].api_key == key) {
            return &v->v[i];
        }
    }
    static const struct api_versions_response_api_key unlisted; // Reeve's own, in version 0
    return key == KAPI_list_folders || key == KAPI_adopt_folders ? &unlisted : NULL;
}

bool kversions_take(struct kversions *v, struct slice body)
{
    struct arena mem = {0};
    struct kin in = kin_of(body);
    struct api_versions_response *r =
        kmessage_get_response(&in, KAPI_api_versions, 0, VERSIONS_MAX, &mem);
    bool ok = r && !r->error_code && r->api_keys_n > 0;
    size_t cap = 0;
    for (int32_t i = 0; ok && i < r->api_keys_n; i++) {
        if (kapi_find(r->api_keys[i].api_key) && !find(v, r->api_keys[i].api_key)) {
            mem_grow((void **)&v->v, &cap, v->n + 1, sizeof(*v->v));
            v->v[v->n++] = r->api_keys[i];
        }
    }
    arena_fini(&mem);
    return ok;
}

static bool choose_version(struct kexchange *x, const struct kversions *v, const char *who)
{
    struct kcall *c = x->call;
    const struct api_versions_response_api_key *has = find(v, c->key);
    int16_t last = kapi_find(c->key)->last;
    last = c->version_max < last ? c->version_max : last;
    c->version = has && has->max_version < last ? has->max_version : last;
    if (has && c->version >= has->min_version && c->version >= c->version_min) {
        return true;
    }
    char name[64];
    kexchange_name(c->key, name);
    x->code = KERR_UNSUPPORTED_VERSION;
    x->is_final = true;
    if (has) {
        buf_fmt(&x->why, "%s is too %s for this: it has versions %d to %d of %s, not %d to %d", who,
                has->min_version > last ? "new" : "old", has->min_version, has->max_version, name,
                c->version_min, last);
    } else if (!find(v, KAPI_metadata) && find(v, KAPI_describe_quorum)) {
        buf_fmt(&x->why,
                "%s is a controller listener, which does not serve %s; use the address of "
                "a broker",
                who, name);
    } else {
        buf_fmt(&x->why, "%s does not support %s; it is too old, or the feature is off", who, name);
    }
    return false;
}

// ---- requests

static void put_envelope(const struct kexchange *x, const void *msg, struct buf *frame)
{
    const struct kcaller *as = x->waiter->caller;
    const struct kapi_header outer = header_of(x->client, KAPI_envelope, 0),
                             inner = header_of(x->client, x->call->key, x->call->version);
    buf_put_i32(frame, 0);
    kapi_put_header(frame, &outer);
    kmessage_put_envelope(frame, &inner, msg,
                          &(struct default_principal_data){.type = as->type, .name = as->name},
                          slice_of(as->address.ip, as->address.family == 6 ? 16 : 4));
    be32_put(frame->p, (uint32_t)(frame->n - 4));
}

// The brokers of Kafka 3 list Envelope, and close the connection when they get one.
static bool takes_envelopes(const struct kexchange *x, const struct kversions *v)
{
    const struct kmetadata *meta = x->client->peers->meta;
    const struct kcluster_broker *b = meta ? kbrokers_find(meta, x->call->node) : NULL;
    return find(v, KAPI_envelope) && (!b || b->is_reeve);
}

bool kexchange_encode(struct kexchange *x, const struct kversions *v, const char *who,
                      struct buf *frame)
{
    struct kcall *c = x->call;
    if (x->waiter->caller && !takes_envelopes(x, v)) {
        x->code = KERR_UNSUPPORTED_VERSION;
        x->is_final = true;
        buf_fmt(&x->why,
                "%s is Apache Kafka or an earlier release, and takes no requests in a user's name",
                who);
        return false;
    }
    if (!choose_version(x, v, who)) {
        return false;
    }
    const void *msg = c->adapt ? c->adapt(c) : c->request;
    if (x->waiter->caller) {
        put_envelope(x, msg, frame);
    } else {
        kexchange_put_frame(x->client, c->key, c->version, msg, frame);
    }
    return true;
}

void kexchange_decode(struct kexchange *x, struct slice body, const char *who)
{
    struct kcall *c = x->call;
    struct kin in = kin_of(arena_copy(c->mem, body));
    char name[64];
    const struct envelope_response *e =
        x->waiter->caller ? kmessage_get_response(&in, KAPI_envelope, 0, 0, c->mem) : NULL;
    if (e && e->error_code) {
        x->code = e->error_code;
        x->is_final = true;
        buf_fmt(&x->why, "%s refuses the %s request that this broker forwards for a user: %s%s",
                who, kexchange_name(c->key, name), kerr_name(e->error_code),
                e->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED
                    ? "; the brokers' principal needs ClusterAction and Alter on the cluster"
                : e->error_code == KERR_INVALID_REQUEST
                    ? "; it may run an earlier release, so use `reeve kafka`"
                    : "");
        return;
    }
    if (e) {
        in = kin_of(e->response_data);
        kin_i32(&in);
    }
    c->response = kmessage_get_response(&in, c->key, c->version, DECODED_MAX, c->mem);
    if (!c->response) {
        x->code = KERR_NETWORK_EXCEPTION;
        x->is_final = true;
        buf_fmt(&x->why, "%s has sent a response to %s that is %s", who,
                kexchange_name(c->key, name), in.err == ERR_LIMIT ? "too large" : "malformed");
    }
}
