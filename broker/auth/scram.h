// SPDX-License-Identifier: Apache-2.0
//
// The SASL mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677) without channel binding.
// Each step is a function: a message goes in, a message comes out.
//
//   client                                       server
//   n,,n=user,r=nonce        ----------------->
//                            <-----------------  r=both nonces,s=salt,i=iterations
//   c=biws,r=...,p=proof     ----------------->
//                            <-----------------  v=signature
#pragma once

#include "base/arena.h"
#include "base/buf.h"

enum { SCRAM_KEY_MAX = 64 };
enum scram_digest { SCRAM_SHA_256, SCRAM_SHA_512 };

// What a server keeps of a password.
struct scram_keys {
    struct slice salt; // as base64
    int32_t iterations;
    uint8_t stored[SCRAM_KEY_MAX], server[SCRAM_KEY_MAX];
};

// Reads "salt=...,stored_key=...,server_key=...,iterations=4096", as Kafka stores it.
bool scram_keys_read(struct scram_keys *k, enum scram_digest digest, struct slice text);

struct scram_server {
    enum scram_digest digest;
    struct scram_keys keys;
    struct buf said; // the part of the conversation that is signed
    struct buf binding, nonce;
};

// The first message. The slices point into it.
struct scram_first {
    struct slice binding, bare, user, nonce; // user: as it was sent
};

bool scram_read_first(struct slice token, struct scram_first *f);
// The name of the user without the escapes of commas and equals signs. Null: it is malformed.
struct slice scram_user(const struct scram_first *f, struct arena *a);
// nonce: the server's part.
void scram_server_begin(struct scram_server *s, enum scram_digest digest,
                        const struct scram_keys *keys, const struct scram_first *f,
                        struct slice nonce, struct buf *out);
bool scram_server_end(struct scram_server *s, struct slice token, struct buf *out); // true: proved
void scram_server_fini(struct scram_server *s);

struct scram_client {
    enum scram_digest digest;
    struct buf said;
    size_t nonce_n;                   // at the end of `said` until the server has answered
    uint8_t signature[SCRAM_KEY_MAX]; // that the server has to send
};

void scram_client_begin(struct scram_client *c, enum scram_digest digest, struct slice user,
                        struct slice nonce, struct buf *out);
bool scram_client_prove(struct scram_client *c, struct slice password, struct slice token,
                        struct buf *out);
bool scram_client_end(struct scram_client *c,
                      struct slice token); // true: the server knows the keys
void scram_client_fini(struct scram_client *c);
