// SPDX-License-Identifier: Apache-2.0
//
// Finds the data folders of a configuration on a real file system. Each test has its own directory,
// which is the server's working directory.
#define _GNU_SOURCE // memmem
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "daemon/folders.h"

static struct {
    char top[64]; // the test's directory and working directory
    bool starting;
    struct config c;
    struct buf warnings, why;
} w;

static int setup(void **state)
{
    (void)state;
    snprintf(w.top, sizeof(w.top), "/tmp/folders.XXXXXX");
    assert_non_null(mkdtemp(w.top));
    assert_int_equal(chdir(w.top), 0);
    assert_int_equal(setenv("HOME", w.top, 1), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    char command[128];
    snprintf(command, sizeof(command), "rm -rf '%s'", w.top);
    assert_int_equal(system(command), 0); // NOLINT: a fixed command
    config_fini(&w.c);
    buf_fini(&w.warnings);
    buf_fini(&w.why);
    return 0;
}

// ---- files -------------------------------------------------------------------------------------

// Creates an empty file and the folders above it. A name that ends in '/' is a folder.
static void put(const char *path)
{
    char part[256];
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        snprintf(part, sizeof(part), "%.*s", (int)(slash - path), path);
        (void)!mkdir(part, 0755);
    }
    if (path[strlen(path) - 1] != '/') {
        FILE *f = fopen(path, "we");
        assert_non_null(f);
        fclose(f);
    }
}

static void put_data(const char *dir)
{
    char path[256];
    snprintf(path, sizeof(path), "%s/version-2/snapshot.5", dir);
    put(path);
    snprintf(path, sizeof(path), "%s/version-2/log.6", dir);
    put(path);
}

static void put_text(const char *path, const char *text)
{
    put(path);
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static bool exists(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0;
}

// ---- messages ----------------------------------------------------------------------------------

static enum err check(const char *lines)
{
    char path[128];
    buf_clear(&w.warnings);
    buf_clear(&w.why);
    config_fini(&w.c);
    config_init(&w.c);
    struct buf why = {0}, warnings = {0};
    enum err e = config_parse(&w.c, "zoo.cfg", slice_str(lines), &warnings, &why);
    snprintf(path, sizeof(path), "%s/conf/zoo.cfg", w.top);
    w.c.config_path = mem_strdup(path);
    e = e ? e : config_finish(&w.c, &warnings, &why);
    if (e) {
        fail_msg("%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    buf_fini(&warnings);
    return folders_check(&w.c, w.starting, &w.warnings, &w.why);
}

static void expect_in(const struct buf *b, const char *text)
{
    if (!memmem(b->p, b->n, text, strlen(text))) {
        fail_msg("no \"%s\" in: %.*s", text, SLICE_ARG(buf_slice(b)));
    }
}

static void expect_silence(const char *lines)
{
    if (check(lines)) {
        fail_msg("%.*s", SLICE_ARG(buf_slice(&w.why)));
    }
    if (w.warnings.n) {
        fail_msg("%.*s", SLICE_ARG(buf_slice(&w.warnings)));
    }
}

static void expect_refusal(const char *lines, const char *text)
{
    if (check(lines) != ERR_INVALID) {
        fail_msg("accepted: %s", lines);
    }
    expect_in(&w.why, text);
}

static void expect_warning(const char *lines, const char *text)
{
    if (check(lines)) {
        fail_msg("%.*s", SLICE_ARG(buf_slice(&w.why)));
    }
    expect_in(&w.warnings, text);
}

// ---- usual configurations ----------------------------------------------------------------------

static void usual_folders(void **state)
{
    (void)state;
    expect_silence("dataDir=data\n"); // a first start
    assert_false(exists("data"));
    put_data("data");
    put("data/myid");
    put("data/version-2/acceptedEpoch");
    put("data/version-2/.lock");
    put("data/version-2/replaced/snapshot.1");
    put("data/version-2/snapshot.4.gz");
    put("other/version-2/");
    expect_silence("dataDir=data\n");
    expect_silence("dataDir=data\ndataLogDir=data\n");
    put_data("1"); // data of other servers on this machine
    put_data("2");
    expect_silence("dataDir=3\n");
    expect_silence("dataDir=data2\n");
}

// ---- readings of a path ------------------------------------------------------------------------

#define UE "\xc3\xbc"

static void the_folder_that_javas_reading_made(void **state)
{
    (void)state;
    static const struct {
        const char *cfg, *made;
    } rows[] = {
        {"f" UE "r", "f\xc3\x83\xc2\xbcr"}, // LANG=C.UTF-8
        {"f" UE "r", "f??r"},               // LANG=C
        {"f\xfcr", "f" UE "r"},             // the file is in ISO-8859-1
        {"f\xfcr", "f?r"},
        {"f\\u00fcr", "f\xfcr"}, // LANG=de_DE.ISO-8859-1
        {"f\\u00fcr", "f?r"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char line[64];
        snprintf(line, sizeof(line), "dataDir=%zu%s\n", i, rows[i].cfg);
        expect_silence(line); // neither folder exists, so the path is used as written
        char made[64], plain[64];
        snprintf(made, sizeof(made), "%zu%s", i, rows[i].made);
        snprintf(plain, sizeof(plain), "%s", w.c.data_dir);
        put_data(made);
        expect_warning(line, "reads zoo.cfg as ISO-8859-1");
        assert_string_equal(w.c.data_dir, made);
        assert_string_equal(w.c.data_log_dir, made);
        put("x");
        char empty[80];
        snprintf(empty, sizeof(empty), "%s/version-2/", plain);
        put(empty); // an earlier start has created it
        expect_warning(line, made);
        put_data(plain);
        expect_refusal(line, "there is data both in");
        expect_in(&w.why, made);
        expect_in(&w.why, plain);
    }
}

static void readings_of_the_logs_folder(void **state)
{
    (void)state;
    put_data("f??r");
    put("l??g/version-2/log.6");
    expect_warning("dataDir=f" UE "r\ndataLogDir=l" UE "g\n", "dataLogDir=l" UE "g: Apache's");
    assert_string_equal(w.c.data_dir, "f??r");
    assert_string_equal(w.c.data_log_dir, "l??g");
}

// At the first start of a member, the operator has put myid where Apache's server looks for it.
static void a_folder_with_myid_counts(void **state)
{
    (void)state;
    put_text("f??r/myid", "1\n");
    assert_int_equal(check("dataDir=f" UE "r\n"), ERR_OK);
    assert_string_equal(w.c.data_dir, "f??r");
}

// ---- one folder --------------------------------------------------------------------------------

static void one_folder_in_two_spellings(void **state)
{
    (void)state;
    static const char *const logs[] = {"%s//d/t", "%s/d/t/", "%s/./d/../d/t", "d/t", "./d/t"};
    char cfg[256], log[100];
    for (int there = 0; there < 2; there++) {
        for (size_t i = 0; i < sizeof(logs) / sizeof(logs[0]); i++) {
            snprintf(log, sizeof(log), logs[i], w.top);
            snprintf(cfg, sizeof(cfg), "dataDir=%s/d/t\ndataLogDir=%s\n", w.top, log);
            expect_silence(cfg);
            assert_string_equal(w.c.data_dir, w.c.data_log_dir);
        }
        put_data("d/t");
    }
    assert_int_equal(symlink("t", "d/link"), 0);
    expect_silence("dataDir=d/t\ndataLogDir=d/link\n");
    assert_string_equal(w.c.data_log_dir, "d/t");
    put("e/");
    assert_int_equal(symlink("../d/t/version-2", "e/version-2"), 0);
    expect_silence("dataDir=d/t\ndataLogDir=e\n");
    assert_string_equal(w.c.data_log_dir, "d/t");
    put("f/version-2/log.1");
    expect_silence("dataDir=d/t\ndataLogDir=f\n");
    assert_string_equal(w.c.data_log_dir, "f");
}

// ---- data near the folder ----------------------------------------------------------------------

static void expect_near(const char *value, const char *found)
{
    char line[200], text[200];
    snprintf(line, sizeof(line), "dataDir=%s\n", value);
    snprintf(text, sizeof(text), "write dataDir=%s/%s", w.top, found);
    expect_refusal(line, text);
    expect_in(&w.why, "/initialize'");
}

static void an_empty_folder_beside_data(void **state)
{
    (void)state;
    put_data("lib/zk");
    expect_near("lib", "lib/zk");              // one level too high
    expect_near("lib/zk/version-2", "lib/zk"); // one level too low
    expect_near("lib/zk/data", "lib/zk");
    expect_near("\"lib/zk\"", "lib/zk"); // as in a shell script
    expect_near("'lib/zk'", "lib/zk");
    expect_near("lib/zk  # the data", "lib/zk");
    expect_near("\"lib/zk\" # the data", "lib/zk");
    expect_near("~/lib/zk", "lib/zk");
    expect_near("$HOME/lib/zk", "lib/zk");
    expect_near("${HOME}/lib/zk", "lib/zk");
    expect_near("lib/ZK", "lib/zk"); // upper and lower case
    expect_near("LIB/zk", "lib/zk");
    put_data("pkg/data"); // relative to another working directory
    put("conf/zoo.cfg");
    assert_int_equal(rename("pkg", "conf/pkg"), 0);
    expect_near("pkg/data", "conf/pkg/data");
    put_data("blank ");
    expect_near("blank", "blank ");
    put_data("odd # name"); // the line had a comment when the folder was created
    expect_near("odd", "odd # name");
}

static void an_empty_folder_on_purpose(void **state)
{
    (void)state;
    put_data("lib/zk");
    put("lib/ZK/initialize");
    expect_silence("dataDir=lib/ZK\n");
    // The server has started once and has removed the file.
    assert_int_equal(unlink("lib/ZK/initialize"), 0);
    put("lib/ZK/version-2/snapshot.0");
    expect_warning("dataDir=lib/ZK\n", "the tree in it is empty, but there is data in");
}

// With db.autocreate=false a member gets its data from the leader.
static void an_empty_member_that_expects_data(void **state)
{
    (void)state;
    static const char members[] = "server.1=a:1:2\nserver.2=b:1:2\ninitLimit=5\nsyncLimit=5\n";
    char cfg[256];
    put_data("lib/zk");
    put_text("lib/ZK/myid", "1");
    snprintf(cfg, sizeof(cfg), "dataDir=lib/ZK\n%s", members);
    expect_refusal(cfg, "lib/zk");
    snprintf(cfg, sizeof(cfg), "dataDir=lib/ZK\ndb.autocreate=false\n%s", members);
    expect_warning(cfg, "lib/zk");
    // A standalone server.
    expect_refusal("dataDir=new\ndb.autocreate=false\n", "says that it is lost");
    put("new/initialize");
    expect_silence("dataDir=new\ndb.autocreate=false\n");
}

static void data_of_others(void **state)
{
    (void)state;
    put_data("zk");
    put_text("zk/myid", "1\n");
    put_text("zk/two/myid", "2\n");
    expect_silence("dataDir=zk/two\n"); // the data of another member
    put_text("zk/two/myid", "1\n");
    expect_refusal("dataDir=zk/two\n", "there is data in");
    put("zk/version-2/.lock");
    FILE *f = fopen("zk/version-2/.lock", "we");
    assert_non_null(f);
    assert_int_equal(flock(fileno(f), LOCK_EX | LOCK_NB), 0);
    expect_silence("dataDir=zk/two\n"); // another server is running on it
    fclose(f);
}

static void half_of_the_data(void **state)
{
    (void)state;
    put("snaps/version-2/snapshot.5");
    put("logs/version-2/log.1");
    expect_silence("dataDir=snaps\ndataLogDir=logs\n");
    expect_refusal("dataDir=snaps\ndataLogDir=LOGS\n", "no logs behind the snapshots");
    expect_in(&w.why, "write dataLogDir=");
    expect_refusal("dataDir=SNAPS\ndataLogDir=logs\n", "no snapshots for the logs");
    expect_silence("dataDir=snaps\ndataLogDir=elsewhere\n"); // a restored snapshot
}

// ---- files -------------------------------------------------------------------------------------

static void data_that_is_not_where_it_is_read(void **state)
{
    (void)state;
    put("a/snapshot.5");
    expect_refusal("dataDir=a\n", "it holds snapshots or logs itself");
    put("b/version-2/SNAPSHOT.5");
    put("b/version-2/log.6.gz");
    expect_refusal("dataDir=b\n", "SNAPSHOT.5");
    expect_in(&w.why, "log.6.gz");
    put("b/initialize");
    expect_warning("dataDir=b\n", "look like data");
    // Apache's server writes it with db.autocreate=false.
    put("c/version-2/snapshot.ffffffffffffffff");
    expect_silence("dataDir=c\n");
}

static void files_that_nobody_reads(void **state)
{
    (void)state;
    put_data("d");
    put("d/version-2/lost+found/");
    put("d/version-2/.DS_Store");
    put("d/version-2/snapshot.5.bak");
    expect_warning("dataDir=d\n", "lost+found");
    expect_in(&w.warnings, ".DS_Store");
    expect_in(&w.warnings, "not read by their names: snapshot.5.bak");
}

static void what_is_no_folder(void **state)
{
    (void)state;
    put("file");
    expect_refusal("dataDir=file\n", "is not a folder");
    put("d/version-2");
    expect_refusal("dataDir=d\n", "is not a folder");
    assert_int_equal(symlink("/nowhere/zk", "link"), 0);
    expect_refusal("dataDir=link\n", "a link to /nowhere/zk, which does not exist");
    put("e/");
    assert_int_equal(symlink("/nowhere/zk", "e/version-2"), 0);
    expect_refusal("dataDir=e\n", "is its disk mounted?");
    put_data("real");
    put("f/");
    assert_int_equal(symlink("../real/version-2", "f/version-2"), 0);
    expect_silence("dataDir=f\n");
}

static void what_this_user_may_not_use(void **state)
{
    (void)state;
    bool root = geteuid() == 0;
    put_data("d");
    assert_int_equal(chmod("d/version-2/log.6", 0), 0);
    put("closed/x");
    assert_int_equal(chmod("closed", 0), 0);
    put("fixed/version-2/");
    assert_int_equal(chmod("fixed/version-2", 0555), 0);
    assert_int_equal(chmod(w.top, 0755), 0);
    assert_int_equal(root ? seteuid(65534) : 0, 0);
    enum err file = check("dataDir=d\n");
    struct buf why_file = w.why;
    w.why = (struct buf){0};
    enum err closed = check("dataDir=closed\n"), fixed = check("dataDir=fixed\n");
    struct buf why_fixed = w.why;
    w.why = (struct buf){0};
    enum err below = check("dataDir=fixed/version-2/new/zk\n");
    assert_int_equal(root ? seteuid(0) : 0, 0);
    assert_int_equal(chmod("closed", 0755), 0);
    assert_int_equal(file, ERR_INVALID);
    expect_in(&why_file, "may not read version-2/log.6");
    expect_in(&why_file, root ? "belongs to root" : "may not");
    assert_int_equal(closed, ERR_INVALID);
    assert_int_equal(fixed, ERR_INVALID);
    expect_in(&why_fixed, "may not write there");
    assert_int_equal(below, ERR_INVALID);
    expect_in(&w.why, "may not write there");
    buf_fini(&why_file);
    buf_fini(&why_fixed);
    if (root) {
        assert_int_equal(chown("d/version-2", 65534, 65534), 0);
        expect_warning("dataDir=d\n", "this server runs as root");
    }
}

static void a_folder_that_another_process_writes_to(void **state)
{
    (void)state;
    put_data("d");
    put("d/version-2/log.1");
    FILE *old = fopen("d/version-2/log.1", "we"), *f = fopen("d/version-2/log.6", "re");
    assert_non_null(old);
    assert_non_null(f);
    for (int writes = 0; writes < 2; writes++) {
        pid_t child = fork();
        if (child == 0) {
            pause();
        }
        assert_true(child > 0);
        w.starting = false;
        enum err asked = check("dataDir=d\n");
        bool warned = w.warnings.n > 0;
        w.starting = true;
        enum err e = check("dataDir=d\n");
        w.starting = false;
        assert_int_equal(kill(child, SIGKILL), 0);
        assert_int_equal(waitpid(child, NULL, 0), child);
        assert_int_equal(asked, ERR_OK);
        assert_int_equal(warned, writes);
        assert_int_equal(e, writes ? ERR_INVALID : ERR_OK);
        fclose(f);
        f = fopen("d/version-2/log.6", "r+e");
        assert_non_null(f);
    }
    fclose(f);
    fclose(old);
}

// ---- missing folders ---------------------------------------------------------------------------

static void names_that_are_hardly_meant(void **state)
{
    (void)state;
    expect_refusal("dataDir=~/new\n", "the ~ is not replaced");
    expect_in(&w.why, "write dataDir=/tmp/folders.");
    expect_refusal("dataDir=$NOBODY_HAS_SET_IT/new\n", "write the whole path");
    expect_refusal("dataDir=\"/new\"\n", "write dataDir=/new");
    expect_refusal("dataDir=new # comment\n", "write dataDir=new");
    expect_refusal("dataDir=new\ndataLogDir=~/log\n", "write dataLogDir=");
    put("~/new/"); // Java has used the name literally
    put("\"/new\"/");
    expect_silence("dataDir=~/new\n");
    expect_silence("dataDir=\"/new\"\n");
    expect_silence("dataDir=a#b\n");
}

static void without_autocreate(void **state)
{
    (void)state;
    expect_refusal("dataDir=new\ndatadir.autocreate=false\n", "datadir.autocreate=false forbids");
    put("new/");
    expect_refusal("dataDir=new\ndatadir.autocreate=false\n", "mkdir -p 'new/version-2'");
    put("new/version-2/");
    expect_silence("dataDir=new\ndatadir.autocreate=false\n");
    expect_refusal("dataDir=new\ndataLogDir=log\ndatadir.autocreate=false\n", "dataLogDir=log");
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(usual_folders),
        T(the_folder_that_javas_reading_made),
        T(readings_of_the_logs_folder),
        T(a_folder_with_myid_counts),
        T(one_folder_in_two_spellings),
        T(an_empty_folder_beside_data),
        T(an_empty_folder_on_purpose),
        T(an_empty_member_that_expects_data),
        T(data_of_others),
        T(half_of_the_data),
        T(data_that_is_not_where_it_is_read),
        T(files_that_nobody_reads),
        T(what_is_no_folder),
        T(what_this_user_may_not_use),
        T(a_folder_that_another_process_writes_to),
        T(names_that_are_hardly_meant),
        T(without_autocreate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
