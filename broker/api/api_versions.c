// SPDX-License-Identifier: Apache-2.0
//
// ApiVersions: the first request of almost every client.
#include "broker/api/handlers.h"
#include "broker/net/net.h"

// Kafka requires letters, digits, '-' and '.', with a letter or digit at both ends.
static bool is_name(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i], letter = c | 0x20;
        bool word = (letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9');
        if (!word && ((c != '-' && c != '.') || i == 0 || i == s.n - 1)) {
            return false;
        }
    }
    return s.n > 0;
}

void kserve_api_versions(struct khandlers *h, struct krequest *r)
{
    struct api_versions_response *out = krequest_make(r, &kmsg_api_versions_response, 1);
    const struct api_versions_request *q = r->msg;
    if (q && r->head.version >= 3 &&
        (!is_name(q->client_software_name) || !is_name(q->client_software_version))) {
        out->error_code = KERR_INVALID_REQUEST;
        krequest_respond(r, out);
        return;
    }
    out->api_keys =
        krequest_make(r, &kmsg_api_versions_response_api_key, (int32_t)h->net->routes_n);
    for (size_t i = 0; i < h->net->routes_n; i++) {
        const struct kroute *route = &h->net->routes[i];
        // A request in an unknown version gets only the versions of ApiVersions itself.
        if (r->is_unsupported ? route->key == KAPI_api_versions
                              : route->key != KAPI_peer_heartbeat) {
            out->api_keys[out->api_keys_n++] = (struct api_versions_response_api_key){
                .api_key = route->key, .min_version = route->first, .max_version = route->last};
        }
    }
    out->error_code = r->is_unsupported ? KERR_UNSUPPORTED_VERSION : KERR_NONE;
    krequest_respond(r, out);
}
