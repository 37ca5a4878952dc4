// SPDX-License-Identifier: Apache-2.0
//
// Kafka: DynamicVoters.parse(), ScramParser.
#include "broker/cluster/format/arguments.h"

#include "base/base64.h"
#include "base/slice_text.h"
#include "broker/auth/scram.h"
#include "broker/limits.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/log/plog.h"
#include "broker/wire/kid.h"

bool kformat_cluster_id_check(const char *id, struct buf *why)
{
    bool is_valid = *id && strlen(id) < PLOG_CLUSTER_ID_MAX;
    for (const char *c = id; *c; c++) {
        is_valid &= *c > ' ' && *c < 127 && *c != '\\' && *c != '"';
    }
    if (!is_valid) {
        buf_fmt(why,
                "must have 1 to %d characters of ASCII, without blanks, quotes and backslashes; "
                "--random-uuid prints one",
                PLOG_CLUSTER_ID_MAX - 1);
    }
    return is_valid;
}

// ---- voters

static bool parse_voter(struct slice text, struct arena *mem, struct kcontroller *voter,
                        uint8_t directory_id[16])
{
    int64_t id, port;
    if (!plog_number(slice_cut(&text, '@'), &id) || id > INT32_MAX) {
        return false;
    }
    bool has_brackets = slice_has_prefix(text, SLICE_LIT("["));
    struct slice host = slice_cut(&text, has_brackets ? ']' : ':');
    if (has_brackets && slice_cut(&text, ':').n) {
        return false;
    }
    host = slice_skip(host, has_brackets);
    if (!host.n || host.n > KLIMIT_STORED_NAME_BYTES || memchr(host.p, '\0', host.n) ||
        !plog_number(slice_cut(&text, ':'), &port) || !port || port > UINT16_MAX) {
        return false;
    }
    *voter = (struct kcontroller){
        .id = (int32_t)id, .host = arena_fmt(mem, "%.*s", SLICE_ARG(host)), .port = (uint16_t)port};
    return !text.n || kid_parse(text, directory_id);
}

bool kformat_voters_parse(struct slice text, int32_t self, struct arena *mem, struct kformat *f,
                          struct buf *why)
{
    f->voters = arena_alloc(mem, (text.n / 2 + 1) * sizeof(*f->voters));
    f->voters_n = 0;
    while (text.n) {
        struct slice item = ksetting_next_word(&text, ',');
        struct kcontroller *voter = &f->voters[f->voters_n];
        uint8_t directory_id[16] = {0};
        if (!item.n) {
            continue;
        }
        if (!parse_voter(item, mem, voter, directory_id)) {
            buf_fmt(why, "%.*s: must be ID@HOST:PORT or ID@HOST:PORT:DIRECTORY-ID",
                    SLICE_ARG(item));
            return false;
        }
        for (size_t i = 0; i < f->voters_n; i++) {
            if (f->voters[i].id == voter->id) {
                buf_fmt(why, "node %d is named twice", voter->id);
                return false;
            }
        }
        if (voter->id == self) {
            memcpy(f->directory_id, directory_id, sizeof(directory_id));
        }
        f->voters_n++;
    }
    if (!f->voters_n) {
        buf_fmt(why, "names no controller");
    }
    return f->voters_n > 0;
}

// ---- users

enum field { NAME, PASSWORD, SALT, SALTED_PASSWORD, ITERATIONS, FIELDS };

static const char *split_fields(struct slice text, struct slice fields[FIELDS])
{
    static const char *const keys[FIELDS] = {"name", "password", "salt", "saltedpassword",
                                             "iterations"};
    if (text.n < 2 || text.p[0] != '[' || text.p[text.n - 1] != ']') {
        return "must be MECHANISM=[name=NAME,password=PASSWORD]";
    }
    for (struct slice rest = slice_of(text.p + 1, text.n - 2); rest.n;) {
        struct slice value = slice_cut(&rest, ','), key = ksetting_next_word(&value, '=');
        int k = 0;
        while (k < FIELDS && !slice_eq_str(key, keys[k])) {
            k++;
        }
        if (k == FIELDS) {
            return "the keys are name, password, salt, saltedpassword and iterations, and a value "
                   "cannot have a comma";
        }
        bool is_quoted = value.n >= 2 && value.p[0] == '"' && value.p[value.n - 1] == '"';
        fields[k] = is_quoted ? slice_of(value.p + 1, value.n - 2) : value;
    }
    return NULL;
}

static bool decode(struct slice *text, struct arena *mem)
{
    *text = base64_bytes(*text, mem);
    return text->n > 0;
}

static const char *check_fields(struct slice f[FIELDS], struct arena *mem, int64_t *iterations)
{
    if (!f[NAME].n || memchr(f[NAME].p, '\0', f[NAME].n)) {
        return "the name is missing";
    }
    if (f[NAME].n > KLIMIT_STORED_NAME_BYTES || f[SALT].n > KLIMIT_STORED_NAME_BYTES) {
        return "the name or the salt is too long";
    }
    if (!f[PASSWORD].n == !f[SALTED_PASSWORD].n) {
        return "give either password or saltedpassword";
    }
    if (f[SALTED_PASSWORD].n && !f[SALT].p) {
        return "saltedpassword needs its salt";
    }
    if ((f[SALT].p && !decode(&f[SALT], mem)) ||
        (f[SALTED_PASSWORD].n && !decode(&f[SALTED_PASSWORD], mem))) {
        return "salt and saltedpassword must be in base64";
    }
    *iterations = SCRAM_ITERATIONS_MIN;
    if (f[ITERATIONS].p &&
        (!plog_number(f[ITERATIONS], iterations) || *iterations < SCRAM_ITERATIONS_MIN ||
         *iterations > SCRAM_ITERATIONS_MAX)) {
        return "the iterations must be from 4096 to 16384";
    }
    return NULL;
}

bool kformat_user_parse(struct slice text, struct slice salt, struct arena *mem,
                        struct kformat_user *user, struct buf *why)
{
    struct slice mechanism = ksetting_next_word(&text, '='), f[FIELDS] = {{0}};
    enum scram_digest digest =
        slice_eq_str(mechanism, "SCRAM-SHA-512") ? SCRAM_SHA_512 : SCRAM_SHA_256;
    int64_t iterations = 0;
    const char *fault = digest == SCRAM_SHA_512 || slice_eq_str(mechanism, "SCRAM-SHA-256")
                            ? split_fields(slice_trim(text), f)
                            : "must begin with SCRAM-SHA-256= or SCRAM-SHA-512=";
    fault = fault ? fault : check_fields(f, mem, &iterations);
    if (fault) {
        buf_fmt(why, "%s", fault);
        return false;
    }
    salt = f[SALT].p ? f[SALT] : salt;
    uint8_t bytes[SCRAM_KEY_MAX];
    struct slice salted =
        f[PASSWORD].n ? scram_salt_password(digest, f[PASSWORD], salt, (int32_t)iterations, bytes)
                      : f[SALTED_PASSWORD];
    *user = (struct kformat_user){
        .name = arena_fmt(mem, "%.*s", SLICE_ARG(f[NAME])),
        .mechanism = arena_fmt(mem, "%.*s", SLICE_ARG(mechanism)),
        .credential = scram_keys_make(digest, salted, salt, (int32_t)iterations, mem)};
    return true;
}
