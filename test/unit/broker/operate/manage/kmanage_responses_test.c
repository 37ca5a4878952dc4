// SPDX-License-Identifier: Apache-2.0
//
// Every operation among nodes whose responses are well-formed but wrong. A response is first made
// up from the codec's tables, so that it fits a cluster with the topics and groups a and b. Then a
// seed changes its numbers and names, and leaves out or repeats its items. Nodes also fail, and
// operations are cancelled. Each operation must end, and the sanitizers must find nothing.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "base/rng.h"
#include "broker/operate/manage/cluster.h"
#include "broker/operate/manage/lag_time.h"
#include "broker/operate/manage/links.h"
#include "broker/operate/manage/page.h"
#include "broker/operate/manage/reassignments.h"
#include "broker/operate/manage/reset.h"
#include "broker/operate/manage/send.h"
#include "broker/operate/manage/topic_changes.h"
#include "broker/wire/batch.h"
#include "test/support/kclient_rig.h"

enum { SEEDS = 40, RESPONSES_MAX = 5000, PATIENCE_MS = 600000 };

#define PICK(v) ((v)[rng_below(&rng, sizeof(v) / sizeof((v)[0]))])

static const struct slice names[] = {SLICE_LIT("a"), SLICE_LIT("b")};
static struct kclient_rig *r;
static struct rng rng;
static uint64_t damage; // of 1000 fields
static int responses;

// ---- responses that fit

static struct slice fitting_text(const char *field, int32_t i)
{
    static const struct slice states[] = {SLICE_LIT("Empty"), SLICE_LIT("Stable"),
                                          SLICE_LIT("Dead"), SLICE_LIT("NotReady")};
    static const struct slice types[] = {SLICE_LIT("classic"), SLICE_LIT("consumer"),
                                         SLICE_LIT("share"), SLICE_LIT("streams")};
    return strcmp(field, "group_state") == 0     ? PICK(states)
           : strcmp(field, "group_type") == 0    ? PICK(types)
           : strcmp(field, "protocol_type") == 0 ? SLICE_LIT("consumer")
           : strcmp(field, "member_assignment") == 0
               ? SLICE_LIT("\0\0\0\0\0\1\0\1a\0\0\0\2\0\0\0\0\0\0\0\1")
               : names[i];
}

static struct slice fitting_batch(struct arena *mem)
{
    struct buf b = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &b, 0, 1000);
    for (int i = 0; i < 3; i++) {
        kbatch_put(&m, names[0], names[1], 1000);
    }
    kbatch_end(&m);
    struct slice copy = arena_copy(mem, buf_slice(&b));
    buf_fini(&b);
    return copy;
}

static void make_up(const struct kmsg_struct *type, uint8_t *msg, int32_t i, struct arena *mem);

// `i` is the place of the value or of its struct in a list.
static void make_up_value(const struct kmsg_field *f, void *at, int32_t i, struct arena *mem)
{
    if (f->kind == KMSG_STRUCT) {
        kmsg_init(f->type, at);
        make_up(f->type, at, i, mem);
    } else if (f->kind == KMSG_STR || f->kind == KMSG_BYTES) {
        *(struct slice *)at = fitting_text(f->name, i);
    } else if (f->kind == KMSG_RECORDS) {
        *(struct slice *)at = fitting_batch(mem);
    } else if (f->kind == KMSG_I32) {
        *(int32_t *)at = strstr(f->name, "partition") || strstr(f->name, "index") ? i : i + 2;
    } else if (f->kind == KMSG_I64) {
        *(int64_t *)at = strstr(f->name, "start") ? 0 : 3;
    }
}

static void make_up(const struct kmsg_struct *type, uint8_t *msg, int32_t i, struct arena *mem)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (f->many) {
            size_t size = kmsg_element_size(f);
            uint8_t *v = kmsg_array(msg, f)->v = arena_zalloc(mem, 2 * size);
            kmsg_array(msg, f)->n = 2;
            make_up_value(f, v, 0, mem);
            make_up_value(f, v + size, 1, mem);
        } else if (!f->maybe) {
            make_up_value(f, msg + f->at, i, mem);
        } else if (rng_chance(&rng, 3, 4)) {
            void *v = arena_zalloc(mem, kmsg_element_size(f));
            make_up_value(f, v, i, mem);
            memcpy(msg + f->at, &v, sizeof(v));
        }
    }
}

static void make_up_response(int16_t key, const void *request, void *response, struct arena *mem)
{
    if (key == KAPI_metadata) {
        const struct metadata_request *q = request;
        struct metadata_response *a = response, all = *a;
        make_up(&kmsg_metadata_response, (uint8_t *)&all, 0, mem);
        a->topics = all.topics;
        a->topics_n = !q->topics || q->topics_n > 2 ? 2 : q->topics_n;
        for (int32_t i = 0; q->topics && i < a->topics_n; i++) {
            a->topics[i].name = q->topics[i].name;
        }
    } else if (key != KAPI_find_coordinator && key != KAPI_list_offsets) {
        make_up(kapi_find(key)->response, response, 0, mem);
    }
    if (key == KAPI_describe_quorum) {
        struct describe_quorum_response *a = response;
        a->topics_n = a->topics->partitions_n = 1;
    }
}

// ---- damage

static void spoil(const struct kmsg_struct *type, uint8_t *msg, struct arena *mem);

static void spoil_value(const struct kmsg_field *f, void *at, struct arena *mem)
{
    static const int64_t numbers[] = {
        0, 1, 2, 3, 4, -1, -2, 70000, INT32_MAX, INT32_MIN, INT64_MAX, INT64_MIN, INT64_MAX - 1};
    static const struct slice texts[] = {
        {0}, SLICE_LIT(""), SLICE_LIT("a"), SLICE_LIT("b"), SLICE_LIT("%s\0\xff"), SLICE_LIT("-1")};
    int64_t v = PICK(numbers);
    if (f->kind == KMSG_STRUCT) {
        spoil(f->type, at, mem);
    } else if (!rng_chance(&rng, damage, 1000)) {
        return;
    } else if (f->kind == KMSG_STR || f->kind == KMSG_BYTES || f->kind == KMSG_RECORDS) {
        *(struct slice *)at = PICK(texts);
    } else if (f->kind == KMSG_BOOL) {
        *(bool *)at = !*(bool *)at;
    } else if (f->kind == KMSG_I16) { // most are error codes
        *(int16_t *)at = (int16_t)((int)rng_below(&rng, 140) - 2);
    } else if (f->kind == KMSG_I32) {
        *(int32_t *)at = (int32_t)v;
    } else if (f->kind == KMSG_I64) {
        *(int64_t *)at = v;
    } else {
        *(int8_t *)at = (int8_t)v;
    }
}

static void spoil_list(const struct kmsg_field *f, struct kmsg_array *a, struct arena *mem)
{
    size_t size = kmsg_element_size(f);
    if (a->n > 0 && rng_chance(&rng, 2 * damage, 1000)) {
        size_t n = rng_below(&rng, 6);
        uint8_t *v = arena_alloc(mem, n * size);
        for (size_t i = 0; i < n; i++) {
            memcpy(v + i * size, (uint8_t *)a->v + rng_below(&rng, (uint64_t)a->n) * size, size);
        }
        a->v = n > 0 ? v : NULL;
        a->n = (int32_t)n;
    }
    for (size_t i = 0; i < (size_t)a->n; i++) {
        spoil_value(f, (uint8_t *)a->v + i * size, mem);
    }
}

static void spoil(const struct kmsg_struct *type, uint8_t *msg, struct arena *mem)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (f->many) {
            spoil_list(f, kmsg_array(msg, f), mem);
        } else if (!f->maybe) {
            spoil_value(f, msg + f->at, mem);
        } else if (*(void **)(msg + f->at)) {
            spoil_value(f, *(void **)(msg + f->at), mem);
        }
    }
}

static void edit(int16_t key, const void *request, void *response, struct arena *mem)
{
    must(++responses < RESPONSES_MAX); // a loop without a pause
    if (key != KAPI_api_versions) {
        make_up_response(key, request, response, mem);
        spoil(kapi_find(key)->response, response, mem);
    }
    if (rng_chance(&rng, damage, 4000)) {
        struct krig_node *n = &r->nodes[1 + rng_below(&rng, KRIG_NODES - 1)];
        *(rng_chance(&rng, 1, 2) ? &n->is_down : &n->hangs) = true;
    }
}

// ---- operations

static void *start(struct ktask *t)
{
    ktask_init(t, r->client, NULL);
    return t;
}

// False: there is no result. The caller's ktask_fini() then cancels what still runs.
static bool run(struct ktask *t)
{
    if (damage > 0 && rng_chance(&rng, 1, 8)) {
        kclient_rig_run(r, &t->is_done, (int64_t)rng_below(&rng, 60));
    } else {
        kclient_rig_run(r, &t->is_done, PATIENCE_MS);
        assert_true(t->is_done);
    }
    assert_true(!t->failure.code || strlen(t->failure.text) > 0);
    return t->is_done && !t->failure.code;
}

// Runs an operation whose arguments are set, and writes its result.
#define TRY(op, begin, write)     \
    do {                          \
        begin(start(&(op).task)); \
        if (run(&(op).task)) {    \
            write;                \
        }                         \
        ktask_fini(&(op).task);   \
    } while (0)

static int32_t some_names(void)
{
    return (int32_t)rng_below(&rng, 3);
}

static void try_cluster(struct json *j)
{
    struct kmanage_cluster op = {0};
    TRY(op, kmanage_cluster_begin, kmanage_cluster_json(j, &op));
}

static void try_topics(struct json *j)
{
    struct kmanage_topics op = {.names = names, .names_n = some_names(), .details = 31};
    TRY(op, kmanage_topics_begin, kmanage_topics_describe_json(j, &op));
}

static void try_links(struct json *j)
{
    struct kmanage_links op = {0};
    TRY(op, kmanage_links_begin, kmanage_links_json(j, &op));
}

static void try_topic_change(struct json *j)
{
    static void (*const begins[])(struct kmanage_topic_change *) = {
        kmanage_create_topics_begin, kmanage_extend_topics_begin, kmanage_delete_topics_begin};
    struct kmanage_topic_change op = {.names = names, .names_n = 2, .partitions = 2};
    TRY(op, PICK(begins), kmanage_outcomes_json(j, &op.outcomes));
}

static void try_trim(struct json *j)
{
    struct kmanage_trim op = {.topic = names[0], .offset = -1, .time_ms = some_names() - 1};
    struct ktask t = {0};
    kmanage_trim_plan_begin(start(&op.task));
    if (run(&op.task)) {
        kmanage_trim_begin(start(&t), &op);
        if (run(&t)) {
            kmanage_trim_json(j, &op);
        }
    }
    ktask_fini(&t);
    ktask_fini(&op.task);
}

static void try_election(struct json *j)
{
    struct kmanage_election op = {
        .names = names, .names_n = some_names(), .is_unclean = rng_chance(&rng, 1, 2)};
    TRY(op, kmanage_election_begin, kmanage_outcomes_json(j, &op.outcomes));
}

static void try_configs(struct json *j)
{
    struct kmanage_configs op = {.kind = KMANAGE_CONFIG_TOPIC, .names = names, .names_n = 2};
    TRY(op, kmanage_configs_begin, kmanage_configs_json(j, &op));
}

static void try_alter_configs(struct json *j)
{
    struct kmanage_edit one = {names[0], names[1], KMANAGE_SET};
    struct kmanage_alter_configs op = {
        .kind = KMANAGE_CONFIG_TOPIC, .names = names, .names_n = 2, .edits = &one, .edits_n = 1};
    TRY(op, kmanage_alter_configs_begin, kmanage_outcomes_json(j, &op.outcomes));
}

static void try_reassignments(struct json *j)
{
    struct kmanage_reassignments op = {.also = names, .also_n = some_names()};
    TRY(op, kmanage_reassignments_begin, kmanage_reassignments_json(j, &op));
}

static void try_groups(struct json *j)
{
    struct kmanage_groups op = {.names = names,
                                .names_n = some_names(),
                                .details = KMANAGE_GROUP_DESCRIBED,
                                .time_bytes_max = 20000,
                                .shares_loop = true};
    TRY(op, kmanage_groups_begin, kmanage_groups_describe_json(j, &op));
}

static void try_reset(struct json *j)
{
    const struct kmanage_reset_target targets[] = {{names[0], -1, 1}, {names[1], 1, 1}};
    struct kmanage_reset op = {.group = names[0],
                               .to = (enum kmanage_reset_to)rng_below(&rng, KMANAGE_TO_LISTED + 1),
                               .value = 1,
                               .targets = targets,
                               .targets_n = some_names(),
                               .execute = rng_chance(&rng, 1, 2)};
    TRY(op, kmanage_reset_begin, kmanage_reset_json(j, &op));
}

static void try_page(struct json *j)
{
    struct kmanage_page op = {.topic = names[0],
                              .partition = some_names() - 1,
                              .from = {.kind = rng_below(&rng, KREAD_POSITION), .number = 1},
                              .is_committed = rng_chance(&rng, 1, 2),
                              .max = 4};
    TRY(op, kmanage_page_begin, kmanage_page_json(j, &op));
}

static void try_send(struct json *j)
{
    struct kmanage_send op = {.topic = names[0],
                              .record = {.partition = some_names() - 1, .timestamp = -1}};
    TRY(op, kmanage_send_begin, kmanage_send_json(j, &op));
    kmanage_send_fini(&op);
}

static void try_resend(struct json *j)
{
    struct kmanage_resend op = {.send.topic = names[0], .topic = names[0], .offset = some_names()};
    kmanage_resend_begin(start(&op.send.task));
    if (run(&op.send.task)) {
        kmanage_send_json(j, &op.send);
    }
    kmanage_send_fini(&op.send);
}

// The variable REEVE_SEEDS sets the number of seeds for a longer search.
static void test_operation(void **state)
{
    static const uint64_t damages[] = {0, 5, 20, 20, 60, 150};
    static const int16_t versions[] = {0, 0, 0, 4, 7};
    void (*const *operation)(struct json *) = *state;
    const char *wanted = getenv("REEVE_SEEDS");
    uint64_t seeds = wanted ? strtoull(wanted, NULL, 10) : SEEDS, results = 0;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct buf text = {0};
        rng = (struct rng){seed};
        damage = PICK(damages);
        responses = 0;
        r = kclient_rig_new("12");
        r->edit = edit;
        for (int i = 1; i < KRIG_NODES; i++) {
            r->nodes[i].last_version = PICK(versions);
        }
        (*operation)(&(struct json){.b = &text, .compact = true});
        results += text.n > 0;
        buf_fini(&text);
        kclient_rig_free(&r);
    }
    assert_in_range(results, seeds / 5, seeds); // or the damage hides the later stages
}

// ---- an assignment that is meant to use up the memory

enum { PLANTED = 20000 };

static size_t planted_name_n;

static void plant(int16_t key, const void *request, void *response, struct arena *mem)
{
    (void)request;
    if (key == KAPI_describe_groups) {
        struct describe_groups_response *a = response;
        struct buf b = {0};
        buf_put(&b, "\0\0\0\0\0\1", 6);
        kout_i16(&b, (int16_t)planted_name_n);
        buf_fmt(&b, "%0*d", (int)planted_name_n, 0);
        buf_put_i32(&b, PLANTED);
        for (int32_t i = 0; i < PLANTED; i++) {
            buf_put_i32(&b, i);
        }
        make_up(&kmsg_describe_groups_response, response, 0, mem);
        a->groups->group_state = SLICE_LIT("Stable");
        a->groups->members->member_assignment = arena_copy(mem, buf_slice(&b));
        a->groups->members_n = 1;
        buf_fini(&b);
    } else if (key == KAPI_offset_fetch) {
        struct offset_fetch_response *a = response;
        a->groups = kmsg_make(mem, &kmsg_offset_fetch_response_group, a->groups_n = 1);
        a->groups->group_id = names[0];
    }
}

static void test_planted_assignment(void **state)
{
    (void)state;
    for (planted_name_n = 249; planted_name_n <= 250; planted_name_n++) {
        struct kmanage_groups op = {.names = names, .names_n = 1, .details = KMANAGE_GROUP_LISTED};
        r = kclient_rig_new("1");
        r->edit = plant;
        damage = 0;
        kmanage_groups_begin(start(&op.task));
        assert_true(run(&op.task));
        const struct kmanage_group *g = op.groups;
        assert_int_equal(g->positions_n, planted_name_n == 249 ? PLANTED : 0);
        size_t bytes = 0;
        for (int32_t i = 2; i < g->positions_n; i++) {
            assert_int_equal(g->positions[i].failure.code, KERR_UNKNOWN_TOPIC_OR_PARTITION);
            const char *text = g->positions[i].failure.text;
            bytes += text == g->positions[i - 1].failure.text ? 0 : strlen(text);
        }
        assert_in_range(bytes, 0, 1 << 20);
        ktask_fini(&op.task);
        kclient_rig_free(&r);
    }
}

// ---- a leader that has records and sends none

static void withhold(int16_t key, const void *request, void *response, struct arena *mem)
{
    (void)request;
    if (key == KAPI_fetch) {
        make_up(&kmsg_fetch_response, response, 0, mem);
        ((struct fetch_response *)response)->responses->partitions->records.n = 0;
    }
}

static void test_withheld_records_are_no_lag_of_zero(void **state)
{
    (void)state;
    struct kmanage_position p = kmanage_position_of(names[0], 0), *v = &p;
    p.offset = 0;
    p.lag = p.end_offset = 3;
    struct kmanage_lag_time op = {.v = &v, .n = 1, .work_max = SIZE_MAX};
    r = kclient_rig_new("1");
    r->edit = withhold;
    damage = 0;
    kmanage_lag_time_begin(start(&op.task));
    assert_true(run(&op.task));
    assert_int_equal(p.lag_ms, -1);
    assert_int_equal(p.time_failure.code, KERR_OFFSET_NOT_AVAILABLE);
    ktask_fini(&op.task);
    kclient_rig_free(&r);
}

#define OPERATION(f)                                               \
    {                                                              \
        #f, test_operation, NULL, NULL, &(void (*)(struct json *)) \
        {                                                          \
            f                                                      \
        }                                                          \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        OPERATION(try_cluster),
        OPERATION(try_topics),
        OPERATION(try_links),
        OPERATION(try_topic_change),
        OPERATION(try_trim),
        OPERATION(try_election),
        OPERATION(try_configs),
        OPERATION(try_alter_configs),
        OPERATION(try_reassignments),
        OPERATION(try_groups),
        OPERATION(try_reset),
        OPERATION(try_page),
        OPERATION(try_send),
        OPERATION(try_resend),
        cmocka_unit_test(test_planted_assignment),
        cmocka_unit_test(test_withheld_records_are_no_lag_of_zero),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
