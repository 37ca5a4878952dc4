// SPDX-License-Identifier: Apache-2.0
//
// The responses of S3 and of the services for credentials, and the files with credentials. The
// input is given to every reader, as headers and as a body.
#include "broker/auth/aws/keys_text.h"
#include "broker/config/aws_profile.h"
#include "broker/outbound/bucket/response.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_line(const char *text)
{
    for (; *text; text++) {
        must(*text >= ' ');
        must(*text <= '~');
    }
}

static void check_keys(bool are_usable, const struct kaws_keys *k)
{
    if (are_usable) {
        must(*k->id);
        must(*k->secret);
        must(k->ends.ms >= 0);
        check_line(k->id);
        check_line(k->token);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int statuses[] = {301, 400, 404, 503};
    struct slice text = slice_of(data, size);
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(statuses) / sizeof(statuses[0]); i++) {
        struct ks3_refusal refusal = ks3_refusal_of(statuses[i], text, text, &mem);
        must(refusal.err);
        must(strlen(refusal.why) < KBUCKET_WHY_MAX);
        check_line(refusal.why);
    }
    struct ks3_range range;
    if (ks3_range_parse(ks3_header(text, "content-range"), &range)) {
        must(range.first >= 0);
        must(range.first <= range.last);
    }
    struct ks3_page page;
    if (ks3_page_parse(text, "p/", &mem, &page)) {
        must(!page.token || *page.token);
        for (size_t i = 0; i < page.objects_n; i++) {
            must(strncmp(page.objects[i].name, "p/", 2) == 0);
            must(strlen(page.objects[i].name) <= KBUCKET_NAME_MAX);
        }
    }
    struct ks3_upload upload;
    for (struct slice rest = text; ks3_next_upload(&rest, &mem, &upload);) {
        must(*upload.name);
        must(*upload.id);
    }
    struct wall date;
    must(!ks3_date_parse(ks3_header(text, "date"), &date) || date.ms > 0);
    must(!kaws_profile_get(text, "default", "s3.endpoint_url").p ||
         kaws_profile_exists(text, "default"));
    struct kaws_keys keys;
    check_keys(kaws_keys_from_json(text, &keys), &keys);
    check_keys(kaws_keys_from_sts(text, &keys), &keys);
    check_keys(kaws_keys_from_properties(text, &keys), &keys);
    check_keys(!kaws_keys_from_profile(text, "default", &keys), &keys);
    arena_fini(&mem);
    return 0;
}
