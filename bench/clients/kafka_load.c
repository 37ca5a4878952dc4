// SPDX-License-Identifier: Apache-2.0
//
// The load of bench/broker: producers or one consumer, by librdkafka.
//
//    kafka_load HOST:PORT produce TOPIC COUNT SIZE CLIENTS WINDOW RATE [KEY=VALUE ...]
//    kafka_load HOST:PORT consume TOPIC COUNT [KEY=VALUE ...]
//
// Each of CLIENTS producers is a thread with a connection of its own. It keeps up to WINDOW records
// in flight, and all together send at most RATE records a second (0: no limit). A consumer reads
// partition 0 from the first record, without a group. KEY=VALUE are settings of librdkafka. The
// result is one line of JSON; latencies are from the call to the broker's answer.
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

struct load {
    const char *servers, *topic;
    long count, size, clients, window;
    double rate;
    char **settings;
    int settings_n;
};

struct producer {
    const struct load *load;
    rd_kafka_t *rk;
    rd_kafka_topic_t *topic;
    long sent, answered, failed;
    int64_t *latency_us; // one per record
    pthread_t thread;
};

static int64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void fail(const char *what, const char *why)
{
    fprintf(stderr, "kafka_load: %s: %s\n", what, why);
    exit(1);
}

static void set(rd_kafka_conf_t *conf, const char *key, const char *value)
{
    char why[256];
    if (rd_kafka_conf_set(conf, key, value, why, sizeof(why)) != RD_KAFKA_CONF_OK) {
        fail(key, why);
    }
}

static rd_kafka_t *client(const struct load *l, rd_kafka_type_t type, rd_kafka_conf_t *conf)
{
    set(conf, "bootstrap.servers", l->servers);
    for (int i = 0; i < l->settings_n; i++) {
        char key[128];
        const char *equals = strchr(l->settings[i], '=');
        if (!equals || (size_t)(equals - l->settings[i]) >= sizeof(key)) {
            fail(l->settings[i], "must be KEY=VALUE");
        }
        snprintf(key, sizeof(key), "%.*s", (int)(equals - l->settings[i]), l->settings[i]);
        set(conf, key, equals + 1);
    }
    char why[256];
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof(why));
    if (!rk) {
        fail(l->servers, why);
    }
    return rk;
}

// ---- producers ----

static void on_answer(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg)
{
    (void)rk;
    struct producer *p = arg;
    p->failed += m->err != RD_KAFKA_RESP_ERR_NO_ERROR;
    p->latency_us[p->answered++] = now_us() - (int64_t)(intptr_t)m->_private;
}

// Returns how many records this producer may have sent by this time.
static long due(const struct producer *p, int64_t begin_us)
{
    const struct load *l = p->load;
    long all = l->count / l->clients;
    if (l->rate <= 0) {
        return all;
    }
    double n = (double)(now_us() - begin_us) / 1e6 * l->rate / (double)l->clients + 1;
    return n < (double)all ? (long)n : all;
}

static void *produce(void *arg)
{
    enum { ANSWERS_EVERY = 256, FULL_MS = 100 };
    struct producer *p = arg;
    const struct load *l = p->load;
    char *value = malloc((size_t)l->size);
    for (long i = 0; i < l->size; i++) {
        value[i] = (char)(32 + i * 7 % 95);
    }
    int64_t begin_us = now_us();
    while (p->answered < l->count / l->clients) {
        bool full = p->sent - p->answered >= l->window || p->sent == l->count / l->clients;
        if (full || p->sent >= due(p, begin_us)) {
            rd_kafka_poll(p->rk, full ? FULL_MS : 1);
            continue;
        }
        if (rd_kafka_produce(p->topic, 0, RD_KAFKA_MSG_F_COPY, value, (size_t)l->size, NULL, 0,
                             (void *)(intptr_t)now_us()) == 0) {
            p->sent++;
        }
        if (p->sent % ANSWERS_EVERY == 0) {
            rd_kafka_poll(p->rk, 0);
        }
    }
    free(value);
    return NULL;
}

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

// The search for the leader must not count as the latency of the first records.
static void connect_to_leader(struct producer *p)
{
    enum { WAIT_MS = 60000 };
    int64_t first, end;
    p->topic = rd_kafka_topic_new(p->rk, p->load->topic, NULL);
    rd_kafka_resp_err_t e =
        rd_kafka_query_watermark_offsets(p->rk, p->load->topic, 0, &first, &end, WAIT_MS);
    if (e) {
        fail(p->load->topic, rd_kafka_err2str(e));
    }
}

static void run_producers(const struct load *l)
{
    struct producer *all = calloc((size_t)l->clients, sizeof(*all));
    long each = l->count / l->clients, failed = 0;
    int64_t *latency_us = calloc((size_t)(each * l->clients), sizeof(*latency_us));
    for (long i = 0; i < l->clients; i++) {
        all[i] = (struct producer){.load = l, .latency_us = latency_us + i * each};
        rd_kafka_conf_t *conf = rd_kafka_conf_new();
        rd_kafka_conf_set_dr_msg_cb(conf, on_answer);
        rd_kafka_conf_set_opaque(conf, &all[i]);
        all[i].rk = client(l, RD_KAFKA_PRODUCER, conf);
        connect_to_leader(&all[i]);
    }
    int64_t begin_us = now_us();
    for (long i = 0; i < l->clients; i++) {
        if (pthread_create(&all[i].thread, NULL, produce, &all[i]) != 0) {
            fail("pthread_create", "no thread");
        }
    }
    for (long i = 0; i < l->clients; i++) {
        pthread_join(all[i].thread, NULL);
        failed += all[i].failed;
    }
    double seconds = (double)(now_us() - begin_us) / 1e6;
    size_t n = (size_t)(each * l->clients);
    qsort(latency_us, n, sizeof(*latency_us), compare);
    printf("{\"count\": %zu, \"failed\": %ld, \"per_second\": %.1f, \"p50_ms\": %.3f, "
           "\"p99_ms\": %.3f}\n",
           n, failed, (double)n / seconds, (double)latency_us[n / 2] / 1e3,
           (double)latency_us[n * 99 / 100] / 1e3);
}

// ---- a consumer ----

static void run_consumer(const struct load *l)
{
    enum { BATCH = 10000, PARTITION = 0, WAIT_MS = 1000 };
    static rd_kafka_message_t *batch[BATCH];
    rd_kafka_t *rk = client(l, RD_KAFKA_CONSUMER, rd_kafka_conf_new());
    rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, l->topic, NULL);
    int64_t begin_us = now_us();
    rd_kafka_consume_start(topic, PARTITION, RD_KAFKA_OFFSET_BEGINNING);
    long count = 0;
    while (count < l->count) {
        ssize_t n = rd_kafka_consume_batch(topic, PARTITION, WAIT_MS, batch, BATCH);
        for (ssize_t i = 0; i < n; i++) {
            count += batch[i]->err == RD_KAFKA_RESP_ERR_NO_ERROR;
            rd_kafka_message_destroy(batch[i]);
        }
    }
    printf("{\"count\": %ld, \"failed\": 0, \"per_second\": %.1f}\n", count,
           (double)count / ((double)(now_us() - begin_us) / 1e6));
}

int main(int argc, char **argv)
{
    struct load l = {.clients = 1};
    int fixed = argc > 2 && strcmp(argv[2], "produce") == 0 ? 9 : 5;
    if (argc < fixed || (fixed == 5 && strcmp(argv[2], "consume") != 0)) {
        fprintf(stderr,
                "usage: %s HOST:PORT produce TOPIC COUNT SIZE CLIENTS WINDOW RATE [KEY=VALUE ...]\n"
                "       %s HOST:PORT consume TOPIC COUNT [KEY=VALUE ...]\n",
                argv[0], argv[0]);
        return 2;
    }
    l.servers = argv[1];
    l.topic = argv[3];
    l.count = strtol(argv[4], NULL, 10);
    l.settings = argv + fixed;
    l.settings_n = argc - fixed;
    if (fixed == 5) {
        run_consumer(&l);
    } else {
        l.size = strtol(argv[5], NULL, 10);
        l.clients = strtol(argv[6], NULL, 10);
        l.window = strtol(argv[7], NULL, 10);
        l.rate = strtod(argv[8], NULL);
        run_producers(&l);
    }
    fflush(stdout);
    _Exit(0); // librdkafka takes seconds to end a hundred clients
}
