// SPDX-License-Identifier: Apache-2.0
//
// Where requests go: Amazon's host names, and proxies.
#include <strings.h>

#include "base/slice_text.h"
#include "broker/config/aws.h"

// ---- Amazon's hosts

struct partition {
    const char *regions; // how their names begin
    const char *domain;
    const char *dualstack_domain; // of STS; NULL: there is none
};

static const struct partition *partition_of(const char *region)
{
    static const struct partition all[] = {
        {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
        {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
        {"us-iso-", "c2s.ic.gov", NULL},
        {"us-isob-", "sc2s.sgov.gov", NULL},
        {"us-isof-", "csp.hci.ic.gov", NULL},
        {"eu-isoe-", "cloud.adc-e.uk", NULL},
        {"", "amazonaws.com", "api.aws"}};
    const struct partition *p = all;
    while (!slice_has_prefix(slice_str(region), slice_str(p->regions))) {
        p++;
    }
    return p;
}

bool kaws_is_region(struct slice text)
{
    static const char directions[] =
        "east west north south central northeast northwest southeast southwest";
    size_t words = 0;
    bool has_letters = !slice_ends_with(text, "-");
    struct slice before = SLICE_NULL, word = slice_cut(&text, '-');
    for (; text.n; words++, before = word, word = slice_cut(&text, '-')) {
        for (size_t i = 0; i < word.n; i++) {
            has_letters &= word.p[i] >= 'a' && word.p[i] <= 'z';
        }
    }
    return has_letters && (words == 2 || words == 3) && slice_number_or(word, 99, 0) &&
           kaws_is_listed(directions, before);
}

// Java: RegionUtils, which also finds a region inside a label, as in kafka-eu-west-1.example.com.
struct slice kaws_region_in(struct slice host)
{
    static const char areas[] = "af-* ap-* ca-* cn-* eu-* eusc-* il-* me-* mx-* sa-* us-*";
    struct slice found = SLICE_NULL;
    while (host.n) {
        struct slice label = slice_cut(&host, '.');
        while (label.n && !(kaws_is_listed(areas, label) && kaws_is_region(label))) {
            (void)slice_cut(&label, '-');
        }
        found = label.n ? label : found;
    }
    return found;
}

// The SDK refuses the first two, too.
const char *kaws_address_flaw(const struct kaws_settings *a, const char *endpoint,
                              const char *region)
{
    bool is_fips = kaws_is_true(a->use_fips), is_dual = kaws_is_true(a->use_dualstack);
    if (*endpoint && (is_fips || is_dual)) {
        return "an endpoint cannot be combined with AWS_USE_FIPS_ENDPOINT or "
               "AWS_USE_DUALSTACK_ENDPOINT, or their properties and profile keys; take one out";
    }
    if (is_fips && strcmp(partition_of(region)->regions, "cn-") == 0) {
        return "the regions in China have no endpoint for AWS_USE_FIPS_ENDPOINT";
    }
    return is_dual && !partition_of(region)->dualstack_domain
               ? "this broker knows no endpoint for AWS_USE_DUALSTACK_ENDPOINT in this region"
               : NULL;
}

const char *kaws_s3_url(const struct kaws_settings *a, const char *region, struct arena *mem)
{
    bool is_fips = kaws_is_true(a->use_fips), is_dual = kaws_is_true(a->use_dualstack);
    if (!is_fips && !is_dual && strcmp(region, "us-east-1") == 0 &&
        strcasecmp(a->us_east_1_endpoint, "legacy") == 0) {
        return "https://s3.amazonaws.com";
    }
    return arena_fmt(mem, "https://s3%s%s.%s.%s", is_fips ? "-fips" : "",
                     is_dual ? ".dualstack" : "", region, partition_of(region)->domain);
}

// The usual hosts of GovCloud are those for FIPS.
const char *kaws_sts_url(const struct kaws_settings *a, const char *region, struct arena *mem)
{
    if (*a->endpoint_url_sts) {
        return a->endpoint_url_sts;
    }
    region = *a->region ? a->region : *a->profile_region ? a->profile_region : region;
    const struct partition *p = partition_of(region);
    bool is_dual = kaws_is_true(a->use_dualstack) && p->dualstack_domain;
    bool is_fips = kaws_is_true(a->use_fips) && (is_dual || strncmp(region, "us-gov-", 7) != 0);
    return arena_fmt(mem, "https://sts%s.%s.%s", is_fips ? "-fips" : "", region,
                     is_dual ? p->dualstack_domain : p->domain);
}

// ---- proxies

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? c | 0x20 : c;
}

// A star stands for any text.
static bool matches(struct slice pattern, struct slice host)
{
    size_t i = 0, behind_star = 0, star_end = 0;
    for (size_t at = 0; at < host.n;) {
        if (i < pattern.n && pattern.p[i] == '*') {
            behind_star = ++i;
            star_end = at;
        } else if (i < pattern.n && lower(pattern.p[i]) == lower(host.p[at])) {
            i++;
            at++;
        } else if (behind_star) {
            i = behind_star;
            at = ++star_end;
        } else {
            return false;
        }
    }
    while (i < pattern.n && pattern.p[i] == '*') {
        i++;
    }
    return i == pattern.n;
}

// Quotes around the list reach Java, too, but nobody means them.
bool kaws_is_listed(const char *list, struct slice host)
{
    for (size_t n; *list; list += n + !!list[n]) {
        n = strcspn(list, "|, \"'");
        if (matches(slice_of(list, n), host)) {
            return true;
        }
    }
    return false;
}

static void put_escaped(struct buf *to, const char *text)
{
    for (; *text; text++) {
        buf_fmt(to, "%%%02X", (uint8_t)*text);
    }
}

static const char *url_of(const struct kaws_proxy *p, const char *usual_port, struct arena *mem)
{
    struct buf login = {0};
    if (*p->user) {
        put_escaped(&login, p->user);
        buf_fmt(&login, ":");
        put_escaped(&login, p->password);
        buf_fmt(&login, "@");
    }
    bool is_ipv6 = strchr(p->host, ':') && *p->host != '[';
    const char *url =
        arena_fmt(mem, "http://%.*s%s%s%s:%s", SLICE_ARG(buf_slice(&login)), is_ipv6 ? "[" : "",
                  p->host, is_ipv6 ? "]" : "", *p->port ? p->port : usual_port);
    buf_fini(&login);
    return url;
}

// The SDK's usual client takes the proxy for HTTP whatever the endpoint's scheme is. libcurl
// applies no_proxy once more, with its own rules for domains and networks.
const char *kaws_proxy(const struct kaws_settings *a, const char *url, struct arena *mem)
{
    bool has_tls = strncasecmp(url, "https:", 6) == 0;
    const char *scheme_end = strstr(url, "://"), *rest = scheme_end ? scheme_end + 3 : url;
    struct slice host = slice_of(rest, *rest == '[' ? strcspn(rest, "]") : strcspn(rest, ":/"));
    host.n += *rest == '[' && rest[host.n];
    if (kaws_is_listed(a->non_proxy_hosts, host) || kaws_is_listed(a->no_proxy, host)) {
        return "";
    }
    if (has_tls && *a->https.host) {
        return url_of(&a->https, "443", mem);
    }
    if (*a->http.host) {
        return url_of(&a->http, "80", mem);
    }
    const char *proxy = has_tls && *a->https.url ? a->https.url : a->http.url;
    return *proxy ? arena_fmt(mem, "%s", proxy) : NULL;
}
