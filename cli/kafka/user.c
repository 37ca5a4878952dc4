// SPDX-License-Identifier: Apache-2.0
//
// reeve kafka user: SCRAM credentials. The password is salted here, and never sent.
//
// A user has a credential for each mechanism. Kafka takes only one change for a user in a request,
// so each mechanism has its own.
#include <errno.h>
#include <fcntl.h>
#include <strings.h>
#include <sys/random.h>
#include <termios.h>
#include <unistd.h>

#include "broker/auth/scram.h"
#include "cli/bytes.h"
#include "cli/kafka/kshell.h"

enum { SHA_256 = 1, SHA_512, MECHANISMS, BOTH = 1 << SHA_256 | 1 << SHA_512 }; // of the protocol
enum { PASSWORD_MAX = 4096, SALT_BYTES = 32 };

static const char *mechanism_name(int m)
{
    return m == SHA_256 ? "SCRAM-SHA-256" : m == SHA_512 ? "SCRAM-SHA-512" : "unknown";
}

// Leaves *set 0 if the option is not given.
static int read_mechanisms(struct kshell *k, unsigned *set)
{
    const char *text;
    for (size_t i = 0; (text = kshell_option_at(k, "mechanism", i)); i++) {
        int m = strcasecmp(text, mechanism_name(SHA_256)) == 0 ? SHA_256 : SHA_512;
        if (strcasecmp(text, mechanism_name(m)) != 0) {
            return kshell_usage(k, "--mechanism is SCRAM-SHA-256 or SCRAM-SHA-512");
        }
        *set |= 1U << m;
    }
    return CLI_OK;
}

// ---- list

// n == 0: all users. The results are sorted.
static const struct describe_user_scram_credentials_response *describe(struct kshell *k,
                                                                       const struct slice *names,
                                                                       int32_t n, int *code)
{
    struct describe_user_scram_credentials_request *q =
        KSHELL_NEW(k, describe_user_scram_credentials_request);
    // An empty list means all, as null does. Kafka 4.4 never answers null if it is not allowed.
    q->users = KSHELL_ARRAY(k, describe_user_scram_credentials_request_user, n);
    for (q->users_n = 0; q->users_n < n; q->users_n++) {
        q->users[q->users_n].name = names[q->users_n];
    }
    const struct describe_user_scram_credentials_response *r =
        kshell_call(k, kto_any(), KAPI_describe_user_scram_credentials, q, code);
    if (r) {
        *code = kshell_check(k, r->error_code, r->error_message, "listing users", SLICE_NULL);
        kmanage_sort(r->results, r->results_n, sizeof(*r->results));
    }
    return *code ? NULL : r;
}

static int check_user(struct kshell *k, int16_t code, struct slice message, struct slice name)
{
    return kshell_check(k, code, code == KERR_RESOURCE_NOT_FOUND ? SLICE_NULL : message, "user",
                        name);
}

// {"users": [{"name": "alice",
//             "credentials": [{"mechanism": "SCRAM-SHA-256", "iterations": 4096}]}]}
static void print_json(struct kshell *k, const struct describe_user_scram_credentials_response *r)
{
    struct json *j = kshell_json(k);
    json_begin_object(j, NULL);
    json_begin_array(j, "users");
    for (int32_t i = 0; i < r->results_n; i++) {
        const struct describe_user_scram_credentials_response_result *u = &r->results[i];
        if (u->error_code) {
            continue;
        }
        json_begin_object(j, NULL);
        json_text(j, "name", u->user);
        json_begin_array(j, "credentials");
        for (int32_t m = 0; m < u->credential_infos_n; m++) {
            json_begin_object(j, NULL);
            json_text(j, "mechanism", slice_str(mechanism_name(u->credential_infos[m].mechanism)));
            json_int(j, "iterations", u->credential_infos[m].iterations);
            json_object_end(j);
        }
        json_array_end(j);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
    kshell_json_end(k);
}

static void print_table(struct kshell *k, const struct describe_user_scram_credentials_response *r)
{
    static const struct table_column columns[] = {{.title = "USER", .shrinks = true},
                                                  {.title = "MECHANISM"},
                                                  {.title = "ITERATIONS", .right = true}};
    struct table t = {.columns = columns, .columns_n = sizeof(columns) / sizeof(*columns)};
    for (int32_t i = 0; i < r->results_n; i++) {
        const struct describe_user_scram_credentials_response_result *u = &r->results[i];
        for (int32_t m = 0; m < u->credential_infos_n; m++) {
            table_row(&t);
            table_cell(&t, OUT_PLAIN, "%s", kshell_text(k, u->user));
            table_cell(&t, OUT_PLAIN, "%s", mechanism_name(u->credential_infos[m].mechanism));
            table_cell(&t, OUT_PLAIN, "%d", u->credential_infos[m].iterations);
        }
    }
    if (t.rows_n) {
        kshell_table(k, &t);
    } else if (!r->results_n) {
        out_note(&k->out, "no user has a SCRAM password");
    }
}

int kcmd_user_list(struct kshell *k)
{
    int32_t n;
    int code;
    struct slice *names = kshell_names(k, 0, &n);
    n = kmanage_sort_unique(names, n, sizeof(*names));
    const struct describe_user_scram_credentials_response *r = describe(k, names, n, &code);
    if (!r) {
        return code;
    }
    (k->out.json ? print_json : print_table)(k, r);
    for (int32_t i = 0; i < r->results_n; i++) {
        int own = check_user(k, r->results[i].error_code, r->results[i].error_message,
                             r->results[i].user);
        code = own ? own : code;
    }
    return code;
}

// The mechanisms for which the user has a credential.
static int find_mechanisms(struct kshell *k, struct slice name, unsigned *set)
{
    int code;
    const struct describe_user_scram_credentials_response *r = describe(k, &name, 1, &code);
    const struct describe_user_scram_credentials_response_result *u =
        r && r->results_n ? r->results : NULL;
    *set = 0;
    if (!u || u->error_code == KERR_RESOURCE_NOT_FOUND) {
        return code;
    }
    for (int32_t i = 0; i < u->credential_infos_n; i++) {
        int8_t m = u->credential_infos[i].mechanism;
        *set |= m == SHA_256 || m == SHA_512 ? 1U << m : 0;
    }
    return check_user(k, u->error_code, u->error_message, name);
}

// ---- passwords

// Reads the first line. Editors on Windows add a byte order mark and a carriage return.
static int read_line(struct kshell *k, int fd, struct slice *line)
{
    char *text = arena_zalloc(&k->mem, PASSWORD_MAX + 1);
    size_t n = 0;
    for (ssize_t got = 1; got && n < PASSWORD_MAX && !memchr(text, '\n', n);) {
        bool is_ready = kshell_turn(k, fd, -1);
        if (k->interrupted) {
            return CLI_INTERRUPTED;
        }
        got = is_ready ? read(fd, text + n, PASSWORD_MAX - n) : 1;
        if (got < 0 && errno != EINTR && errno != EAGAIN) {
            return kshell_refuse(k, "cannot read the password: %s", strerror(errno));
        }
        n += is_ready && got > 0 ? (size_t)got : 0;
    }
    *line = slice_of(text, strcspn(text, "\r\n"));
    if (memchr(text, 0, n) || line->n == PASSWORD_MAX) {
        return kshell_refuse(k, "a password is one line of UTF-8, with less than %d bytes",
                             PASSWORD_MAX);
    }
    *line = slice_skip(*line, slice_has_prefix(*line, SLICE_LIT("\xef\xbb\xbf")) ? 3 : 0);
    return CLI_OK;
}

static int ask_twice(struct kshell *k, const struct termios *usual, struct slice *password)
{
    struct termios quiet = *usual;
    struct slice again = SLICE_NULL;
    quiet.c_lflag = (quiet.c_lflag & ~(tcflag_t)ECHO) | ECHONL;
    tcsetattr(STDIN_FILENO, TCSANOW, &quiet);
    fputs("New password: ", k->out.err);
    int code = read_line(k, STDIN_FILENO, password);
    if (!code) {
        fputs("Repeat it: ", k->out.err);
        code = read_line(k, STDIN_FILENO, &again);
    }
    tcsetattr(STDIN_FILENO, TCSAFLUSH, usual);
    return code || slice_eq(*password, again) ? code : kshell_refuse(k, "the passwords differ");
}

static int read_password(struct kshell *k, struct slice *password)
{
    const char *given = kshell_option(k, "password"), *path = kshell_option(k, "password-file");
    struct termios usual;
    int code = CLI_OK;
    if (given) {
        *password = slice_str(given);
    } else if (path && strcmp(path, "-") != 0) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0) {
            return kshell_refuse(k, "%s: %s", path, strerror(errno));
        }
        code = read_line(k, fd, password);
        close(fd);
    } else if (tcgetattr(STDIN_FILENO, &usual) == 0) {
        code = ask_twice(k, &usual, password);
    } else {
        code = read_line(k, STDIN_FILENO, password);
    }
    // Java's clients hash the UTF-8 of a password, so none of them could log in with other bytes.
    if (!code && !bytes_are_utf8(password->p, password->n)) {
        return kshell_refuse(k, "the password is not in UTF-8");
    }
    return code || password->n ? code : kshell_usage(k, "the password is empty");
}

// ---- changes

static int alter(struct kshell *k, const struct alter_user_scram_credentials_request *q,
                 struct slice name)
{
    int code;
    const struct alter_user_scram_credentials_response *r =
        kshell_call(k, kto_controller(), KAPI_alter_user_scram_credentials, q, &code);
    if (r && !r->results_n) {
        return check_user(k, KERR_UNKNOWN_SERVER_ERROR, SLICE_NULL, name);
    }
    return r ? check_user(k, r->results->error_code, r->results->error_message, name) : code;
}

static int put(struct kshell *k, struct slice name, int8_t m, struct slice password,
               int32_t iterations)
{
    uint8_t *salt = arena_alloc(&k->mem, SALT_BYTES), *salted = arena_alloc(&k->mem, SCRAM_KEY_MAX);
    if (getrandom(salt, SALT_BYTES, 0) != SALT_BYTES) {
        return kshell_refuse(k, "the system gives no random numbers: %s", strerror(errno));
    }
    struct alter_user_scram_credentials_request *q =
        KSHELL_NEW(k, alter_user_scram_credentials_request);
    q->upsertions = KSHELL_NEW(k, alter_user_scram_credentials_request_upsertion);
    q->upsertions_n = 1;
    *q->upsertions = (struct alter_user_scram_credentials_request_upsertion){
        name, m, iterations, slice_of(salt, SALT_BYTES),
        scram_salt_password(m == SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512, password,
                            slice_of(salt, SALT_BYTES), iterations, salted)};
    return alter(k, q, name);
}

static int del(struct kshell *k, struct slice name, int8_t m)
{
    struct alter_user_scram_credentials_request *q =
        KSHELL_NEW(k, alter_user_scram_credentials_request);
    q->deletions = KSHELL_NEW(k, alter_user_scram_credentials_request_deletion);
    q->deletions_n = 1;
    *q->deletions = (struct alter_user_scram_credentials_request_deletion){name, m};
    return alter(k, q, name);
}

static int say_done(struct kshell *k, struct slice name, const char *done)
{
    struct kmanage_outcome one = {.name = name, .partition = -1};
    return kshell_outcomes(k, &(struct kmanage_outcomes){&one, 1}, done);
}

static int set_password(struct kshell *k, bool is_new)
{
    struct slice name = slice_str(k->args.arg[0]), password = SLICE_NULL;
    int64_t iterations = SCRAM_ITERATIONS_MIN;
    unsigned wanted = 0, present = 0;
    if (!kshell_at_most_one(k, "password password-file") ||
        !kshell_number(k, "iterations", SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX, &iterations)) {
        return CLI_USAGE;
    }
    int code = name.n ? read_mechanisms(k, &wanted) : kshell_usage(k, "the name is empty");
    code = code ? code : find_mechanisms(k, name, &present);
    if (!code && is_new && present) {
        return kshell_refuse(
            k, "user %s exists already; `reeve kafka user alter` changes the password",
            k->args.arg[0]);
    }
    if (!code && !is_new && !present) {
        return check_user(k, KERR_RESOURCE_NOT_FOUND, SLICE_NULL, name);
    }
    wanted = wanted ? wanted : present ? present : BOTH;
    code = code ? code : read_password(k, &password);
    unsigned changed = 0;
    for (int8_t m = SHA_256; m < MECHANISMS && !code; m++) {
        code = wanted & 1U << m ? put(k, name, m, password, (int32_t)iterations) : CLI_OK;
        changed |= code ? 0 : wanted & 1U << m;
    }
    for (int m = SHA_256; m < MECHANISMS && changed; m++) {
        if ((present | wanted) & ~changed & 1U << m) {
            out_note(&k->out, "the password for %s %s", mechanism_name(m),
                     code ? "may not be set" : "stays as it was");
        }
    }
    return code ? code
                : say_done(k, name, is_new ? "created user" : "changed the password of user");
}

int kcmd_user_create(struct kshell *k)
{
    return set_password(k, true);
}

int kcmd_user_alter(struct kshell *k)
{
    return set_password(k, false);
}

int kcmd_user_delete(struct kshell *k)
{
    struct slice name = slice_str(k->args.arg[0]);
    unsigned wanted = 0, present = 0;
    int code = name.n ? read_mechanisms(k, &wanted) : kshell_usage(k, "the name is empty");
    code = code ? code : find_mechanisms(k, name, &present);
    if (!code && !present) {
        return check_user(k, KERR_RESOURCE_NOT_FOUND, SLICE_NULL, name);
    }
    wanted = wanted ? wanted & present : present;
    if (!code && !wanted) {
        return kshell_refuse(k, "user %s has no password for that mechanism", k->args.arg[0]);
    }
    const char *what = wanted == present ? "user" : "one password of user";
    code = code ? code : kshell_confirm(k, "Delete %s %s?", what, k->args.arg[0]);
    for (int8_t m = SHA_256; m < MECHANISMS && !code; m++) {
        code = wanted & 1U << m ? del(k, name, m) : CLI_OK;
    }
    return code ? code : say_done(k, name, arena_fmt(&k->mem, "deleted %s", what));
}
