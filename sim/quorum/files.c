// SPDX-License-Identifier: Apache-2.0
//
// The files are made anew at each start, so they have the addresses of that moment.
#include "sim/quorum/run.h"

static const char *const host_names[SIM_NODES_MAX] = {"h0", "h1", "h2", "h3", "h4", "h5", "h6"};

static void put_controllers(struct buf *text, const struct sim_node *self)
{
    const struct quorum_run *r = self->run;
    bool has_ids = r->layout == LAYOUT_VOTERS;
    const char *comma = "";
    buf_fmt(text, "controller.quorum.%s=", has_ids ? "voters" : "bootstrap.servers");
    for (uint32_t i = 0; i < r->controllers_n; i++) {
        const struct sim_node *n = &r->nodes[i];
        bool is_voter = kvoters_have(&r->w->quorum_truth->voters, n->id);
        if (i < r->first_n || is_voter || (has_ids && n == self) ||
            r->layout == LAYOUT_STANDALONE) {
            buf_fmt(text, "%s", comma);
            if (has_ids) {
                buf_fmt(text, "%d@", n->id);
            }
            buf_fmt(text, "%s:%u", host_names[i], n->port);
            comma = ",";
        }
    }
    buf_fmt(text, "\n");
}

static void read_settings(struct sim_node *n)
{
    const struct quorum_run *r = n->run;
    struct buf text = {0}, why = {0};
    buf_fmt(&text, "process.roles=%s\nnode.id=%d\nlog.dirs=/data\n",
            n->is_controller ? "controller" : "broker", n->id);
    buf_fmt(&text, "controller.listener.names=CONTROLLER\nlisteners=%s://%s:%u\n",
            n->is_controller ? "CONTROLLER" : "PLAINTEXT", host_names[n->host->index], n->port);
    buf_fmt(&text, "controller.quorum.fetch.timeout.ms=%d\n", (int)r->timeout_ms);
    buf_fmt(&text, "broker.suspicion.timeout.ms=%d\n", r->w->opt.seed % 4 ? (int)r->timeout_ms : 0);
    buf_fmt(&text, "controller.quorum.auto.join.enable=%s\n", r->auto_join ? "true" : "false");
    put_controllers(&text, n);
    ksettings_fini(&n->settings);
    ksettings_init(&n->settings);
    if (ksettings_parse(&n->settings, "server.properties", buf_slice(&text), &why) ||
        ksettings_finish(&n->settings, &why, &why)) {
        report_fail(&r->w->report, "the settings are refused: %.*s", SLICE_ARG(why));
    }
    buf_fini(&text);
    buf_fini(&why);
}

static struct kformat read_format(struct sim_node *n)
{
    const struct quorum_run *r = n->run;
    struct kformat f = {.is_used = n->is_used, .voters = n->first_voters};
    if (!n->is_formatted) {
        return f;
    }
    f.cluster_id = "MkU3OEVBNTcwNTJENDM2Qk";
    if (r->layout == LAYOUT_VOTERS) {
        return f;
    }
    f.only_joins = n->host->index >= r->first_n;
    for (; !f.only_joins && f.voters_n < r->first_n; f.voters_n++) {
        f.voters[f.voters_n] =
            (struct kcontroller){r->nodes[f.voters_n].id, host_names[f.voters_n], PORT_CONTROLLER};
    }
    return f;
}

void sim_node_read_files(struct sim_node *n)
{
    n->moved = 0;
    read_settings(n);
    n->loop.set = &n->settings;
    n->loop.format = read_format(n);
    quorum_truth_add(n->run->w->quorum_truth, n->host, &n->settings);
}
