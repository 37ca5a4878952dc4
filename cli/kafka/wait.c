// SPDX-License-Identifier: Apache-2.0
//
// The client of a command, and waiting: for tasks, for time, and for the user.
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/os/own_client.h"
#include "cli/kafka/rows.h"
#include "cli/signals.h"

static const char *option_or_variable(struct kshell *k, const char *option, const char *variable)
{
    const char *given = kshell_option(k, option), *value = getenv(variable);
    return given || !value || !value[0] ? given : value;
}

static bool read_options(struct kshell *k, struct kown_client_options *o)
{
    const char **settings = arena_zalloc(&k->mem, (FLAGS_MAX + 1) * sizeof(*settings));
    int64_t timeout_ms = k->timeout_ms;
    *o = (struct kown_client_options){
        .bootstrap = option_or_variable(k, "bootstrap-server", "REEVE_KAFKA_SERVER"),
        .file = option_or_variable(k, "command-config", "REEVE_KAFKA_CONFIG"),
        .settings = settings};
    while ((settings[o->settings_n] = kshell_option_at(k, "command-property", o->settings_n))) {
        const char *setting = settings[o->settings_n++];
        int n = (int)strcspn(setting, "=");
        const char *advice = kshell_advice("", arena_fmt(&k->mem, "%.*s=", n, setting));
        if (advice) { // the client would ignore it, and perhaps change another cluster
            kshell_refuse(k, "there is no setting %.*s; %s", n, setting, advice);
            return false;
        }
    }
    if (o->bootstrap && o->bootstrap[0] == '\0') {
        kshell_usage(k, "the list of servers is empty");
        return false;
    }
    int64_t port;
    if (o->bootstrap && parse_i64(o->bootstrap, 0, UINT16_MAX, &port)) {
        kshell_usage(k, "a server is written as HOST:PORT; is it localhost:%d?", (int)port);
        return false;
    }
    if (k->timeout_ms == 0 && !kshell_duration(k, "timeout", &timeout_ms)) {
        return false;
    }
    if (kshell_has(k, "timeout") && (timeout_ms < 1 || timeout_ms > INT32_MAX)) {
        kshell_usage(k, "--timeout is between 1ms and 24d");
        return false;
    }
    o->timeout_ms = (int32_t)timeout_ms;
    return true;
}

// Only signals that end the command get a handler, because one would interrupt a blocked write.
static void catch_signals(struct kshell *k)
{
    k->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    signals_init(k->wake_fd);
    signal(SIGWINCH, SIG_DFL);
    signal(SIGTSTP, SIG_DFL);
}

static void learn_timeout(struct kshell *k)
{
    struct ktask probe;
    ktask_init(&probe, k->client, NULL);
    k->timeout_ms = probe.timeout_ms;
    ktask_fini(&probe);
}

int kshell_open(struct kshell *k, bool is_quiet)
{
    struct kown_client_options o;
    if (!read_options(k, &o)) {
        return CLI_USAGE;
    }
    struct buf warnings = {0}, why = {0};
    k->own = kown_client_new(&o, &warnings, &why);
    if (warnings.n > 0 && !is_quiet) {
        out_note(&k->out, "%.*s", SLICE_ARG(slice_trim(buf_slice(&warnings))));
    }
    if (k->own) {
        k->client = kown_client_get(k->own);
        k->env = kclient_loop(k->client)->env;
        learn_timeout(k);
        catch_signals(k);
    } else if (!is_quiet) {
        kshell_refuse(k, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&warnings);
    buf_fini(&why);
    return k->own ? CLI_OK : CLI_USAGE;
}

static void take_signals(struct kshell *k)
{
    int number = signals_take_end();
    number = signals_take_interrupt() && !number ? SIGINT : number;
    k->signal = number ? number : k->signal;
    k->interrupted |= number != 0;
}

void kshell_close(struct kshell *k)
{
    for (struct ktask *t = k->calls, *next; t; t = next) {
        next = t->owner;
        ktask_fini(t);
    }
    take_signals(k);
    kown_client_free(&k->own);
}

bool kshell_turn(struct kshell *k, int fd, int timeout_ms)
{
    struct pollfd fds[2] = {{.fd = k->wake_fd, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    fflush(k->out.to);
    if (ferror(k->out.to) && !k->has_lost_output) {
        k->has_lost_output = k->interrupted = true;
        timeout_ms = 0;
    }
    kown_client_round(k->own, fds, 2, timeout_ms);
    if (fds[0].revents) {
        eventfd_t count;
        eventfd_read(k->wake_fd, &count);
    }
    take_signals(k);
    return fds[1].revents != 0;
}

// Printing may have blocked since the last round, and deadlines begin now.
static struct mono refresh_clock(struct kshell *k)
{
    return k->env->now = k->env->ops->clock(k->env);
}

bool kshell_sleep(struct kshell *k, int ms)
{
    struct mono until = mono_add_ms(refresh_clock(k), ms);
    while (!k->interrupted && k->env->now.ns < until.ns) {
        kshell_turn(k, -1, (int)mono_diff_ms(until, k->env->now) + 1);
    }
    return !k->interrupted;
}

void *kshell_task(struct kshell *k, struct ktask *t)
{
    refresh_clock(k);
    ktask_init(t, k->client, NULL);
    return t;
}

bool kshell_try(struct kshell *k, struct ktask *t)
{
    while (!t->is_done && !k->interrupted) {
        kshell_turn(k, -1, -1);
    }
    return t->is_done && t->failure.code == KERR_NONE;
}

int kshell_wait(struct kshell *k, struct ktask *t)
{
    kshell_try(k, t);
    return t->is_done ? kshell_fail(k, &t->failure) : CLI_INTERRUPTED;
}

const void *kshell_call(struct kshell *k, struct kto to, int16_t key, const void *request,
                        int *code)
{
    struct ktask *t = kshell_task(k, arena_zalloc(&k->mem, sizeof(*t)));
    t->owner = k->calls;
    k->calls = t;
    const struct kcall *c = ktask_send(t, to, key, request);
    *code = kshell_wait(k, t);
    *code = *code == CLI_OK && !c->response ? kshell_fail(k, &c->failure) : *code;
    return *code == CLI_OK ? c->response : NULL;
}

// A terminal delivers a whole line.
static bool hears_yes(struct kshell *k)
{
    while (!kshell_turn(k, STDIN_FILENO, -1) && !k->interrupted) {
    }
    char line[4096];
    ssize_t n = k->interrupted ? 0 : read(STDIN_FILENO, line, sizeof(line) - 1);
    if (n <= 0) {
        fputc('\n', k->out.err);
        return false;
    }
    line[n] = '\0';
    line[strcspn(line, "\r\n")] = '\0';
    return strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0;
}

int kshell_confirm(struct kshell *k, const char *fmt, ...)
{
    if (kshell_has(k, "yes")) {
        return CLI_OK;
    }
    if (!isatty(STDIN_FILENO) || !k->out.err_terminal) {
        kshell_refuse(k, "this cannot be undone, and there is no terminal to ask; add --yes");
        return CLI_USAGE;
    }
    struct string question = {0};
    va_list ap;
    va_start(ap, fmt);
    string_addv(&question, fmt, ap);
    va_end(ap);
    out_flush(&k->out);
    fprintf(k->out.err, "%s [y/N] ", kshell_text(k, slice_of(question.s, question.len)));
    string_fini(&question);
    if (hears_yes(k)) {
        return CLI_OK;
    }
    return k->interrupted ? CLI_INTERRUPTED : kshell_refuse(k, "nothing was changed");
}
