// SPDX-License-Identifier: Apache-2.0
//
// The SASL mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677) without channel binding.
// Each step is a function that takes one message and produces the next.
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
enum { SCRAM_ITERATIONS_MIN = 4096, SCRAM_ITERATIONS_MAX = 16384 }; // of a new credential
enum scram_digest { SCRAM_SHA_256, SCRAM_SHA_512 };

// What a server keeps of a password.
struct scram_keys {
    struct slice salt; // as base64
    int32_t iterations;
    uint8_t stored[SCRAM_KEY_MAX], server[SCRAM_KEY_MAX];
};

// Reads "salt=...,stored_key=...,server_key=...,iterations=4096", as Kafka stores it.
bool scram_keys_read(struct scram_keys *k, enum scram_digest digest, struct slice text);
// Makes that text, which does not reveal the password.
const char *scram_keys_make(enum scram_digest digest, struct slice salted_password,
                            struct slice salt, int32_t iterations, struct arena *a);
// Returns the salted password, which is in `to`.
struct slice scram_salt_password(enum scram_digest digest, struct slice password, struct slice salt,
                                 int32_t times, uint8_t to[SCRAM_KEY_MAX]);

// Makes the keys of a password. `salt` is base64, and must outlive them. It takes milliseconds.
void scram_keys_derive(struct scram_keys *k, enum scram_digest digest, struct slice password,
                       struct slice salt, int32_t iterations);
// Whether the keys were made of this password. It takes milliseconds.
bool scram_keys_match(const struct scram_keys *k, enum scram_digest digest, struct slice password);

struct scram_server {
    enum scram_digest digest;
    struct scram_keys keys;
    struct buf auth_message; // the part of the exchange that is signed
    struct buf binding, nonce;
};

// The first message. The slices point into it.
struct scram_first {
    struct slice binding, bare, user, nonce; // user: as it was sent
    bool is_token; // it has the extension tokenauth=true, so `user` is a delegation token's id
};

bool scram_read_first(struct slice token, struct scram_first *f);
// Returns the user name with its commas and equals signs unescaped, or null if it is malformed.
struct slice scram_user(const struct scram_first *f, struct arena *a);
// `nonce` is the server's part of the nonce.
void scram_server_begin(struct scram_server *s, enum scram_digest digest,
                        const struct scram_keys *keys, const struct scram_first *f,
                        struct slice nonce, struct buf *out);
bool scram_server_end(struct scram_server *s, struct slice token, struct buf *out); // true: proved
void scram_server_fini(struct scram_server *s);

struct scram_client {
    enum scram_digest digest;
    struct buf auth_message;
    int32_t iterations_max;           // may be lowered after the beginning
    bool is_too_costly;               // the server demands more
    size_t nonce_at, nonce_n;         // in `auth_message`
    uint8_t signature[SCRAM_KEY_MAX]; // the signature that the server must send
};

void scram_client_begin(struct scram_client *c, enum scram_digest digest, struct slice user,
                        bool is_token, struct slice nonce, struct buf *out);
bool scram_client_prove(struct scram_client *c, struct slice password, struct slice token,
                        struct buf *out);
bool scram_client_end(struct scram_client *c, struct slice token); // true: the server is proved
void scram_client_fini(struct scram_client *c);
