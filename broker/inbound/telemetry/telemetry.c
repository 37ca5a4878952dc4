// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/telemetry/telemetry.h"

#include "base/endian.h"
#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/inbound/telemetry/spelling.h"
#include "broker/storage/batch/codec.h"
#include "broker/wire/kid.h"

enum {
    KEEP_MS = 60000, // at least, so that a scrape sees the last push of a client that has ended
    KEEP_INTERVALS = 3,
    SLACK_MS = 10 // Clients round their clocks, and a refused push loses its deltas.
};

struct kinstance {
    struct kname name; // first: the bytes of `id`
    struct kmsg_uuid id;
    struct ktelemetry *of;
    struct kinstances *list;
    TAILQ_ENTRY(kinstance) link;
    struct ktimer expiry;
    uint64_t user;    // the hash of its name
    int32_t offer_id; // at its last request
    // The earliest times for the next request of each kind.
    struct mono next_subscribe, next_push;
    bool has_terminated;
    struct kseries_source source;
};

// One request.
struct visit {
    struct kinstance *instance;
    struct slice client[KSELECTORS];
    struct koffer offer;
};

// ---- instances

static void forget(void *instance)
{
    struct kinstance *x = instance;
    struct ktelemetry *t = x->of;
    kseries_clear(&t->series, &x->source);
    kloop_cancel(t->loop, &x->expiry);
    TAILQ_REMOVE(x->list, x, link);
    knames_del(&t->instances, &x->name);
    mem_free(x);
}

static struct kinstance *oldest(const struct ktelemetry *t)
{
    return TAILQ_FIRST(&t->lists[TAILQ_EMPTY(&t->lists[0])]);
}

void ktelemetry_init(struct ktelemetry *t, struct kloop *loop, const struct kmetadata *meta)
{
    *t = (struct ktelemetry){.loop = loop, .meta = meta};
    knames_init(&t->instances, loop->env->seed);
    TAILQ_INIT(&t->lists[0]);
    TAILQ_INIT(&t->lists[1]);
    kseries_init(&t->series, loop->env->seed,
                 kbudget_share(meta->set->memory_limit, KLIMIT_TELEMETRY_SERIES_BYTES));
}

void ktelemetry_fini(struct ktelemetry *t)
{
    while (t->instances.n) {
        forget(oldest(t));
    }
    kseries_fini(&t->series);
    knames_fini(&t->instances);
    koffers_fini(&t->offers);
}

// Every client asks for its subscriptions. Those that push nothing lose nothing when they are
// forgotten, so they make room first.
static struct kinstance *add_instance(struct ktelemetry *t, struct kmsg_uuid id, uint64_t user)
{
    if (t->instances.n == KLIMIT_TELEMETRY_INSTANCES) {
        t->evictions += TAILQ_EMPTY(&t->lists[0]);
        forget(oldest(t));
    }
    struct kinstance *x = mem_alloc(sizeof(*x));
    *x = (struct kinstance){.id = id, .of = t, .list = &t->lists[0], .user = user};
    x->name.name = slice_of(x->id.bytes, sizeof(x->id.bytes));
    knames_put(&t->instances, &x->name);
    TAILQ_INSERT_TAIL(x->list, x, link);
    ktimer_init(&x->expiry, forget, x);
    return x;
}

// A random UUID whose text does not begin with a dash, which tools would take for an option.
static struct kmsg_uuid make_id(struct ktelemetry *t)
{
    const struct env *env = t->loop->env;
    struct kmsg_uuid id;
    for (size_t at = 0; at < sizeof(id.bytes); at += sizeof(uint64_t)) {
        uint64_t from[] = {t->ids++, (uint64_t)env->wall.ms, (uint64_t)t->meta->self.id};
        be64_put(id.bytes + at, hash_bytes(env->salt, slice_of(from, sizeof(from))));
    }
    id.bytes[0] &= 0x7f;
    id.bytes[6] = (id.bytes[6] & 0x0f) | 0x40;
    id.bytes[8] = (id.bytes[8] & 0x3f) | 0x80;
    return id;
}

// Kafka reserves the ids 0 and 1.
static bool is_at_most(struct kmsg_uuid id, uint64_t number)
{
    return !be64_get(id.bytes) && be64_get(id.bytes + sizeof(uint64_t)) <= number;
}

// ---- what both requests do

// False: the instance is another user's. Its id is no secret, so that user must not be able to
// change or end its series. The refusal can be retried, because the instance expires.
static bool begin_visit(struct ktelemetry *t, const struct kclient_facts *who, struct kmsg_uuid id,
                        struct arena *a, struct visit *v)
{
    uint64_t user = hash_bytes(t->loop->env->seed, who->user);
    struct kinstance *x =
        (struct kinstance *)knames_get(&t->instances, slice_of(id.bytes, sizeof(id.bytes)));
    if (x && x->user != user) {
        return false;
    }
    char *id_text = arena_alloc(a, KID_TEXT + 1);
    kid_fmt(id.bytes, id_text);
    *v = (struct visit){
        .instance = x ? x : add_instance(t, id, user),
        .client = {[KSELECT_INSTANCE_ID] = slice_str(id_text),
                   [KSELECT_CLIENT_ID] = who->client_id,
                   [KSELECT_SOFTWARE_NAME] = who->software_name,
                   [KSELECT_SOFTWARE_VERSION] = who->software_version,
                   [KSELECT_SOURCE_ADDRESS] = who->address,
                   [KSELECT_SOURCE_PORT] = slice_str(arena_fmt(a, "%u", who->port))}};
    v->offer = koffer_for(&t->offers, t->meta, v->client, a);
    x = v->instance;
    if (x->offer_id != v->offer.id) { // The client need not wait to learn of the change.
        x->offer_id = v->offer.id;
        x->next_subscribe = x->next_push = (struct mono){0};
    }
    if (!v->offer.prefixes_n) {
        kseries_clear(&t->series, &x->source);
    }
    return true;
}

static void end_visit(struct ktelemetry *t, const struct visit *v)
{
    struct kinstance *x = v->instance;
    int64_t ms = x->has_terminated ? 0 : (int64_t)v->offer.interval_ms * KEEP_INTERVALS;
    kloop_after(t->loop, &x->expiry, ms > KEEP_MS ? ms : KEEP_MS);
    TAILQ_REMOVE(x->list, x, link);
    x->list = &t->lists[x->source.bytes > 0];
    TAILQ_INSERT_TAIL(x->list, x, link);
}

static bool is_early(const struct ktelemetry *t, struct mono earliest)
{
    return t->loop->env->now.ns < earliest.ns;
}

static struct mono after_interval(const struct ktelemetry *t, const struct visit *v)
{
    return mono_add_ms(t->loop->env->now, v->offer.interval_ms - SLACK_MS);
}

// ---- GetTelemetrySubscriptions

static void put_offer(const struct ktelemetry *t, struct kmsg_uuid id, const struct koffer *offer,
                      struct arena *a, struct get_telemetry_subscriptions_response *to)
{
    static const int8_t codecs[] = {KBATCH_ZSTD, KBATCH_LZ4, KBATCH_GZIP, KBATCH_SNAPPY};
    *to = (struct get_telemetry_subscriptions_response){
        .client_instance_id = id,
        .subscription_id = offer->id,
        .accepted_compression_types =
            memcpy(arena_alloc(a, sizeof(codecs)), codecs, sizeof(codecs)),
        .accepted_compression_types_n = sizeof(codecs),
        .push_interval_ms = offer->interval_ms,
        .telemetry_max_bytes = (int32_t)t->meta->set->telemetry_max_bytes,
        .delta_temporality = true,
        .requested_metrics = offer->prefixes,
        .requested_metrics_n = offer->prefixes_n};
}

// librdkafka writes a line to stderr when it gets an id, and its users take that for an error. It
// accepts the id 0, which Java's clients do not, and asks again after the interval.
static bool can_wait_for_id(const struct ktelemetry *t, const struct kclient_facts *who)
{
    return !t->meta->entities.subscriptions_n && koffer_is_librdkafka(who->software_name);
}

void ktelemetry_subscribe(struct ktelemetry *t, const struct kclient_facts *who,
                          const struct get_telemetry_subscriptions_request *q, struct arena *a,
                          struct get_telemetry_subscriptions_response *to)
{
    bool is_new = is_at_most(q->client_instance_id, 0);
    if (is_new && can_wait_for_id(t, who)) {
        put_offer(t, q->client_instance_id,
                  &(struct koffer){.interval_ms = KSUBSCRIPTION_INTERVAL_MS}, a, to);
        return;
    }
    struct kmsg_uuid id = is_new ? make_id(t) : q->client_instance_id;
    struct visit v;
    to->error_code = KERR_THROTTLING_QUOTA_EXCEEDED;
    if (!begin_visit(t, who, id, a, &v)) {
        return;
    }
    if (!is_early(t, v.instance->next_subscribe)) {
        v.instance->next_subscribe = after_interval(t, &v);
        v.instance->next_push = (struct mono){0}; // Clients choose the time of their first push.
        put_offer(t, id, &v.offer, a, to);
    }
    end_visit(t, &v);
}

// ---- PushTelemetry

static void keep_wanted(struct ktelemetry *t, const struct koffer *offer, struct kotlp_metrics *m)
{
    size_t n = 0;
    for (size_t i = 0; i < m->points_n; i++) {
        if (koffer_wants(offer, m->points[i].name)) {
            m->points[n++] = m->points[i];
        }
    }
    t->series.dropped[KDROP_UNSUBSCRIBED] += m->points_n - n;
    m->points_n = n;
}

static void put_series(struct ktelemetry *t, const struct visit *v, struct slice user,
                       const struct kotlp_metrics *m)
{
    struct buf identity = {0}, details = {0};
    static const enum kselector identifying[] = {KSELECT_CLIENT_ID, KSELECT_INSTANCE_ID};
    for (size_t i = 0; i < sizeof(identifying) / sizeof(*identifying); i++) {
        kspell_label(kselector_names[identifying[i]], v->client[identifying[i]], &identity);
    }
    for (enum kselector i = KSELECT_SOFTWARE_NAME; i <= KSELECT_SOURCE_ADDRESS; i++) {
        kspell_label(kselector_names[i], v->client[i], &details);
    }
    kspell_label("user", user, &details);
    uint64_t dropped = t->series.dropped[KDROP_LIMIT];
    uint64_t share = hash_bytes(v->instance->user, v->client[KSELECT_SOURCE_ADDRESS]);
    kseries_put(&t->series, &v->instance->source,
                (struct kpusher){buf_slice(&identity), buf_slice(&details), share}, m);
    if (t->series.dropped[KDROP_LIMIT] > dropped) {
        log_some(&t->loop->env->log, LOG_WARN, LOG_ONE, 0,
                 "/metrics has no room for all metrics of the client %.*s; subscribe to fewer "
                 "metrics or clients (" KLIMIT_NAME(TELEMETRY_SERIES_BYTES) ")",
                 SLICE_ARG(v->client[KSELECT_CLIENT_ID]));
    }
    buf_fini(&identity);
    buf_fini(&details);
}

static enum kpush take_metrics(struct ktelemetry *t, const struct visit *v, struct slice user,
                               const struct push_telemetry_request *q)
{
    size_t most = (size_t)t->meta->set->telemetry_max_bytes;
    most = most > KLIMIT_TELEMETRY_PLAIN_BYTES ? most : KLIMIT_TELEMETRY_PLAIN_BYTES;
    struct buf plain = {0};
    struct kotlp_metrics m = {0};
    enum err e =
        plog_unpack_within(NULL, (enum kbatch_codec)q->compression_type, q->metrics, most, &plain);
    e = e ? e : kotlp_decode(buf_slice(&plain), KLIMIT_TELEMETRY_POINTS, &m);
    if (!e) {
        keep_wanted(t, &v->offer, &m);
        put_series(t, v, user, &m);
    }
    kotlp_fini(&m);
    buf_fini(&plain);
    return !e ? KPUSH_ACCEPTED : e == ERR_LIMIT ? KPUSH_TOO_LARGE : KPUSH_MALFORMED;
}

// The order of the checks is Kafka's.
static enum kpush admit(struct ktelemetry *t, const struct visit *v,
                        const struct push_telemetry_request *q)
{
    struct kinstance *x = v->instance;
    if (x->has_terminated) {
        return KPUSH_INVALID;
    }
    if (!q->terminating && is_early(t, x->next_push)) {
        return KPUSH_EARLY;
    }
    x->has_terminated = q->terminating;
    x->next_subscribe = x->next_push = after_interval(t, v);
    bool is_outdated = q->subscription_id != v->offer.id;
    if (is_outdated || q->compression_type < KBATCH_PLAIN || q->compression_type > KBATCH_ZSTD) {
        x->next_subscribe = (struct mono){0}; // After these errors a client asks at once.
        return is_outdated ? KPUSH_OUTDATED : KPUSH_UNKNOWN_CODEC;
    }
    bool fits = q->metrics.n <= (size_t)t->meta->set->telemetry_max_bytes;
    return fits ? KPUSH_ACCEPTED : KPUSH_TOO_LARGE;
}

static enum kpush push(struct ktelemetry *t, const struct kclient_facts *who,
                       const struct push_telemetry_request *q, struct arena *a)
{
    struct visit v;
    if (is_at_most(q->client_instance_id, 1)) {
        return KPUSH_INVALID;
    }
    if (!begin_visit(t, who, q->client_instance_id, a, &v)) {
        return KPUSH_EARLY;
    }
    enum kpush result = admit(t, &v, q);
    bool has_metrics = result == KPUSH_ACCEPTED && v.offer.prefixes_n && q->metrics.n;
    if (has_metrics && t->has_reader) {
        result = take_metrics(t, &v, who->user, q);
    } else if (has_metrics) {
        log_some(&t->loop->env->log, LOG_WARN, LOG_ONE, 0,
                 "clients push metrics that nobody can read; set metrics.listener, or delete the "
                 "subscriptions");
    }
    end_visit(t, &v);
    return result;
}

int16_t ktelemetry_push(struct ktelemetry *t, const struct kclient_facts *who,
                        const struct push_telemetry_request *q, struct arena *a)
{
    static const int16_t errors[KPUSH_RESULTS] = {[KPUSH_EARLY] = KERR_THROTTLING_QUOTA_EXCEEDED,
                                                  [KPUSH_OUTDATED] = KERR_UNKNOWN_SUBSCRIPTION_ID,
                                                  [KPUSH_TOO_LARGE] = KERR_TELEMETRY_TOO_LARGE,
                                                  [KPUSH_UNKNOWN_CODEC] =
                                                      KERR_UNSUPPORTED_COMPRESSION_TYPE,
                                                  [KPUSH_MALFORMED] = KERR_INVALID_RECORD,
                                                  [KPUSH_INVALID] = KERR_INVALID_REQUEST};
    enum kpush result = push(t, who, q, a);
    t->pushes[result]++;
    return errors[result];
}
