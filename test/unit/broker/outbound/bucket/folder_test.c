// SPDX-License-Identifier: Apache-2.0
//
// A folder as a store: on a disk that crashes, and on the real file system with threads.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/slice_text.h"
#include "os/env_uv.h"
#include "test/support/bucket_rig.h"

static void begin(struct bucket_rig *r, uint64_t seed)
{
    bucket_rig_init(r, seed);
    r->set.kind = KREMOTE_FOLDER;
    r->set.root = "/store/";
    bucket_rig_open(r);
}

static enum err put(struct kbucket_call *c, const char *name, const char *text)
{
    return kbucket_put(c, name, slice_str(text));
}

static bool has(struct kbucket_call *c, const char *name, const char *text)
{
    struct buf b = {0};
    bool is_so = !kbucket_get(c, name, 100, &b) && slice_eq_str(buf_slice(&b), text);
    buf_fini(&b);
    return is_so;
}

static bool add_size(void *sum, const char *name, uint64_t size)
{
    (void)name;
    *(uint64_t *)sum += size;
    return true;
}

static uint64_t bytes_below(struct kbucket_call *c, const char *prefix)
{
    uint64_t sum = 0;
    assert_int_equal(kbucket_list(c, prefix, add_size, &sum), ERR_OK);
    return sum;
}

static void objects_are_files_below_the_root(void **state)
{
    (void)state;
    struct bucket_rig r;
    struct kbucket_call *c = &r.call;
    struct buf b = {0};
    uint8_t part[3];
    begin(&r, 1);
    assert_int_equal(put(c, "ta/0/x", "hello"), ERR_OK);
    assert_int_equal(put(c, "tb/0/x", "ab"), ERR_OK);
    assert_int_equal(put(c, "u", "a"), ERR_OK);
    assert_true(slice_eq_str(fake_env_peek(r.f, "/store/ta/0/x"), "hello"));
    assert_int_equal(kbucket_get_range(c, "ta/0/x", 2, part, 3), ERR_OK);
    assert_memory_equal(part, "llo", 3);
    assert_int_equal(kbucket_get_range(c, "ta/0/x", 3, part, 3), ERR_CORRUPT);
    assert_int_equal(kbucket_get(c, "ta/0/x", 4, &b), ERR_CORRUPT);
    assert_int_equal(kbucket_get(c, "ta/0/y", 4, &b), ERR_NOTFOUND);
    assert_string_equal(c->why, "cannot read /store/ta/0/y: there is no such object");
    assert_int_equal(bytes_below(c, ""), 8);
    assert_int_equal(bytes_below(c, "t"), 7);
    assert_int_equal(bytes_below(c, "ta/"), 5);
    assert_int_equal(bytes_below(c, "t/"), 0);

    const char *const outside[] = {"../x", "a/../../x", "/x", "a//x",
                                   "a/",   ".",         "",   ".reeve-incoming/x"};
    for (size_t i = 0; i < sizeof(outside) / sizeof(outside[0]); i++) {
        assert_int_equal(put(c, outside[i], "x"), ERR_DENIED);
        assert_int_equal(kbucket_delete(c, outside[i]), ERR_DENIED);
    }
    assert_int_equal(kbucket_list(c, "../", add_size, NULL), ERR_DENIED);

    const char *too_long = arena_fmt(&r.mem, "%0256d/0/x", 0);
    assert_int_equal(put(c, too_long + 1, "x"), ERR_OK);
    assert_int_equal(put(c, too_long, "x"), ERR_DENIED);
    assert_non_null(strstr(c->why, "too long for a folder"));
    assert_int_equal(kbucket_get(c, too_long, 4, &b), ERR_NOTFOUND);
    assert_int_equal(kbucket_delete(c, too_long), ERR_OK);
    assert_int_equal(bytes_below(c, too_long), 0);
    bucket_rig_fini(&r);
}

static enum err read_zeros(void *ctx, uint64_t at, uint8_t *p, size_t n)
{
    (void)ctx, (void)at;
    memset(p, 0, n);
    return ERR_OK;
}

static void a_failed_write_leaves_nothing(void **state)
{
    (void)state;
    struct bucket_rig r;
    begin(&r, 1);
    struct kbucket_body wrong_md5 = {.size = 600000, .read = read_zeros};
    assert_int_equal(kbucket_put_body(&r.call, "a", &wrong_md5), ERR_CORRUPT);
    r.f->next_write = ERR_NOSPACE;
    assert_int_equal(put(&r.call, "a", "hello"), ERR_NOSPACE);
    assert_int_equal(crashdisk_used(r.f->disk), 0);
    bucket_rig_fini(&r);
}

static void count_file(void *n, const char *name, uint64_t size)
{
    (void)name, (void)size;
    ++*(int *)n;
}

static void a_power_cut_leaves_the_old_or_the_new_object(void **state)
{
    (void)state;
    int successes = 0;
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct bucket_rig r;
        struct kbucket_call *c = &r.call;
        begin(&r, seed);
        assert_int_equal(put(c, "t/a", "old"), ERR_OK);
        crashdisk_crash_after(r.f->disk, 1 + seed % 25);
        enum err e = kbucket_put_if(c, "t/a", SLICE_LIT("newer"), c->etag);
        successes += !e;
        crashdisk_crash_after(r.f->disk, 0);
        fake_env_reboot(r.f, true);
        fake_env_pass_ms(r.f, 3600 * 1000);
        bucket_rig_open(&r);
        assert_true(has(c, "t/a", "newer") || (e && has(c, "t/a", "old")));
        assert_int_equal(kbucket_put_if(c, "t/a", SLICE_LIT("last"), c->etag), ERR_OK);
        int leftovers = 0;
        crashdisk_each(r.f->disk, "/store/.reeve-incoming", count_file, &leftovers);
        assert_int_equal(leftovers, 0);
        bucket_rig_fini(&r);
    }
    assert_in_range(successes, 1, 399);
}

static void the_claim_of_a_dead_writer_expires(void **state)
{
    (void)state;
    struct bucket_rig r;
    begin(&r, 1);
    fake_env_plant(r.f, "/store/.reeve-incoming/0cc175b9c0f1b6a831c399e269772661.claim",
                   SLICE_LIT("x"));
    assert_int_equal(kbucket_put_if(&r.call, "a", SLICE_LIT("x"), ""), ERR_IO);
    assert_int_equal(bytes_below(&r.call, ""), 0);
    fake_env_pass_ms(r.f, 10000);
    assert_int_equal(kbucket_put_if(&r.call, "a", SLICE_LIT("x"), ""), ERR_OK);
    assert_int_equal(kbucket_put_if(&r.call, "a", SLICE_LIT("y"), ""), ERR_EXISTS);
    assert_int_equal(kbucket_put_if(&r.call, "b", SLICE_LIT("y"), r.call.etag), ERR_EXISTS);
    bucket_rig_fini(&r);
}

enum { WRITERS = 4, ROUNDS = 10 };

struct writer {
    pthread_t thread;
    struct kbucket_call call;
    char name[16];
    int failures;
};

// Adds one to a shared counter in each round, while the folders of its own object come and go.
static void *write_rounds(void *writer)
{
    struct writer *w = writer;
    struct buf b = {0};
    for (int done = 0; done < ROUNDS && !w->failures; buf_clear(&b)) {
        w->failures += put(&w->call, w->name, "x") || kbucket_delete(&w->call, w->name) ||
                       kbucket_get(&w->call, "counter", 100, &b);
        char next[32];
        snprintf(next, sizeof(next), "%d", (int)slice_number_or(buf_slice(&b), 1000, 0) + 1);
        done += !kbucket_put_if(&w->call, "counter", slice_str(next), w->call.etag);
    }
    buf_fini(&b);
    return NULL;
}

static void threads_share_a_real_folder(void **state)
{
    (void)state;
    char root[] = "/tmp/reeve-folder-XXXXXX", incoming[64];
    assert_non_null(mkdtemp(root));
    struct env *env;
    assert_int_equal(env_uv_new(LOG_ERROR, &env), ERR_OK);
    struct kremote_settings set = {.kind = KREMOTE_FOLDER, .root = root};
    struct kbucket *b = kbucket_new(env, &(struct ksettings){.remote = &set});
    struct kbucket_call c;
    kbucket_call_init(&c, b);
    assert_int_equal(put(&c, "counter", "0"), ERR_OK);
    struct writer writers[WRITERS] = {0};
    for (int i = 0; i < WRITERS; i++) {
        kbucket_call_init(&writers[i].call, b);
        snprintf(writers[i].name, sizeof(writers[i].name), "t/0/%d", i);
        assert_int_equal(pthread_create(&writers[i].thread, NULL, write_rounds, &writers[i]), 0);
    }
    for (int i = 0; i < WRITERS; i++) {
        pthread_join(writers[i].thread, NULL);
        assert_string_equal(writers[i].failures ? writers[i].call.why : "", "");
    }
    assert_true(has(&c, "counter", "40"));
    assert_int_equal(kbucket_delete(&c, "counter"), ERR_OK);
    assert_int_equal(kbucket_delete(&c, "no/such/folder"), ERR_OK);
    assert_int_equal(bytes_below(&c, "no/such/"), 0);
    snprintf(incoming, sizeof(incoming), "%s/.reeve-incoming", root);
    assert_int_equal(rmdir(incoming), 0);
    assert_int_equal(rmdir(root), 0);

    uint8_t byte;
    assert_int_equal(kbucket_get_range(&c, "counter", 0, &byte, 1), ERR_DENIED);
    assert_int_equal(kbucket_list(&c, "t/", add_size, NULL), ERR_DENIED);
    assert_int_equal(kbucket_delete(&c, "counter"), ERR_DENIED);
    assert_int_equal(put(&c, "counter", "0"), ERR_DENIED);
    assert_non_null(strstr(c.why, "storage.root is missing"));
    assert_int_not_equal(access(root, F_OK), 0);
    kbucket_free(&b);
    env_uv_free(&env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(objects_are_files_below_the_root),
        cmocka_unit_test(a_failed_write_leaves_nothing),
        cmocka_unit_test(a_power_cut_leaves_the_old_or_the_new_object),
        cmocka_unit_test(the_claim_of_a_dead_writer_expires),
        cmocka_unit_test(threads_share_a_real_folder),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
