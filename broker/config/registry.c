// SPDX-License-Identifier: Apache-2.0
//
// The messages show no value, because a URL may contain a password.
#include "broker/config/registry.h"

#include <stdlib.h>

#include "base/base64.h"
#include "base/hex.h"
#include "broker/config/tls.h"

static const char *take(struct ksettings *s, const char *key)
{
    struct kgiven *g = ksettings_given(s, slice_str(key));
    if (!g || !(s->is_client || ksetting_find(slice_str(key)))) {
        return "";
    }
    g->is_used = true;
    return arena_fmt(&s->mem, "%.*s", SLICE_ARG(slice_trim(slice_str(g->value))));
}

static const char *full_key(struct ksettings *s, const char *key)
{
    return arena_fmt(&s->mem, "%sschema.registry.%s", s->is_client ? "" : "console.", key);
}

static const char *value_of(struct ksettings *s, const char *key)
{
    return take(s, full_key(s, key));
}

// The keys of logins also count without the prefix.
static const char *login_value(struct ksettings *s, const char *key)
{
    const char *bare = take(s, key), *full = value_of(s, key);
    return *full ? full : bare;
}

static void refuse(struct ksettings *s, struct kregistry_settings *r, const char *key,
                   const char *why)
{
    r->fault = arena_fmt(&s->mem, "%s %s", full_key(s, key), why);
}

static const char *unescape(char *text)
{
    text[hex_unescape(text, slice_str(text), false)] = '\0';
    return text;
}

// Returns the USER:PASSWORD that a URL has, or "".
static const char *read_urls(struct ksettings *s, struct kregistry_settings *r, struct slice list)
{
    const char *login = "";
    r->urls = arena_alloc(&s->mem, (list.n + 1) * sizeof(*r->urls));
    while (list.n) {
        struct slice word = ksetting_next_word(&list, ',');
        while (word.n && word.p[word.n - 1] == '/') {
            word.n--;
        }
        char *url = arena_fmt(&s->mem, "%.*s", SLICE_ARG(word));
        if (strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) {
            refuse(s, r, "url",
                   "must be http://HOST:PORT or https://HOST:PORT, or several with commas");
            break;
        }
        char *host = strchr(url, '/') + 2, *at = strrchr(host, '@');
        if (at) {
            login = unescape(arena_fmt(&s->mem, "%.*s", (int)(at - host), host));
            memmove(host, at + 1, strlen(at + 1) + 1);
        }
        r->urls[r->urls_n++] = url;
    }
    if (*login && !s->is_client) {
        refuse(s, r, "url",
               "is shown to clients, so the login belongs in "
               "console.schema.registry.basic.auth.user.info");
    }
    return login;
}

static void read_login(struct ksettings *s, struct kregistry_settings *r, const char *of_url)
{
    const char *login = login_value(s, "basic.auth.user.info");
    const char *source = login_value(s, "basic.auth.credentials.source");
    const char *token = login_value(s, "bearer.auth.token");
    const char *token_source = login_value(s, "bearer.auth.credentials.source");
    if (strcmp(source, "SASL_INHERIT") == 0) {
        const struct ksasl_user *own = &s->listeners[0].sasl.own;
        login = arena_fmt(&s->mem, "%.*s:%.*s", SLICE_ARG(own->name), SLICE_ARG(own->password));
    } else if (strcmp(source, "URL") == 0 || (!*source && !*login)) {
        login = of_url;
    } else if (*source && strcmp(source, "USER_INFO") != 0) {
        refuse(s, r, "basic.auth.credentials.source", "must be USER_INFO, URL or SASL_INHERIT");
    }
    if (*token_source && strcmp(token_source, "STATIC_TOKEN") != 0) {
        refuse(s, r, "bearer.auth.credentials.source", "must be STATIC_TOKEN");
    } else if (*token && (*login || strpbrk(token, "\r\n"))) {
        refuse(s, r, "bearer.auth.token", "must be one line, and the only login");
    } else if (*token) {
        r->authorization = arena_fmt(&s->mem, "Bearer %s", token);
    } else if (strchr(login, ':')) {
        r->authorization = arena_fmt(&s->mem, "Basic %s", base64_text(slice_str(login), &s->mem));
    } else if (*login) {
        refuse(s, r, "basic.auth.user.info", "must be USER:PASSWORD");
    }
}

static struct env_stores read_stores(struct ksettings *s)
{
    struct ktls tls = {0};
    for (enum ktls_store_key key = 0; key < KTLS_STORE_KEYS; key++) {
        *ktls_store_field(&tls, key) = value_of(s, ktls_store_key_name(key));
    }
    tls.trust_store = *tls.trust_store ? tls.trust_store : value_of(s, "ssl.ca.location");
    value_of(s, "ssl.truststore.type"); // The content of a store tells its type.
    value_of(s, "ssl.keystore.type");
    ktls_lay_out_pem(&tls, &s->mem);
    return ktls_stores(&tls);
}

enum err kregistry_settings_read(struct ksettings *s, struct buf *why)
{
    const char *urls = value_of(s, "url");
    if (*urls) {
        struct kregistry_settings *r = arena_zalloc(&s->mem, sizeof(*r));
        read_login(s, r, read_urls(s, r, slice_str(urls)));
        r->stores = read_stores(s);
        s->registry = r;
    }
    if (s->registry && s->registry->fault && !s->is_client) {
        buf_fmt(why, "%s", s->registry->fault);
        return ERR_INVALID;
    }
    return ERR_OK;
}
