// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/aws/keys_text.h"

#include <jansson.h>

#include "base/properties.h"
#include "broker/auth/aws/xml.h"
#include "broker/config/aws_profile.h"

enum { ID, SECRET, TOKEN, PARTS };

// No client takes quotes away, and the store would only say that it does not know the key.
static bool set_typed(struct kaws_keys *k, const struct slice v[PARTS])
{
    struct slice id = slice_trim(v[ID]);
    return id.n && id.p[0] != '"' && id.p[0] != '\'' &&
           kaws_keys_set(k, id, slice_trim(v[SECRET]), slice_trim(v[TOKEN]));
}

bool kaws_keys_from_properties(struct slice text, struct kaws_keys *k)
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

bool kaws_keys_from_json(struct slice text, struct kaws_keys *k)
{
    json_t *all = json_loadb((const char *)text.p, text.n, 0, NULL);
    struct slice ends = member(all, "Expiration");
    bool ok = kaws_keys_set(k, member(all, "AccessKeyId"), member(all, "SecretAccessKey"),
                            member(all, "Token")) &&
              (!ends.p || kaws_time_parse(ends, &k->ends));
    json_decref(all);
    return ok;
}

bool kaws_keys_from_sts(struct slice xml, struct kaws_keys *k)
{
    struct arena mem = {0};
    bool ok = kaws_keys_set(k, slice_trim(kaws_element(xml, "AccessKeyId", &mem)),
                            slice_trim(kaws_element(xml, "SecretAccessKey", &mem)),
                            slice_trim(kaws_element(xml, "SessionToken", &mem))) &&
              kaws_time_parse(slice_trim(kaws_element(xml, "Expiration", &mem)), &k->ends);
    arena_fini(&mem);
    return ok;
}

// In the order of Java's ProfileCredentialsUtils, these come before keys. A profile that is not
// understood would let the chain go on to another identity.
enum err kaws_keys_from_profile(struct slice text, const char *name, struct kaws_keys *k)
{
    static const char *const others[] = {"role_arn",      "credential_process", "sso_session",
                                         "sso_role_name", "sso_account_id",     "sso_region",
                                         "sso_start_url", "login_session"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (kaws_profile_get(text, name, others[i]).p) {
            return ERR_UNSUPPORTED;
        }
    }
    struct slice v[PARTS] = {kaws_profile_get(text, name, "aws_access_key_id"),
                             kaws_profile_get(text, name, "aws_secret_access_key"),
                             kaws_profile_get(text, name, "aws_session_token")};
    if (!v[ID].n && !v[SECRET].n) {
        return ERR_NOTFOUND;
    }
    return set_typed(k, v) ? ERR_OK : ERR_MALFORMED;
}
