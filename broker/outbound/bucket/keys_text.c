// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/bucket/keys_text.h"

#include <jansson.h>
#include <strings.h>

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

// No client takes quotes away, and the store would only say that it does not know the key.
static bool set_typed(struct ks3_keys *k, const struct slice v[PARTS])
{
    struct slice id = slice_trim(v[ID]);
    return id.n && id.p[0] != '"' && id.p[0] != '\'' &&
           ks3_keys_set(k, id, slice_trim(v[SECRET]), slice_trim(v[TOKEN]));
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
    bool ok = !e && set_typed(k, v);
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

// Takes the text up to the first of these characters, and that one.
static struct slice cut_any(struct slice *rest, uint8_t a, uint8_t b)
{
    size_t n = 0;
    while (n < rest->n && rest->p[n] != a && rest->p[n] != b) {
        n++;
    }
    struct slice head = slice_head(*rest, n);
    *rest = slice_skip(*rest, n + (n < rest->n));
    return head;
}

// The text may consist of several files, so any line may begin with a byte-order mark.
static struct slice next_line(struct slice *rest)
{
    static const struct slice mark = SLICE_LIT("\xef\xbb\xbf");
    struct slice line = cut_any(rest, '\n', '\r');
    return without_comment(slice_skip(line, slice_has_prefix(line, mark) ? mark.n : 0));
}

static bool is_key(struct slice key, const char *name)
{
    return key.n == strlen(name) && strncasecmp((const char *)key.p, name, key.n) == 0;
}

// As in Amazon's command line, a key has any case, and may end with a colon. A profile that is not
// understood would let the chain go on to another identity.
enum err ks3_keys_from_profile(struct slice text, const char *name, struct ks3_keys *k)
{
    static const char *const names[PARTS] = {"aws_access_key_id", "aws_secret_access_key",
                                             "aws_session_token"};
    struct slice v[PARTS] = {0};
    bool is_inside = false, has_role = false, has_program = false;
    while (text.n) {
        struct slice value = next_line(&text);
        if (value.n && value.p[0] == '[') {
            is_inside = is_section(value, name);
        } else if (value.n && is_inside) {
            struct slice key = slice_trim(cut_any(&value, '=', ':'));
            for (size_t i = 0; i < PARTS; i++) {
                v[i] = is_key(key, names[i]) ? slice_trim(value) : v[i];
            }
            has_role |= is_key(key, "role_arn");
            has_program |=
                is_key(key, "credential_process") || slice_has_prefix(key, SLICE_LIT("sso_"));
        }
    }
    if (has_role || (has_program && !v[ID].n)) {
        return ERR_UNSUPPORTED;
    }
    if (!v[ID].n && !v[SECRET].n) {
        return ERR_NOTFOUND;
    }
    return set_typed(k, v) ? ERR_OK : ERR_MALFORMED;
}
