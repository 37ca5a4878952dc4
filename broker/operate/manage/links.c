// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/links.h"

#include <stdlib.h>

// A link or a mirror as one broker has it.
struct view {
    struct slice name; // first
    int32_t broker;
    const struct describe_links_link *link;
    const struct describe_links_mirror *mirror;
};

static const struct kmanage_link_lag unknown = {-1, -1, -1};

// How many of the sorted views have the name of the first.
static int32_t count_equal(const struct view *v, int32_t n)
{
    int32_t equal = 1;
    while (equal < n && slice_eq(v[equal].name, v->name)) {
        equal++;
    }
    return equal;
}

static void add_lag(struct kmanage_link_lag *sum, const struct kmanage_link_lag *x)
{
    kmanage_add(&sum->records, x->records);
    kmanage_add(&sum->skipped, x->skipped);
    sum->ms = x->ms > sum->ms ? x->ms : sum->ms;
}

// ---- mirrors

static struct kmanage_link_lag lag_of(const struct describe_links_partition *p,
                                      enum kmirror_state state)
{
    struct kmanage_link_lag lag = {-1, state == KMIRROR_COPYING ? p->lag_ms : -1, p->skipped};
    if (state == KMIRROR_COPYING && p->source_end >= 0 && p->end >= 0) {
        lag.records = p->source_end > p->end ? p->source_end - p->end : 0;
    }
    return lag;
}

// Of two brokers that both take themselves for the leader, the one that is further comes first.
static int by_index(const void *a, const void *b)
{
    const struct describe_links_partition *x = ((const struct kmanage_copy *)a)->is;
    const struct describe_links_partition *y = ((const struct kmanage_copy *)b)->is;
    return x->index != y->index ? (x->index > y->index) - (x->index < y->index)
                                : (x->end < y->end) - (x->end > y->end);
}

static void join_copies(struct ktask *t, struct kmanage_mirror *m, const struct view *v, int32_t n)
{
    size_t all = 0;
    for (int32_t i = 0; i < n; i++) {
        all += (size_t)v[i].mirror->partitions_n;
    }
    m->copies = KMANAGE_ARRAY(t, struct kmanage_copy, all + 1);
    all = 0;
    for (const struct view *x = v; x < v + n; x++) {
        for (int32_t i = 0; x->mirror->since_ms == m->is->since_ms && i < x->mirror->partitions_n;
             i++) {
            const struct describe_links_partition *p = &x->mirror->partitions[i];
            if (p->index >= 0 && p->index < m->is->partition_count) {
                m->copies[all++] = (struct kmanage_copy){p, x->broker, lag_of(p, m->state)};
            }
        }
    }
    qsort(m->copies, all, sizeof(*m->copies), by_index);
    for (const struct kmanage_copy *c = m->copies; c < m->copies + all; c++) {
        if (!m->copies_n || m->copies[m->copies_n - 1].is->index != c->is->index) {
            add_lag(&m->lag, &c->lag);
            m->trouble = m->trouble.p ? m->trouble : c->is->trouble;
            m->copies[m->copies_n++] = *c;
        }
    }
}

static struct kmanage_mirror join_mirror(struct ktask *t, const struct view *v, int32_t n,
                                         int32_t brokers_n)
{
    struct kmanage_mirror m = {
        .topic = v->name, .is = v->mirror, .is_agreed = n == brokers_n, .lag = unknown};
    for (int32_t i = 1; i < n; i++) {
        m.is_agreed &= v[i].mirror->since_ms == m.is->since_ms;
        m.is = v[i].mirror->since_ms > m.is->since_ms ? v[i].mirror : m.is;
    }
    bool is_known = m.is->state > KMIRROR_NONE && m.is->state < KMIRROR_STATES;
    m.state = is_known ? (enum kmirror_state)m.is->state : KMIRROR_NONE;
    join_copies(t, &m, v, n);
    if (m.state != KMIRROR_CREATING && m.state != KMIRROR_ENDED && m.is->partition_count > 0) {
        m.unreported = m.is->partition_count - m.copies_n;
    }
    return m;
}

// ---- links

static bool is_same(const struct describe_links_link *a, const struct describe_links_link *b)
{
    return slice_eq(a->from, b->from) && slice_eq(a->topics, b->topics) &&
           slice_eq(a->groups, b->groups) && a->copies_acls == b->copies_acls &&
           a->is_paused == b->is_paused && a->rate == b->rate && a->replicas == b->replicas &&
           a->settings_n == b->settings_n && slice_eq(a->excluded_topics, b->excluded_topics) &&
           slice_eq(a->excluded_groups, b->excluded_groups) && a->start == b->start &&
           a->is_archive == b->is_archive;
}

static void join_mirrors(struct ktask *t, struct kmanage_link *l, struct view *v, int32_t n,
                         int32_t brokers_n)
{
    kmanage_sort(v, n, sizeof(*v));
    l->mirrors = KMANAGE_ARRAY(t, struct kmanage_mirror, n + 1);
    for (int32_t i = 0, equal; i < n; i += equal) {
        struct kmanage_mirror *m = &l->mirrors[l->mirrors_n++];
        equal = count_equal(v + i, n - i);
        *m = join_mirror(t, v + i, equal, brokers_n);
        l->counts[m->state]++;
        add_lag(&l->lag, &m->lag);
    }
}

static struct kmanage_link join_link(struct ktask *t, const struct view *v, int32_t n,
                                     int32_t brokers_n)
{
    struct kmanage_link l = {.name = v->name,
                             .is = v->link,
                             .is_agreed = n == brokers_n,
                             .offsets_lag_ms = -1,
                             .lag = unknown};
    size_t troubles_n = 0, all = 0;
    for (int32_t i = 0; i < n; i++) {
        troubles_n += (size_t)v[i].link->troubles_n;
        all += (size_t)v[i].link->mirrors_n;
    }
    l.troubles = KMANAGE_ARRAY(t, struct slice, troubles_n + 1);
    struct view *mirrors = KMANAGE_ARRAY(t, struct view, all + 1);
    int32_t mirrors_n = 0;
    for (const struct view *x = v; x < v + n; x++) {
        l.is_agreed &= is_same(x->link, l.is);
        kmanage_add(&l.bytes, x->link->bytes);
        if (x->link->offsets_lag_ms > l.offsets_lag_ms) {
            l.offsets_lag_ms = x->link->offsets_lag_ms;
        }
        for (int32_t i = 0; i < x->link->troubles_n; i++) {
            l.troubles[l.troubles_n++] = x->link->troubles[i];
        }
        for (int32_t i = 0; i < x->link->mirrors_n; i++) {
            const struct describe_links_mirror *m = &x->link->mirrors[i];
            mirrors[mirrors_n++] = (struct view){m->topic, x->broker, x->link, m};
        }
    }
    l.troubles_n = kmanage_sort_unique(l.troubles, l.troubles_n, sizeof(*l.troubles));
    join_mirrors(t, &l, mirrors, mirrors_n, brokers_n);
    return l;
}

static void on_described(struct ktask *t)
{
    struct kmanage_links *op = (struct kmanage_links *)t;
    int32_t brokers_n = 0, n = 0;
    size_t all = 0;
    for (int32_t i = 0; i < op->calls->n; i++) {
        const struct describe_links_response *r = op->calls->v[i]->response;
        if (r && kmanage_check(t, r->error_code, SLICE_NULL, "describing links", SLICE_NULL)) {
            brokers_n++;
            all += (size_t)r->links_n;
        }
    }
    if (!brokers_n || t->failure.code) {
        kmanage_pass(t, op->calls->n ? &op->calls->v[0]->failure : &op->calls->like.failure);
        return;
    }
    struct view *v = KMANAGE_ARRAY(t, struct view, all + 1);
    for (int32_t i = 0; i < op->calls->n; i++) {
        const struct describe_links_response *r = op->calls->v[i]->response;
        for (int32_t k = 0; r && k < r->links_n; k++) {
            v[n++] =
                (struct view){r->links[k].name, op->calls->v[i]->to.number, &r->links[k], NULL};
        }
    }
    kmanage_sort(v, n, sizeof(*v));
    op->links = KMANAGE_ARRAY(t, struct kmanage_link, n + 1);
    for (int32_t i = 0, equal; i < n; i += equal) {
        equal = count_equal(v + i, n - i);
        op->links[op->links_n++] = join_link(t, v + i, equal, brokers_n);
    }
}

// A broker that is down must not slow each poll.
static void hurry(struct kcall *c, const struct ktask *t)
{
    c->timeout_ms = kmanage_optional_ms(t);
    c->retry_ms = 0;
}

static void on_probed(struct ktask *t)
{
    struct kmanage_links *op = (struct kmanage_links *)t;
    struct describe_links_request *q = KTASK_NEW(t, describe_links_request);
    q->name = op->name;
    for (int32_t i = 0; i < op->calls->n; i++) {
        struct kcall **c = &op->calls->v[i];
        const struct describe_log_dirs_response *r = (*c)->response;
        if (r && r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) {
            kmanage_check(t, r->error_code, SLICE_NULL, "describing links", SLICE_NULL);
            return;
        }
        if (r && r->totals_n) {
            *c = ktask_send(t, (*c)->to, KAPI_describe_links, q);
            hurry(*c, t);
        } else if (r) {
            (*c)->response = NULL;
            (*c)->failure = (struct kfailure){
                KERR_UNSUPPORTED_VERSION,
                arena_fmt(&t->mem, "broker %d is no reeve-broker, so it cannot have links",
                          (*c)->to.number)};
        }
    }
    ktask_then(t, on_described);
}

// Apache Kafka closes the connection at a request that it does not know, and logs an error.
// ApiVersions does not list Reeve's own requests, but only Reeve has the totals of DescribeLogDirs.
void kmanage_links_begin(struct kmanage_links *op)
{
    struct ktask *t = &op->task;
    struct describe_log_dirs_request *q = KTASK_NEW(t, describe_log_dirs_request);
    q->topics = KTASK_NEW(t, describe_log_dirs_request_topic); // an empty list; null means all
    q->only_totals = true;
    op->calls = ktask_send_to_all(t, KAPI_describe_log_dirs, q);
    hurry(&op->calls->like, t);
    ktask_then(t, on_probed);
}

struct kmanage_mirror *kmanage_mirror_find(const struct kmanage_link *l, struct slice topic)
{
    return kmanage_find(l->mirrors, l->mirrors_n, sizeof(*l->mirrors), topic);
}

bool kmanage_mirror_is_failing(const struct kmanage_mirror *m)
{
    return m->state == KMIRROR_STOPPED || m->unreported || m->trouble.p;
}

const char *kmanage_link_state(const struct kmanage_link *l)
{
    if (l->is->is_paused) {
        return l->mirrors_n && l->counts[KMIRROR_ENDED] == l->mirrors_n ? "ended" : "paused";
    }
    bool is_failing = l->troubles_n > 0;
    for (int32_t i = 0; i < l->mirrors_n; i++) {
        is_failing |= kmanage_mirror_is_failing(&l->mirrors[i]);
    }
    return is_failing ? "failing" : "ok";
}
