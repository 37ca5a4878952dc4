// SPDX-License-Identifier: Apache-2.0
//
// Connects with libreeve and TLS until it is killed. An empty argument is not set.
//
//   dial SERVER KEY_FILE KEY_PASSWORD TRUST_FILE TRUST_PASSWORD ANY_HOST
//
// It is linked with --wrap=getaddrinfo, so that every host name leads to this machine.
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

#include <reeve/reeve.h>
#include <reeve/tls.h>

typedef int lookup_fn(const char *, const char *, const struct addrinfo *, struct addrinfo **);
lookup_fn real_lookup __asm__("__real_getaddrinfo");
lookup_fn local_lookup __asm__("__wrap_getaddrinfo");

int local_lookup(const char *host, const char *port, const struct addrinfo *hints,
                 struct addrinfo **found)
{
    (void)host;
    return real_lookup("127.0.0.1", port, hints, found);
}

static const char *optional(const char *argument)
{
    return argument[0] ? argument : NULL;
}

int main(int argc, char **argv)
{
    if (argc != 7) {
        return 2;
    }
    struct reeve *zk;
    struct reeve_options options = {.servers = argv[1], .session_timeout_ms = 60000};
    struct reeve_tls_options tls = {.key_file = argv[2],
                                    .key_password = optional(argv[3]),
                                    .trust_file = optional(argv[4]),
                                    .trust_password = optional(argv[5]),
                                    .any_host = optional(argv[6]) != NULL};
    bool failed = reeve_new(&zk, &options) || reeve_use_tls(zk, &tls) || reeve_start(zk);
    puts(failed ? "failed" : "done");
    fflush(stdout);
    if (failed) {
        return 1;
    }
    pause();
    return 0;
}
