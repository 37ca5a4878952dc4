// SPDX-License-Identifier: Apache-2.0
//
// The load of bench/kafka_real.py with librdkafka. bench/kafka_clients.py describes the commands
// and the records. The process ends at `stop`, which is faster than closing a thousand producers.
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { SECOND_NS = 1000000000, PAUSE_NS = 500000, PATIENCE_S = 120, POLL_MS = 100 };
enum { VALUE_BYTES = 1000, CELL_NS = 50000, CELLS = 1200000, TEXT_MAX = 512 };

struct shape {
    char hosts[TEXT_MAX], topic[TEXT_MAX];
    int partitions, keys, producers, groups, rate, records;
};

struct stamp {
    int64_t number, due_ns;
};

struct latencies {
    pthread_mutex_t lock;
    _Atomic int64_t count, begin_ns;
    int cells[CELLS];
};

struct client {
    rd_kafka_t *handle;
    rd_kafka_topic_t *topic;
};

struct reader {
    const struct shape *shape;
    struct latencies *latencies; // NULL: they do not count
    struct client client;
    rd_kafka_queue_t *queue;
    _Atomic int64_t *of_key; // how many records of each key have arrived
    int64_t *newest;         // by partition and producer
    _Atomic int64_t count;
    atomic_bool ends;
    pthread_t thread;
};

struct load {
    struct shape shape;
    struct latencies latencies;
    struct client *producers;
    struct reader *readers;
    int readers_n;
    uint8_t value[VALUE_BYTES];
    int64_t sent;
    atomic_bool ends;
    pthread_t thread;
};

static void require(bool ok, const char *failure)
{
    if (!ok) {
        fprintf(stderr, "%s\n", failure);
        _Exit(1);
    }
}

static void *allocate(int n, size_t size)
{
    void *p = calloc((size_t)n, size);
    require(p, "there is no memory left");
    return p;
}

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * SECOND_NS + t.tv_nsec;
}

static void pause_ns(int64_t ns)
{
    nanosleep(&(struct timespec){ns / SECOND_NS, ns % SECOND_NS}, NULL);
}

static void await(const _Atomic int64_t *count, int64_t wanted)
{
    for (int64_t begin = 0; *count < wanted; pause_ns(4L * PAUSE_NS)) {
        begin = begin ? begin : now_ns();
        require((now_ns() - begin) / SECOND_NS < PATIENCE_S, "records do not arrive");
    }
}

// ---- latencies

static void add_latency(struct latencies *l, int64_t ns)
{
    pthread_mutex_lock(&l->lock);
    l->cells[ns / CELL_NS < CELLS ? ns / CELL_NS : CELLS - 1]++;
    l->count++;
    pthread_mutex_unlock(&l->lock);
}

static double quantile_ms(const struct latencies *l, int percent)
{
    int cell = 0;
    for (int64_t below = 0; below * 100 < l->count * percent; cell++) {
        below += l->cells[cell];
    }
    return cell * (CELL_NS / 1e6);
}

static void clear(struct latencies *l)
{
    l->begin_ns = now_ns();
    l->count = 0;
    memset(l->cells, 0, sizeof(l->cells));
}

static void take(struct latencies *l)
{
    await(&l->count, 1);
    pthread_mutex_lock(&l->lock);
    printf("%f %lld %f %f\n", (double)(now_ns() - l->begin_ns) / 1e9, (long long)l->count,
           quantile_ms(l, 50), quantile_ms(l, 99));
    clear(l);
    pthread_mutex_unlock(&l->lock);
}

// ---- clients

static void set(rd_kafka_conf_t *conf, const char *key, const char *value)
{
    char why[TEXT_MAX];
    require(rd_kafka_conf_set(conf, key, value, why, sizeof(why)) == RD_KAFKA_CONF_OK, why);
}

static struct client open_client(rd_kafka_type_t type, rd_kafka_conf_t *conf, const struct shape *s)
{
    char why[TEXT_MAX];
    set(conf, "bootstrap.servers", s->hosts);
    rd_kafka_t *handle = rd_kafka_new(type, conf, why, sizeof(why));
    require(handle, why);
    return (struct client){handle, rd_kafka_topic_new(handle, s->topic, NULL)};
}

// ---- consumers

static void check(struct reader *r, const rd_kafka_message_t *m)
{
    const struct shape *s = r->shape;
    struct stamp stamp;
    require(!m->err, rd_kafka_message_errstr(m));
    require(m->len == VALUE_BYTES, "a record has the wrong size");
    memcpy(&stamp, m->payload, sizeof(stamp));
    int64_t *newest = &r->newest[stamp.number % s->producers * s->partitions + m->partition];
    require(r->of_key[stamp.number % s->keys]++ == stamp.number / s->keys &&
                stamp.number >= *newest,
            "a record arrives twice or out of order");
    *newest = stamp.number;
    if (r->latencies) {
        add_latency(r->latencies, now_ns() - stamp.due_ns);
    }
    r->count++;
}

static void *consume(void *reader)
{
    for (struct reader *r = reader; !r->ends;) {
        rd_kafka_message_t *m = r->queue ? rd_kafka_consume_queue(r->queue, POLL_MS)
                                         : rd_kafka_consumer_poll(r->client.handle, POLL_MS);
        if (m) {
            check(r, m);
            rd_kafka_message_destroy(m);
        }
    }
    return NULL;
}

static void subscribe(struct reader *r, int group)
{
    char name[2 * TEXT_MAX];
    snprintf(name, sizeof(name), "%s-%d", r->shape->topic, group);
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "group.id", name);
    set(conf, "auto.offset.reset", "earliest");
    r->client = open_client(RD_KAFKA_CONSUMER, conf, r->shape);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, r->shape->topic, RD_KAFKA_PARTITION_UA);
    require(!rd_kafka_subscribe(r->client.handle, topics), "a consumer cannot subscribe");
    rd_kafka_topic_partition_list_destroy(topics);
}

// The request for metadata spares the wait for the library's next scan of its topics.
static void assign(struct reader *r)
{
    const struct rd_kafka_metadata *metadata;
    r->client = open_client(RD_KAFKA_CONSUMER, rd_kafka_conf_new(), r->shape);
    require(!rd_kafka_metadata(r->client.handle, 0, r->client.topic, &metadata, PATIENCE_S * 1000),
            "a consumer gets no metadata");
    rd_kafka_metadata_destroy(metadata);
    r->queue = rd_kafka_queue_new(r->client.handle);
    for (int p = 0; p < r->shape->partitions; p++) {
        require(!rd_kafka_consume_start_queue(r->client.topic, p, 0, r->queue),
                "a consumer cannot start");
    }
}

static void start_reader(struct reader *r, const struct shape *s, int group, struct latencies *l)
{
    *r = (struct reader){.shape = s,
                         .latencies = l,
                         .of_key = allocate(s->keys, sizeof(*r->of_key)),
                         .newest = allocate(s->partitions * s->producers, sizeof(*r->newest))};
    if (s->groups) {
        subscribe(r, group);
    } else {
        assign(r);
    }
    require(!pthread_create(&r->thread, NULL, consume, r), "a thread cannot start");
}

static void drain(const struct shape *s)
{
    struct reader r;
    int64_t begin = now_ns();
    start_reader(&r, s, 0, NULL);
    await(&r.count, s->records);
    printf("%f\n", (double)(now_ns() - begin) / 1e9);
    r.ends = true;
    pthread_join(r.thread, NULL);
    for (int p = 0; p < s->partitions; p++) {
        rd_kafka_consume_stop(r.client.topic, p);
    }
    rd_kafka_queue_destroy(r.queue);
    rd_kafka_topic_destroy(r.client.topic);
    rd_kafka_destroy(r.client.handle);
    free((void *)r.of_key);
    free(r.newest);
}

// ---- producers

static void on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *m, void *context)
{
    (void)handle;
    (void)context;
    require(!m->err, rd_kafka_message_errstr(m));
}

static void send_record(struct load *l, int64_t due_ns)
{
    struct stamp stamp = {l->sent++, due_ns};
    int32_t key = (int32_t)(stamp.number % l->shape.keys);
    for (int i = 0; i < l->readers_n; i++) {
        await(&l->readers[i].of_key[key], stamp.number / l->shape.keys);
    }
    memcpy(l->value, &stamp, sizeof(stamp));
    const struct client *c = &l->producers[stamp.number % l->shape.producers];
    while (rd_kafka_produce(c->topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, l->value,
                            VALUE_BYTES, &key, sizeof(key), NULL)) {
        rd_kafka_resp_err_t error = rd_kafka_last_error();
        require(error == RD_KAFKA_RESP_ERR__QUEUE_FULL, rd_kafka_err2str(error));
        rd_kafka_poll(c->handle, POLL_MS);
    }
    rd_kafka_poll(c->handle, 0);
}

static void *produce(void *load)
{
    struct load *l = load;
    for (int64_t begin_ns = 0, first = 0, rate = l->shape.rate; !l->ends;) {
        if (begin_ns != l->latencies.begin_ns) {
            begin_ns = l->latencies.begin_ns;
            first = l->sent;
        }
        int64_t now = now_ns(), due = rate ? begin_ns + (l->sent - first) * SECOND_NS / rate : now;
        if (due > now) {
            pause_ns(due - now > PAUSE_NS ? due - now : PAUSE_NS);
        } else {
            send_record(l, due);
        }
    }
    return NULL;
}

static void await_all(const struct load *l)
{
    for (int i = 0; i < l->shape.producers; i++) {
        require(!rd_kafka_flush(l->producers[i].handle, PATIENCE_S * 1000),
                "records are not acknowledged");
    }
    for (int i = 0; i < l->readers_n; i++) {
        await(&l->readers[i].count, l->sent);
    }
}

static void start(struct load *l)
{
    const struct shape *s = &l->shape;
    for (int i = 0; i < VALUE_BYTES; i++) {
        l->value[i] = (uint8_t)i;
    }
    l->producers = allocate(s->producers, sizeof(*l->producers));
    for (int i = 0; i < s->producers; i++) {
        rd_kafka_conf_t *conf = rd_kafka_conf_new();
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
        l->producers[i] = open_client(RD_KAFKA_PRODUCER, conf, s);
    }
    l->readers_n = s->groups ? s->groups : 1;
    l->readers = allocate(l->readers_n, sizeof(*l->readers));
    for (int i = 0; i < l->readers_n; i++) {
        start_reader(&l->readers[i], s, i, &l->latencies);
    }
    while (l->sent < s->records) {
        send_record(l, now_ns());
    }
    await_all(l);
    clear(&l->latencies);
    require(!pthread_create(&l->thread, NULL, produce, l), "a thread cannot start");
    puts("");
}

static void stop(struct load *l)
{
    l->ends = true;
    pthread_join(l->thread, NULL);
    await_all(l);
    printf("%lld\n", (long long)l->sent);
}

// ---- commands

static void read_word(char word[TEXT_MAX])
{
    require(scanf("%511s", word) == 1, "the input ends before the command stop");
}

static void read_shape(struct shape *s)
{
    read_word(s->hosts);
    read_word(s->topic);
    int *numbers[] = {&s->partitions, &s->keys, &s->producers, &s->groups, &s->rate, &s->records};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        char word[TEXT_MAX];
        read_word(word);
        *numbers[i] = (int)strtol(word, NULL, 10);
    }
}

int main(void)
{
    static struct load load;
    pthread_mutex_init(&load.latencies.lock, NULL);
    for (bool ends = false; !ends; fflush(stdout)) {
        char command[TEXT_MAX];
        read_word(command);
        if (!strcmp(command, "start")) {
            read_shape(&load.shape);
            start(&load);
        } else if (!strcmp(command, "take")) {
            take(&load.latencies);
        } else if (!strcmp(command, "drain")) {
            struct shape backlog;
            read_shape(&backlog);
            drain(&backlog);
        } else {
            require(!strcmp(command, "stop"), "there is no such command");
            stop(&load);
            ends = true;
        }
    }
    _Exit(0);
}
