// SPDX-License-Identifier: Apache-2.0
//
// The keys of the store for tiered storage: what follows from them, and what is refused.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/config/remote.h"

#define ON      "remote.log.storage.system.enable=true\n"
#define STORAGE "rsm.config.storage."
#define FOLDER  ON STORAGE "root=/store\n"
#define BUCKET  ON STORAGE "s3.bucket.name=logs\n"
#define S3      BUCKET STORAGE "s3.region=eu-west-1\n"
#define KEYS    STORAGE "aws.access.key.id=hush\n" STORAGE "aws.secret.access.key=hush\n"
#define AIVEN   "io.aiven.kafka.tieredstorage."
#define MANAGER "remote.log.storage.manager.class.name=" AIVEN "RemoteStorageManager\n"

struct file {
    struct ksettings s;
    enum err err;
    const char *said; // the warnings, the refusal, and the values that differ from the defaults
};

static void begin(struct file *f, const char *text, char *(*variable)(const char *name))
{
    struct buf said = {0}, why = {0};
    ksettings_init(&f->s);
    f->s.variable = variable;
    assert_int_equal(ksettings_parse(&f->s, "f", slice_str(text), &why), ERR_OK);
    f->err = ksettings_finish(&f->s, &said, &why);
    buf_put_slice(&said, buf_slice(&why));
    kremote_settings_fmt_changed(&f->s, &said);
    buf_put_u8(&said, 0);
    f->said = arena_fmt(&f->s.mem, "%s", (char *)said.p);
    buf_fini(&said);
    buf_fini(&why);
}

static void check(const char *text, enum err err, const char *words)
{
    struct file f;
    begin(&f, text, NULL);
    if (f.err != err || !strstr(f.said, words) || strstr(f.said, "hush")) {
        fail_msg("%sgives %d: %s", text, f.err, f.said);
    }
    ksettings_fini(&f.s);
}

static void test_refusals_name_their_key_and_no_secret(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"remote.log.storage.system.enable=yes\n", "remote.log.storage.system.enable"},
        {ON, "storage.s3.bucket.name: must name a bucket"},
        {BUCKET, "storage.s3.region: must name the bucket's region"},
        {BUCKET STORAGE "s3.region=a.example/\n", "f:3: " STORAGE "s3.region: must be the name"},
        {S3 STORAGE "s3.bucket.name=s3://logs\n", "must be the name alone"},
        {S3 STORAGE "root=/store\n", "either a folder or a bucket"},
        {S3 STORAGE "s3.endpoint.url=127.0.0.1:9000\n", "must be https://HOST"},
        {S3 STORAGE "s3.endpoint.url=http://me:hush@127.0.0.1\n", "without a login"},
        {S3 STORAGE "s3.endpont.url=x\n", "the nearest is " STORAGE "s3.endpoint.url"},
        {S3 STORAGE "aws.password=hush\n", "the store has no such key"},
        {S3 STORAGE "s3.storage.class=GLACIER\n", "can be read at once"},
        {S3 STORAGE "aws.secret.access.key=hush\n", "needs storage.aws.access.key.id"},
        {S3 STORAGE "aws.access.key.id=hush\n", "needs storage.aws.secret.access.key"},
        {S3 STORAGE "aws.session.token=hush\n", "needs storage.aws.access.key.id"},
        {S3 KEYS STORAGE "aws.session.token=hush\\nhost: x\n", "must be one line"},
        {S3 KEYS STORAGE "aws.credentials.file=/keys\n", "from only one of"},
        {S3 STORAGE "aws.credentials.provider.class=my.Provider\n", "cannot be loaded"},
        {ON STORAGE "backend.class=" AIVEN "storage.gcs.GcsStorage\n", "no back end for GCS"},
        {ON STORAGE "backend.class=" AIVEN "storage.filesystem.FileSystemStorage\n",
         "must name the folder"},
        {FOLDER "rsm.config.encryption.enabled=true\n", "the plug-in's encryption"},
        {FOLDER "rsm.config.segment.format=iceberg\n", "only the format kafka"},
        {FOLDER "rsm.config.compression.heuristic.enabled=true\n", "needs compression.enabled"},
        {FOLDER "rsm.config.key.prefix=a/../../b\n", "must be a relative path"},
        {FOLDER "rsm.config.key.prefix=/a\n", "must be a relative path"},
        {FOLDER "rsm.config.chunk.size=0\n", "rsm.config.chunk.size"},
        {FOLDER "remote.log.storage.manager.class.name=my.Manager\n", "only the layout of"},
        {FOLDER "remote.log.metadata.manager.class.name=my.Manager\n", "only in the topic"},
        {FOLDER "remote.log.metadata.manager.impl.prefix=\n", "must not be empty"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        check(cases[i][0], ERR_INVALID, cases[i][1]);
    }
}

static void test_keys_without_effect_are_named(void **state)
{
    (void)state;
    check(KEYS, ERR_OK, "no effect without remote.log.storage.system.enable=true: " STORAGE "aws");
    check(S3 "rsm.config.fetch.chunk.cache.size=1\nrlmm.config.x=hush\n", ERR_OK,
          "have no effect: rsm.config.fetch.chunk.cache.size, rlmm.config.x\n");
    check(S3 STORAGE "aws.certificate.check.enabled=false\n", ERR_OK, "can pose as the store");
    check(S3 KEYS, ERR_OK, STORAGE "s3.bucket.name=logs\n");
    check(FOLDER "log.retention.ms=5\nlog.local.retention.ms=6\n", ERR_OK,
          "nor more than log.retention.ms");
}

static void test_region_and_path_style_follow_from_the_endpoint(void **state)
{
    (void)state;
#define AT(url) BUCKET STORAGE "s3.endpoint.url=" url "\n"
    static const struct {
        const char *text, *region;
        bool has_path_style;
    } cases[] = {
        {S3, "eu-west-1", false},
        {S3 STORAGE "s3.bucket.name=with.dots\n", "eu-west-1", true},
        {AT("http://127.0.0.1:9000"), "us-east-1", true},
        {AT("http://127.0.0.1:9000") MANAGER, "us-east-1", true},
        {AT("https://s3.fr-par.store.example"), "fr-par", true},
        {AT("https://s3.my-firm.example") MANAGER, "us-east-1", false},
        {AT("https://store.example") STORAGE "s3.path.style.access.enabled=false\n", "us-east-1",
         false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct file f;
        begin(&f, cases[i].text, NULL);
        assert_int_equal(f.err, ERR_OK);
        assert_string_equal(f.s.remote->region, cases[i].region);
        assert_int_equal(f.s.remote->has_path_style, cases[i].has_path_style);
        ksettings_fini(&f.s);
    }
}

static char *variable(const char *name)
{
    static char region[] = "here-1", url[] = "http://127.0.0.1:9000/";
    return !strcmp(name, "AWS_REGION") ? region : !strcmp(name, "AWS_ENDPOINT_URL") ? url : NULL;
}

static void test_the_file_comes_before_the_environment(void **state)
{
    (void)state;
    struct file f;
    begin(&f, BUCKET, variable);
    assert_string_equal(f.s.remote->region, "here-1");
    assert_string_equal(f.s.remote->endpoint, "http://127.0.0.1:9000");
    ksettings_fini(&f.s);
    begin(&f, S3 STORAGE "s3.endpoint.url=http://127.0.0.1:1\n", variable);
    assert_string_equal(f.s.remote->region, "eu-west-1");
    assert_string_equal(f.s.remote->endpoint, "http://127.0.0.1:1");
    ksettings_fini(&f.s);
}

static void test_other_prefixes(void **state)
{
    (void)state;
    struct file f;
    begin(&f,
          ON "remote.log.storage.manager.impl.prefix=remote.\nremote.storage.root=/store\n"
             "remote.log.metadata.manager.impl.prefix=list.\nremote.fetch.max.wait.ms=7\n"
             "list.remote.log.metadata.topic.replication.factor=1\n",
          NULL);
    assert_int_equal(f.err, ERR_OK);
    assert_int_equal(f.s.remote->kind, KREMOTE_FOLDER);
    assert_string_equal(f.s.remote->root, "/store");
    assert_int_equal(f.s.remote_fetch_wait_ms, 7);
    assert_int_equal(f.s.remote->topic_min_isr, 1); // it is never above the replication factor
    ksettings_fini(&f.s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_refusals_name_their_key_and_no_secret),
        cmocka_unit_test(test_keys_without_effect_are_named),
        cmocka_unit_test(test_region_and_path_style_follow_from_the_endpoint),
        cmocka_unit_test(test_the_file_comes_before_the_environment),
        cmocka_unit_test(test_other_prefixes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
