// SPDX-License-Identifier: Apache-2.0
#include "offline/restore_kafka.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "broker/cluster/znodes/layout.h"
#include "test/support/tree_kit.h"

#define STATE "/t/partitions/0/state"

// Restores a tree with this znode 100 epochs later. Returns its data, or NULL if it is gone.
static const char *restored(const char *path, const char *data, struct arena *mem)
{
    struct kit k;
    kit_init(&k);
    kit_ready(&k);
    for (size_t n = 1; n <= strlen(path); n++) {
        if (!path[n] || path[n] == '/') {
            const char *part = arena_fmt(mem, "%.*s", (int)n, path);
            assert_int_equal(kit_create(&k, part, path[n] ? "" : data, 0), ZK_OK);
        }
    }
    restore_kafka_prepare(k.t, ((tree_zxid(k.t) >> 32) + 100) << 32);
    data = kit_has(&k, path) ? arena_fmt(mem, "%s", kit_data(&k, path)) : NULL;
    kit_fini(&k);
    return data;
}

static void only_the_counter_of_a_znode_changes(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {"/brokers/topics" STATE, "{\"z\":{\"leader_epoch\":1},\"leader_epoch\":7,\"isr\":[2,1]}",
         "{\"z\":{\"leader_epoch\":1},\"leader_epoch\":107,\"isr\":[2,1]}"},
        {"/brokers/topics" STATE, "{\"leader_epoch\":2000000000}", "{\"leader_epoch\":2000000000}"},
        {"/brokers/topics" STATE, "{", "{"},
        {KZ_PRODUCER_IDS, "{\"block_end\":\"999\",\"a\":null}",
         "{\"block_end\":\"100000999\",\"a\":null}"},
        {KZ_PRODUCER_IDS, "",
         "{\"version\":1,\"broker\":0,\"block_start\":\"0\",\"block_end\":\"100000000\"}"},
        {KZ_GENERATIONS, "5", "105"}};
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_string_equal(restored(cases[i][0], cases[i][1], &mem), cases[i][2]);
    }
    arena_fini(&mem);
}

// Brokers give out no ids after such a block. A new one could begin below the ids that are in use.
static void a_malformed_block_of_producer_ids_stays(void **state)
{
    (void)state;
    static const char *const blocks[] = {"{\"block_end\":\"900000999\"",
                                         "{\"block_end\":\"900000999 \"}", "{\"block_end\":9e8}",
                                         "{\"version\":2}"};
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(blocks) / sizeof(*blocks); i++) {
        assert_string_equal(restored(KZ_PRODUCER_IDS, blocks[i], &mem), blocks[i]);
    }
    arena_fini(&mem);
}

static void a_restore_does_what_the_table_says(void **state)
{
    (void)state;
    static const char data[] = "{\"leader_epoch\":1,\"block_end\":1}";
    struct arena mem = {0};
    for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
        const char *own = restored(z->path, data, &mem);
        const char *child = restored(arena_fmt(&mem, "%s/t", z->path), data, &mem);
        const char *deep = restored(arena_fmt(&mem, "%s" STATE, z->path), data, &mem);
        bool is_raised = (own && strcmp(own, data) != 0) || (deep && strcmp(deep, data) != 0);
        if (is_raised != (z->restore == KZNODE_RAISED) ||
            !child != (z->restore == KZNODE_EMPTIED) || !own != (z->restore == KZNODE_DELETED)) {
            fail_msg("a restore and the table disagree about %s", z->path);
        }
    }
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_counter_of_a_znode_changes),
        cmocka_unit_test(a_malformed_block_of_producer_ids_stays),
        cmocka_unit_test(a_restore_does_what_the_table_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
