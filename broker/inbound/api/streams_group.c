// SPDX-License-Identifier: Apache-2.0
//
// StreamsGroupHeartbeat, StreamsGroupDescribe and StreamsGroupTopologyDescriptionUpdate. Beside its
// rights on the group, a client needs DESCRIBE on all topics of the topology. A heartbeat creates
// missing internal topics with its member's rights, and does not wait for them.
#include "broker/base/text.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/runtime/group_facts.h"
#include "broker/inbound/api/forwarded.h"
#include "broker/inbound/api/groups.h"
#include "broker/inbound/net/quota.h"
#include "broker/outbound/changes/auto_create.h"

enum { STATUS_MISSING_INTERNAL_TOPICS = 3 };

// Items of a message, of which only the first ones are shown.
struct mentions {
    const char *text;
    int32_t n;
};

enum { SHOWN = 3, SHOWN_BYTES = 512 };

static void add(struct krequest *r, struct mentions *s, struct slice name, struct slice why)
{
    if (s->n++ < SHOWN) {
        s->text =
            arena_fmt(&r->mem, "%s%s%.*s%s%.*s%s", s->n > 1 ? s->text : "", s->n > 1 ? ", " : "",
                      SLICE_ARG(slice_head(name, name.n < SHOWN_BYTES ? name.n : SHOWN_BYTES)),
                      why.n ? " (" : "",
                      SLICE_ARG(slice_head(why, why.n < SHOWN_BYTES ? why.n : SHOWN_BYTES)),
                      why.n ? ")" : "");
    }
}

static const char *text_of(struct krequest *r, struct mentions s)
{
    return s.n > SHOWN ? arena_fmt(&r->mem, "%s and %d more", s.text, s.n - SHOWN) : s.text;
}

// ---- the topics of a topology

typedef bool topic_test(struct krequest *r, struct slice name);

// Adds the topics that fail the test. The two kinds of subtopologies have the same fields.
#define TEST_TOPICS(r, s, test, failed)                                                            \
    do {                                                                                           \
        test_names(r, (s)->source_topics, (s)->source_topics_n, test, failed);                     \
        test_names(r, (s)->repartition_sink_topics, (s)->repartition_sink_topics_n, test, failed); \
        test_infos(r, (s)->repartition_source_topics, (s)->repartition_source_topics_n, test,      \
                   failed);                                                                        \
        test_infos(r, (s)->state_changelog_topics, (s)->state_changelog_topics_n, test, failed);   \
    } while (0)

static void test_names(struct krequest *r, const struct slice *names, int32_t n, topic_test *test,
                       struct mentions *failed)
{
    for (int32_t i = 0; i < n; i++) {
        if (!test(r, names[i])) {
            add(r, failed, names[i], SLICE_NULL);
        }
    }
}

static void test_infos(struct krequest *r, const struct streams_topic_info *infos, int32_t n,
                       topic_test *test, struct mentions *failed)
{
    for (int32_t i = 0; i < n; i++) {
        test_names(r, &infos[i].name, 1, test, failed);
    }
}

static struct mentions test_topology(struct krequest *r, const struct streams_topology *t,
                                     topic_test *test)
{
    struct mentions failed = {0};
    for (int32_t i = 0; t && i < t->subtopologies_n; i++) {
        TEST_TOPICS(r, &t->subtopologies[i], test, &failed);
    }
    return failed;
}

static bool is_ordinary(struct krequest *r, struct slice name)
{
    (void)r;
    return !ktopic_name_is_internal(name) && !slice_eq_str(name, "__cluster_metadata");
}

static bool is_valid(struct krequest *r, struct slice name)
{
    (void)r;
    return ktopic_name_is_valid(name);
}

static bool is_authorized(struct krequest *r, struct slice name)
{
    return krequest_sees_topic(r, name, true);
}

static bool is_visible(struct krequest *r, struct slice name)
{
    return krequest_sees_topic(r, name, false);
}

// ---- heartbeats

static struct mentions find_forbidden(struct krequest *r, const struct create_topics_request *q)
{
    struct mentions forbidden = {0};
    for (int32_t i = 0; i < q->topics_n && !krequest_may_cluster(r, KACL_CREATE); i++) {
        if (!krequest_authorize(r, KACL_TOPIC, q->topics[i].name, KACL_CREATE)) {
            add(r, &forbidden, q->topics[i].name, SLICE_NULL);
        }
    }
    return forbidden;
}

// Returns the status with what keeps the topics from being created.
static struct slice create_topics(struct krequest *r, struct slice status)
{
    struct khandlers *h = r->handlers;
    const struct streams_group_heartbeat_request *beat = r->msg;
    struct create_topics_request q =
        kgroup_facts_missing_topics(h->coordinators, beat->group_id, &r->mem);
    q.topics_n = q.topics_n < KLIMIT_AUTO_CREATIONS ? q.topics_n : KLIMIT_AUTO_CREATIONS;
    struct mentions forbidden = find_forbidden(r, &q), failed = {0};
    if (forbidden.n) {
        return slice_str(arena_fmt(&r->mem, "%.*s; Unauthorized to CREATE on topics %s.",
                                   SLICE_ARG(status), text_of(r, forbidden)));
    }
    struct buf why = {0};
    int64_t partitions = 0;
    for (int32_t i = 0; i < q.topics_n && partitions < KLIMIT_REQUEST_NEW_PARTITIONS; i++) {
        buf_clear(&why);
        if (!kquotas_may_mutate(r)) {
            buf_fmt(&why, "the quota controller_mutation_rate is exceeded");
        } else if (kauto_create_topic_as(h->admin, &q.topics[i], krequest_sender(r), &why)) {
            kquotas_on_mutations(r, q.topics[i].num_partitions);
            partitions += q.topics[i].num_partitions;
        }
        if (why.n) {
            add(r, &failed, q.topics[i].name, buf_slice(&why));
        }
    }
    buf_fini(&why);
    return failed.n ? slice_str(arena_fmt(&r->mem, "%.*s; Creation failed: %s.", SLICE_ARG(status),
                                          text_of(r, failed)))
                    : status;
}

static void respond(struct kcoordinator_call *call, const void *response)
{
    struct krequest *r = call->owner;
    const struct streams_group_heartbeat_response *from = response;
    struct streams_group_heartbeat_response to = *from;
    to.status = krequest_make(r, &kmsg_streams_group_heartbeat_response_status, to.status_n);
    for (int32_t i = 0; i < to.status_n; i++) {
        to.status[i] = from->status[i];
        if (to.status[i].status_code == STATUS_MISSING_INTERNAL_TOPICS && r->conn) {
            to.status[i].status_detail = create_topics(r, to.status[i].status_detail);
        }
    }
    krequest_respond(r, &to);
}

static void refuse(struct krequest *r, int16_t error, const char *message)
{
    struct streams_group_heartbeat_response *out =
        krequest_make(r, &kmsg_streams_group_heartbeat_response, 1);
    out->error_code = error;
    out->error_message = message ? slice_str(message) : SLICE_NULL;
    out->status = krequest_make(r, &kmsg_streams_group_heartbeat_response_status, 0);
    krequest_respond(r, out);
}

void kserve_streams_group_heartbeat(struct khandlers *h, struct krequest *r)
{
    const struct streams_group_heartbeat_request *q = r->msg;
    struct mentions internal = test_topology(r, q->topology, is_ordinary);
    struct mentions invalid = test_topology(r, q->topology, is_valid);
    if (internal.n) {
        refuse(
            r, KERR_STREAMS_INVALID_TOPOLOGY,
            arena_fmt(&r->mem,
                      "Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.",
                      text_of(r, internal)));
    } else if (invalid.n) {
        refuse(
            r, KERR_STREAMS_INVALID_TOPOLOGY,
            arena_fmt(&r->mem, "Topic names %s are not valid topic names.", text_of(r, invalid)));
    } else if (test_topology(r, q->topology, is_authorized).n) {
        refuse(r, KERR_TOPIC_AUTHORIZATION_FAILED, NULL);
    } else {
        struct kcoordinator_call *call = kcoordinator_call_of(r);
        call->done = respond;
        kcoordinator_serve(&h->coordinators->groups, call);
    }
}

// ---- descriptions

void kserve_streams_group_describe(struct khandlers *h, struct krequest *r)
{
    kgroup_request_serve(h, r, NULL);
}

void kfilter_streams_group_describe(struct krequest *r, void *response)
{
    struct streams_group_describe_response *out = response;
    for (int32_t i = 0; i < out->groups_n; i++) {
        struct streams_group_describe_response_group *g = &out->groups[i];
        struct mentions hidden = {0};
        for (int32_t k = 0; g->topology && k < g->topology->subtopologies_n; k++) {
            TEST_TOPICS(r, &g->topology->subtopologies[k], is_visible, &hidden);
        }
        if (hidden.n) {
            struct slice id = g->group_id;
            kmsg_init(&kmsg_streams_group_describe_response_group, g);
            g->group_id = id;
            g->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
            g->error_message = SLICE_LIT(
                "The described group uses topics that the client is not authorized to describe.");
        } else if (g->authorized_operations > 0) {
            g->authorized_operations =
                krequest_operations(r, KACL_GROUP, g->group_id, g->authorized_operations);
        }
    }
}

// No client sends this unless a heartbeat has asked for it. Kafka does so only with a plug-in.
void kserve_streams_group_topology_description_update(struct khandlers *h, struct krequest *r)
{
    (void)h;
    krequest_respond(
        r, &(struct streams_group_topology_description_update_response){
               .error_code = KERR_UNSUPPORTED_VERSION,
               .error_message = SLICE_LIT(
                   "The broker has no streams group topology description plugin configured.")});
}
