// SPDX-License-Identifier: Apache-2.0
//
// The limit of CPU time, from files as the two versions of control groups have them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/cores.h"
#include "os/env_uv.h"

struct file {
    const char *dir, *name, *text;
};

static size_t cores_with(const struct file *files)
{
    char root[] = "/tmp/cores_test.XXXXXX", path[200];
    struct env *env;
    const struct file *f;
    assert_non_null(mkdtemp(root));
    assert_int_equal(env_uv_new(LOG_WARN, &env), ERR_OK);
    for (f = files; f->dir; f++) {
        snprintf(path, sizeof(path), "%s/%s", root, f->dir);
        assert_int_equal(env->ops->make_dir(env, path), ERR_OK);
        snprintf(path, sizeof(path), "%s/%s/%s", root, f->dir, f->name);
        FILE *out = fopen(path, "w");
        fputs(f->text, out);
        fclose(out);
    }
    size_t cores = cores_of_groups(root);
    for (f = files; f->dir; f++) {
        snprintf(path, sizeof(path), "%s/%s/%s", root, f->dir, f->name);
        while (strlen(path) >= strlen(root) && remove(path) == 0) {
            *strrchr(path, '/') = '\0';
        }
    }
    env_uv_free(&env);
    return cores;
}

static void the_lowest_limit_above_the_process_counts(void **state)
{
    (void)state;
    static const struct file files[] = {
        {"proc/self", "cgroup", "0::/pods/one/broker\n"},
        {"sys/fs/cgroup/pods", "cpu.max", "800000 100000\n"},
        {"sys/fs/cgroup/pods/one", "cpu.max", "250000 100000\n"},
        {"sys/fs/cgroup/pods/one/broker", "cpu.max", "max 100000\n"},
        {0}};
    assert_int_equal(cores_with(files), 3);
}

static void a_container_sees_its_group_as_the_top_one(void **state)
{
    (void)state;
    static const struct file second[] = {
        {"proc/self", "cgroup", "0::/\n"}, {"sys/fs/cgroup", "cpu.max", "50000 100000\n"}, {0}};
    static const struct file first[] = {
        {"proc/self", "cgroup", "5:cpuset:/docker/abc\n4:cpu,cpuacct:/docker/abc\n0::/\n"},
        {"sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "200000\n"},
        {"sys/fs/cgroup/cpu", "cpu.cfs_period_us", "100000\n"},
        {0}};
    assert_int_equal(cores_with(second), 1);
    assert_int_equal(cores_with(first), 2);
}

static void there_may_be_no_limit(void **state)
{
    (void)state;
    static const struct file unlimited[] = {{"proc/self", "cgroup", "4:cpu:/\nodd\n"},
                                            {"sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "-1\n"},
                                            {"sys/fs/cgroup/cpu", "cpu.cfs_period_us", "100000\n"},
                                            {0}};
    assert_int_equal(cores_with(unlimited), SIZE_MAX);
    assert_int_equal(cores_with((const struct file[]){{0}}), SIZE_MAX);
    assert_in_range(cores_usable(), 1, sysconf(_SC_NPROCESSORS_CONF));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lowest_limit_above_the_process_counts),
        cmocka_unit_test(a_container_sees_its_group_as_the_top_one),
        cmocka_unit_test(there_may_be_no_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
