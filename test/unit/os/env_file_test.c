// SPDX-License-Identifier: Apache-2.0
//
// The file operations of struct env on Linux, in a temporary folder: results, links and a full
// disk. They block, so this test has no event loop (env_uv_test.c has).
#define _GNU_SOURCE // fcntl and flock
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/env_uv.h"

static int setup(void **state)
{
    struct env *e;
    assert_int_equal(env_uv_new(LOG_WARN, &e), ERR_OK);
    *state = e;
    return 0;
}

static int teardown(void **state)
{
    env_uv_free((struct env **)state);
    return 0;
}

static void count_file(void *ctx, const char *name, uint64_t size)
{
    assert_string_equal(name, "two");
    *(uint64_t *)ctx += size + 1000;
}

static void check_time(struct env *e, int fd)
{
    struct wall modified;
    assert_true(fcntl(fd, F_GETFL) & O_NOATIME);
    assert_int_equal(e->ops->file_set_time(e, fd, (struct wall){1700000000123}), ERR_OK);
    assert_int_equal(e->ops->file_time(e, fd, &modified), ERR_OK);
    assert_int_equal(modified.ms, 1700000000123);
}

static void test_files(void **state)
{
    struct env *e = *state;
    const struct env_ops *o = e->ops;
    char top[] = "/tmp/env_file_test.XXXXXX", dir[100], one[120], two[120];
    assert_non_null(mkdtemp(top));
    snprintf(dir, sizeof(dir), "%s/a//b/c", top);
    snprintf(one, sizeof(one), "%s/one", dir);
    snprintf(two, sizeof(two), "%s/two", dir);
    assert_int_equal(o->make_dir(e, dir), ERR_OK);
    assert_int_equal(o->make_dir(e, dir), ERR_OK);

    int fd;
    assert_int_equal(o->file_open(e, one, ENV_OPEN_READ, &fd), ERR_NOTFOUND);
    assert_int_equal(o->file_open(e, one, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_EXCL, &fd),
                     ERR_OK);
    assert_true(fcntl(fd, F_GETFD) & FD_CLOEXEC);
    assert_int_equal(o->file_write(e, fd, 5, "world", 5), ERR_OK);
    assert_int_equal(o->file_write(e, fd, 0, "hello", 5), ERR_OK);
    assert_int_equal(o->file_sync(e, fd), ERR_OK);
    uint64_t size = 0;
    assert_int_equal(o->file_size(e, fd, &size), ERR_OK);
    assert_int_equal(size, 10);
    check_time(e, fd);
    char text[20];
    size_t got = 0;
    assert_int_equal(o->file_read(e, fd, 3, text, sizeof(text), &got), ERR_OK);
    assert_int_equal(got, 7);
    assert_memory_equal(text, "loworld", 7);
    assert_int_equal(o->file_truncate(e, fd, 4), ERR_OK);
    o->file_close(e, fd);
    int other;
    assert_int_equal(o->file_open(e, one, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_EXCL, &other),
                     ERR_EXISTS);

    assert_int_equal(o->rename(e, one, two), ERR_OK);
    assert_int_equal(o->sync_dir(e, dir), ERR_OK);
    assert_int_equal(o->unlink(e, one), ERR_NOTFOUND);
    uint64_t sum = 0;
    assert_int_equal(o->list(e, dir, count_file, &sum), ERR_OK);
    assert_int_equal(sum, 1004);
    assert_int_equal(o->list(e, one, count_file, &sum), ERR_NOTFOUND);
    assert_int_equal(o->make_dir(e, two), ERR_IO); // a file has this name
    assert_int_equal(o->free_space(e, dir, &size), ERR_OK);
    assert_true(size > 0);
    assert_int_equal(o->total_space(e, dir, &sum), ERR_OK);
    assert_true(sum >= size);
    assert_int_equal(o->sync_disk(e, one, NULL, 0), ERR_NOTFOUND);

    // The second owner uses its own env, like another process.
    assert_int_equal(o->lock(e, one), ERR_OK);
    struct env *second;
    assert_int_equal(env_uv_new(LOG_ERROR, &second), ERR_OK);
    assert_int_equal(o->lock(second, one), ERR_BUSY);
    env_uv_free(&second);

    struct env_sysinfo info;
    o->sysinfo(e, &info);
    assert_int_equal(info.pid, getpid());
    assert_in_range(info.open_fds, 4, info.max_fds);
    assert_true(info.mem_rss > 100000 && info.mem_total > info.mem_rss && info.host_name[0]);

    o->unlink(e, one);
    o->unlink(e, two);
    rmdir(dir);
    snprintf(dir, sizeof(dir), "%s/a/b", top);
    rmdir(dir);
    snprintf(dir, sizeof(dir), "%s/a", top);
    rmdir(dir);
    assert_int_equal(rmdir(top), 0);
}

static void count_folder(void *ctx, const char *name, uint64_t size)
{
    assert_string_equal(name, "folder");
    assert_int_equal(size, 0);
    ++*(uint64_t *)ctx;
}

static void test_folders(void **state)
{
    struct env *e = *state;
    const struct env_ops *o = e->ops;
    char dir[] = "/tmp/env_file_test.XXXXXX", folder[60], file[60];
    int fd;
    uint64_t folders = 0;
    assert_non_null(mkdtemp(dir));
    snprintf(folder, sizeof(folder), "%s/folder", dir);
    snprintf(file, sizeof(file), "%s/file", dir);
    assert_int_equal(o->make_dir(e, folder), ERR_OK);
    assert_int_equal(o->file_open(e, file, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &fd), ERR_OK);
    o->file_close(e, fd);
    assert_int_equal(o->list_dirs(e, dir, count_folder, &folders), ERR_OK);
    assert_int_equal(folders, 1);
    assert_int_equal(o->remove_dir(e, dir), ERR_EXISTS);
    char link[sizeof(file)];
    snprintf(link, sizeof(link), "%s/link", dir);
    assert_int_equal(symlink(dir, link), 0);
    assert_int_equal(o->remove_dir(e, link), ERR_EXISTS);
    assert_int_equal(unlink(link), 0);
    assert_int_equal(symlink(folder, link), 0);
    assert_int_equal(o->remove_dir(e, link), ERR_OK);
    assert_int_equal(o->remove_dir(e, folder), ERR_OK);
    assert_int_equal(o->remove_dir(e, folder), ERR_NOTFOUND);
    assert_int_equal(o->unlink(e, file), ERR_OK);
    assert_int_equal(o->remove_dir(e, dir), ERR_OK);
}

// What another process gets that asks for a lock of either kind, without waiting: 0 or errno.
static int try_elsewhere(const char *path, bool record)
{
    pid_t pid = fork();
    if (pid == 0) {
        struct flock all = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
        int fd = open(path, O_RDWR);
        int failed = record ? fcntl(fd, F_SETLK, &all) : flock(fd, LOCK_EX | LOCK_NB);
        _exit(failed ? errno : 0);
    }
    int status = 0;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

// Former servers take a flock, and Java programs a record lock. Both must notice ours.
static void test_both_kinds_of_locks(void **state)
{
    struct env *e = *state;
    char path[] = "/tmp/env_file_test.XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(e->ops->lock(e, path), ERR_OK);
    close(fd); // ends no lock
    assert_int_equal(e->ops->lock(e, path), ERR_BUSY);
    assert_int_equal(try_elsewhere(path, false), EWOULDBLOCK);
    assert_int_equal(try_elsewhere(path, true), EAGAIN);
    unlink(path);
}

// A Java program has the file.
static void test_a_record_lock_of_another(void **state)
{
    struct env *e = *state;
    char path[] = "/tmp/env_file_test.XXXXXX", byte = 0;
    int fd = mkstemp(path), ready[2];
    assert_true(fd >= 0);
    assert_int_equal(pipe(ready), 0);
    pid_t pid = fork();
    if (pid == 0) {
        struct flock all = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
        byte = fcntl(fd, F_SETLK, &all) == 0;
        (void)!write(ready[1], &byte, 1);
        pause();
        _exit(0);
    }
    assert_int_equal(read(ready[0], &byte, 1), 1);
    assert_int_equal(byte, 1);
    assert_int_equal(e->ops->lock(e, path), ERR_BUSY);
    kill(pid, SIGKILL);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
    assert_int_equal(e->ops->lock(e, path), ERR_OK);
    close(ready[0]);
    close(ready[1]);
    close(fd);
    unlink(path);
}

static void add_size(void *ctx, const char *name, uint64_t size)
{
    (void)name;
    *(uint64_t *)ctx += size + 1000;
}

// A log or snapshot that was moved elsewhere and replaced by a link exists. A file that cannot be
// accessed is not missing.
static void test_links(void **state)
{
    struct env *e = *state;
    const struct env_ops *o = e->ops;
    char dir[] = "/tmp/env_file_test.XXXXXX", path[400], far[301];
    assert_non_null(mkdtemp(dir));
    int fd;
    snprintf(path, sizeof(path), "%s/file", dir);
    assert_int_equal(o->file_open(e, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &fd), ERR_OK);
    assert_int_equal(o->file_write(e, fd, 0, "hello", 5), ERR_OK);
    o->file_close(e, fd);
    char link[60], nowhere[60], round[60], bad[60];
    snprintf(link, sizeof(link), "%s/link", dir);
    snprintf(nowhere, sizeof(nowhere), "%s/nowhere", dir);
    snprintf(round, sizeof(round), "%s/round", dir);
    snprintf(bad, sizeof(bad), "%s/bad", dir);
    assert_int_equal(symlink("file", link), 0);
    assert_int_equal(symlink("missing", nowhere), 0);
    assert_int_equal(symlink("round", round), 0);
    uint64_t sum = 0;
    assert_int_equal(o->list(e, dir, add_size, &sum), ERR_OK);
    assert_int_equal(sum, 2010);
    memset(far, 'x', 300);
    far[300] = 0;
    assert_int_equal(symlink(far, bad), 0);
    assert_int_equal(o->list(e, dir, add_size, &sum), ERR_IO);
    unlink(bad);
    unlink(round);
    unlink(nowhere);
    unlink(link);
    unlink(path);
    assert_int_equal(rmdir(dir), 0);
}

static void test_full_disk(void **state)
{
    struct env *e = *state;
    int fd;
    if (e->ops->file_open(e, "/dev/full", ENV_OPEN_WRITE, &fd)) {
        print_message("this machine has no /dev/full\n");
        skip();
    }
    assert_int_equal(e->ops->file_write(e, fd, 0, "x", 1), ERR_NOSPACE);
    e->ops->file_close(e, fd);
}

struct meeting {
    pthread_barrier_t two;
    int calls[100];
};

static void meet(void *meeting, size_t i)
{
    struct meeting *m = meeting;
    m->calls[i]++;
    if (i < 2) {
        pthread_barrier_wait(&m->two);
    }
}

static void test_fan_out_overlaps_its_calls(void **state)
{
    struct env *e = *state;
    struct meeting m = {0};
    pthread_barrier_init(&m.two, NULL, 2);
    e->ops->fan_out(e, 99, meet, &m);
    for (size_t i = 0; i < 100; i++) {
        assert_int_equal(m.calls[i], i < 99);
    }
    e->ops->fan_out(e, 2, meet, &m); // even so few have a thread each
    pthread_barrier_destroy(&m.two);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_files),
        CASE(test_folders),
        CASE(test_both_kinds_of_locks),
        CASE(test_a_record_lock_of_another),
        CASE(test_links),
        CASE(test_full_disk),
        CASE(test_fan_out_overlaps_its_calls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
