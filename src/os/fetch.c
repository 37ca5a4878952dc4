// SPDX-License-Identifier: Apache-2.0
//
// Requests over HTTP and HTTPS, with libcurl. It depends on some thirty other libraries, so it is
// loaded at the first request (docs/decisions/0029). It cannot read Java's stores, and gets their
// content as PEM.
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <dlfcn.h>
#include <strings.h>

#include "os/os.h"
#include "tls/store.h"

// CURLOPT_QUICK_EXIT: a request that has failed does not wait for a name server. Releases before
// 7.87 do not have the name, and refuse the number.
enum { QUICK_EXIT = 322 };

#define CALLS(X)     \
    X(global_init)   \
    X(easy_init)     \
    X(easy_setopt)   \
    X(easy_perform)  \
    X(easy_getinfo)  \
    X(easy_strerror) \
    X(easy_cleanup)  \
    X(slist_append)  \
    X(slist_free_all)

static struct {
#define FIELD(name) __typeof__ (&curl_##name)(name);
    CALLS(FIELD)
    char why[256]; // empty: the library is loaded
} curl;

static void load(void)
{
    const struct {
        const char *name;
        void **to;
    } calls[] = {
#define ROW(name) {"curl_" #name, (void **)&curl.name},
        CALLS(ROW)};
    void *file = dlopen("libcurl.so.4", RTLD_NOW);
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        *calls[i].to = file ? dlsym(file, calls[i].name) : NULL;
        if (!*calls[i].to) {
            snprintf(curl.why, sizeof(curl.why), "HTTP needs the library libcurl4: %s", dlerror());
            return;
        }
    }
    if (curl.global_init(CURL_GLOBAL_DEFAULT)) {
        snprintf(curl.why, sizeof(curl.why), "libcurl cannot be initialised");
    }
}

// ---- certificates -------------------------------------------------------------------------------

void env_uv_trust_by_default(struct env *env, const char *store, const char *password)
{
    env_uv_of(env)->default_trust = store;
    env_uv_of(env)->default_trust_password = password;
}

static bool give_store(CURL *c, struct store *s, bool keys, char why[TLS_WHY])
{
    char *pem = store_fmt_pem(s);
    struct curl_blob blob = {pem, pem ? strlen(pem) : 0, CURL_BLOB_COPY};
    bool good = pem && (keys ? !curl.easy_setopt(c, CURLOPT_SSLCERT_BLOB, &blob) &&
                                   !curl.easy_setopt(c, CURLOPT_SSLKEY_BLOB, &blob)
                             : !curl.easy_setopt(c, CURLOPT_CAINFO_BLOB, &blob) &&
                                   !curl.easy_setopt(c, CURLOPT_CAINFO, NULL) &&
                                   !curl.easy_setopt(c, CURLOPT_CAPATH, NULL));
    snprintf(why, TLS_WHY, "this libcurl takes no certificates; install 7.77 or a later one");
    tls_text_free(pem);
    store_fini(s);
    return good;
}

static bool use_issuers(CURL *c, const struct env_uv *e, const struct env_stores *s,
                        char why[TLS_WHY])
{
    const char *path = s->trust_store ? s->trust_store : e->default_trust;
    const char *password = s->trust_store ? s->trust_password : e->default_trust_password;
    struct store store;
    return !path || ((s->trust_text ? store_read_text(path, s->trust_text, NULL, false, &store, why)
                                    : store_read(path, password, false, &store, why)) &&
                     give_store(c, &store, false, why));
}

static bool use_key(CURL *c, const struct env_stores *s, char why[TLS_WHY])
{
    const char *path = s->key_store;
    struct store store;
    return !path ||
           ((s->key_text
                 ? store_read_text(path, s->key_text, s->key_password, true, &store, why)
                 : store_read_keys(path, s->key_password, s->key_entry_password, &store, why)) &&
            give_store(c, &store, true, why));
}

// ---- the request --------------------------------------------------------------------------------

static size_t on_body(char *p, size_t one, size_t n, void *fetch)
{
    (void)one;
    struct env_fetch *f = fetch;
    if (n > f->bytes_max - f->body.n) {
        return 0;
    }
    buf_put(&f->body, p, n);
    return n;
}

static int on_progress(void *fetch, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    (void)a, (void)b, (void)c, (void)d;
    return ((struct env_fetch *)fetch)->is_cancelled;
}

static struct curl_slist *headers_of(const struct env_fetch *f)
{
    struct curl_slist *all = curl.slist_append(NULL, "Accept: application/json, */*;q=0.5");
    if (all && f->authorization) {
        struct arena mem = {0};
        curl.slist_append(all, arena_fmt(&mem, "Authorization: %s", f->authorization));
        arena_fini(&mem);
    }
    return all;
}

// As in Java, the scheme stays the same, so HTTPS is never given up.
static void follow_redirections(CURL *c, const char *url)
{
    // CURLOPT_REDIR_PROTOCOLS is deprecated, but its successor is missing before libcurl 7.85.
    enum { REDIR_PROTOCOLS = 182, REDIRECTIONS_MAX = 20 };
    long scheme = strncasecmp(url, "http:", 5) == 0 ? CURLPROTO_HTTP : CURLPROTO_HTTPS;
    if (curl.easy_setopt(c, (CURLoption)REDIR_PROTOCOLS, scheme) == CURLE_OK) {
        curl.easy_setopt(c, CURLOPT_FOLLOWLOCATION, 1L);
        curl.easy_setopt(c, CURLOPT_MAXREDIRS, (long)REDIRECTIONS_MAX);
    }
}

static bool perform(CURL *c, struct env_fetch *f, char why[TLS_WHY])
{
    char error[CURL_ERROR_SIZE] = "";
    struct curl_slist *headers = headers_of(f);
    curl.easy_setopt(c, CURLOPT_URL, f->url);
    curl.easy_setopt(c, CURLOPT_HTTPHEADER, headers);
    curl.easy_setopt(c, CURLOPT_USERAGENT, "reeve");
    if (f->form) {
        curl.easy_setopt(c, CURLOPT_POSTFIELDS, f->form);
    } else {
        follow_redirections(c, f->url);
    }
    curl.easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl.easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)f->timeout_ms);
    curl.easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
    curl.easy_setopt(c, (CURLoption)QUICK_EXIT, 1L);
    curl.easy_setopt(c, CURLOPT_WRITEFUNCTION, on_body);
    curl.easy_setopt(c, CURLOPT_WRITEDATA, f);
    curl.easy_setopt(c, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl.easy_setopt(c, CURLOPT_XFERINFODATA, f);
    curl.easy_setopt(c, CURLOPT_NOPROGRESS, 0L);
    curl.easy_setopt(c, CURLOPT_ERRORBUFFER, error);
    CURLcode result = curl.easy_perform(c);
    long status = 0;
    curl.easy_getinfo(c, CURLINFO_RESPONSE_CODE, &status);
    f->status = (int)status;
    if (result == CURLE_WRITE_ERROR) {
        snprintf(why, TLS_WHY, "the response has more than %zu bytes", f->bytes_max);
    } else if (result == CURLE_UNSUPPORTED_PROTOCOL && status / 100 == 3) {
        snprintf(why, TLS_WHY, "a redirection to another scheme is not followed");
    } else {
        snprintf(why, TLS_WHY, "%s", *error ? error : curl.easy_strerror(result));
    }
    curl.easy_setopt(c, CURLOPT_ERRORBUFFER, NULL);
    curl.slist_free_all(headers);
    return result == CURLE_OK;
}

enum err fetch_url(struct env *env, struct env_fetch *f, struct buf *why)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    if (*curl.why) {
        buf_fmt(why, "%s", curl.why);
        return ERR_UNSUPPORTED;
    }
    char text[TLS_WHY] = "there is no memory";
    buf_clear(&f->body);
    CURL *c = curl.easy_init();
    bool good = c && use_issuers(c, env_uv_of(env), &f->stores, text) &&
                use_key(c, &f->stores, text) && (f->is_dry_run || perform(c, f, text));
    curl.easy_cleanup(c);
    if (!good) {
        buf_fmt(why, "%s", text);
    }
    return good ? ERR_OK : ERR_IO;
}
