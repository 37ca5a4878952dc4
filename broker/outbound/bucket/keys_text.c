// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/bucket/keys_text.h"

#include <jansson.h>

#include "base/properties.h"
#include "base/slice_text.h"
#include "broker/outbound/bucket/response.h"

enum { ID, SECRET, TOKEN, PARTS };

// Reads the end of a time: "Z", or an offset such as "-08:00".
static bool parse_zone(struct slice text, int64_t *minutes)
{
    enum { LETTERS = 6 };
    int64_t hours;
    *minutes = 0;
    if (text.n < LETTERS || slice_ends_with(text, "Z")) {
        return slice_ends_with(text, "Z");
    }
    uint8_t sign = text.p[text.n - LETTERS];
    text = slice_skip(text, text.n - LETTERS + 1);
    if (!slice_number(slice_cut(&text, ':'), 23, &hours) || !slice_number(text, 59, minutes)) {
        return false;
    }
    *minutes = (sign == '-' ? -1 : 1) * (hours * 60 + *minutes);
    return sign == '-' || sign == '+';
}

// Reads "2030-01-02T03:04:05", with any fraction of a second, and a zone.
static bool parse_time(struct slice text, struct wall *t)
{
    static const struct {
        char after;
        int64_t max;
    } fields[] = {{'-', 9999}, {'-', 12}, {'T', 31}, {':', 23}, {':', 59}};
    int64_t v[5], second, zone;
    for (size_t i = 0; i < 5; i++) {
        if (!text.n || !slice_number(slice_cut(&text, fields[i].after), fields[i].max, &v[i])) {
            return false;
        }
    }
    if (text.n < 3 || !slice_number(slice_head(text, 2), 60, &second) || v[0] <= 1971 ||
        !parse_zone(text, &zone)) {
        return false;
    }
    // Years are counted from March, as in calendar_of().
    int64_t year = v[0] - (v[1] <= 2), month = (v[1] + 9) % 12;
    int64_t day =
        year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + v[2] - 1 - 719468;
    t->ms = (((day * 24 + v[3]) * 60 + v[4] - zone) * 60 + second) * 1000;
    return true;
}

bool ks3_keys_from_properties(struct slice text, struct ks3_keys *k)
{
    static const char *const names[PARTS] = {"aws.access.key.id", "aws.secret.access.key",
                                             "aws.session.token"};
    struct slice v[PARTS] = {0};
    struct arena mem = {0};
    struct properties p;
    enum err e = ERR_OK;
    properties_init(&p, text);
    p.line_max = 2 * sizeof(k->token);
    while (properties_next(&p, &e)) {
        for (size_t i = 0; i < PARTS; i++) {
            if (slice_eq_str(buf_slice(&p.key), names[i])) {
                v[i] = arena_copy(&mem, buf_slice(&p.value));
            }
        }
    }
    bool ok = !e && ks3_keys_set(k, v[ID], v[SECRET], v[TOKEN]);
    properties_fini(&p);
    arena_fini(&mem);
    return ok;
}

static struct slice member(const json_t *object, const char *name)
{
    return slice_str(json_string_value(json_object_get(object, name)));
}

bool ks3_keys_from_json(struct slice text, struct ks3_keys *k)
{
    json_t *all = json_loadb((const char *)text.p, text.n, 0, NULL);
    struct slice ends = member(all, "Expiration");
    bool ok = ks3_keys_set(k, member(all, "AccessKeyId"), member(all, "SecretAccessKey"),
                           member(all, "Token")) &&
              (!ends.p || parse_time(ends, &k->ends));
    json_decref(all);
    return ok;
}

bool ks3_keys_from_sts(struct slice xml, struct ks3_keys *k)
{
    struct arena mem = {0};
    bool ok = ks3_keys_set(k, slice_trim(ks3_element(xml, "AccessKeyId", &mem)),
                           slice_trim(ks3_element(xml, "SecretAccessKey", &mem)),
                           slice_trim(ks3_element(xml, "SessionToken", &mem))) &&
              parse_time(slice_trim(ks3_element(xml, "Expiration", &mem)), &k->ends);
    arena_fini(&mem);
    return ok;
}

// A comment begins with # or ; at the start of a line or after a blank.
static struct slice without_comment(struct slice line)
{
    for (size_t i = 0; i < line.n; i++) {
        if ((line.p[i] == '#' || line.p[i] == ';') && (i == 0 || line.p[i - 1] <= ' ')) {
            line.n = i;
        }
    }
    return slice_trim(line);
}

static bool is_section(struct slice line, const char *name)
{
    line = slice_skip(line, 1);
    line = slice_trim(slice_cut(&line, ']'));
    if (slice_has_prefix(line, SLICE_LIT("profile "))) {
        line = slice_trim(slice_skip(line, strlen("profile ")));
    }
    return slice_eq_str(line, name);
}

enum err ks3_keys_from_profile(struct slice text, const char *name, struct ks3_keys *k)
{
    static const char *const names[PARTS] = {"aws_access_key_id", "aws_secret_access_key",
                                             "aws_session_token"};
    struct slice v[PARTS] = {0};
    bool is_inside = false, has_role = false, has_program = false;
    while (text.n) {
        struct slice value = without_comment(slice_cut(&text, '\n'));
        if (value.n && value.p[0] == '[') {
            is_inside = is_section(value, name);
        } else if (value.n && is_inside) {
            struct slice key = slice_trim(slice_cut(&value, '='));
            for (size_t i = 0; i < PARTS; i++) {
                v[i] = slice_eq_str(key, names[i]) ? slice_trim(value) : v[i];
            }
            has_role |= slice_eq_str(key, "role_arn");
            has_program |=
                slice_eq_str(key, "credential_process") || slice_has_prefix(key, SLICE_LIT("sso_"));
        }
    }
    if (has_role || (has_program && !v[ID].n)) {
        return ERR_UNSUPPORTED;
    }
    if (!v[ID].n) {
        return ERR_NOTFOUND;
    }
    return ks3_keys_set(k, v[ID], v[SECRET], v[TOKEN]) ? ERR_OK : ERR_MALFORMED;
}
