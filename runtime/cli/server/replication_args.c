// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/replication_args.h"

#include "runtime/base/host_port_address.h"
#include "runtime/base/number.h"
#include "runtime/cli/server/nodes_args.h"

static int add_shards(struct settings *s, const char *text, struct err *e)
{
    const char *equals = strrchr(text, '=');
    int64_t count = 0;

    if (equals == NULL || equals == text || number_parse_int(bytes_str(equals + 1), &count) != 0 ||
        settings_set_shards(s, bytes_of(text, (size_t)(equals - text)), count, e) != 0) {
        return err_set(e, LEAT_EUSAGE, "--shards expects JOB=N, with N from 1 to %d, not \"%s\"",
                       SHARDS_MAX, text);
    }
    return 0;
}

static int apply_shards(const struct args *a, struct settings *s, struct err *e)
{
    const char *text;

    for (size_t i = 0; (text = args_nth(a, "--shards", i)) != NULL; i++) {
        TRY(add_shards(s, text, e));
    }
    return 0;
}

static int apply_replication(const struct args *a, struct replication_options *o, struct err *e)
{
    const char *timeout = args_get(a, "--session-timeout", NULL);

    if (args_has(a, "--replicate")) {
        o->enabled = true;
        o->n_jobs = 0;
    }
    o->standby = o->standby || args_has(a, "--standby");
    if (timeout != NULL &&
        settings_parse_session_timeout(bytes_str(timeout), &o->session_timeout_ms, e) != 0) {
        return err_set(e, LEAT_EUSAGE,
                       "--session-timeout expects a duration from 100ms to 1h, not \"%s\"",
                       timeout);
    }
    return 0;
}

static void apply_start_empty(const struct args *a, struct replication_options *o,
                              struct arena *arena)
{
    while (args_nth(a, "--start-empty", o->n_start_empty) != NULL) {
        o->n_start_empty++;
    }
    o->start_empty = arena_alloc(arena, (o->n_start_empty + 1) * sizeof *o->start_empty);
    for (size_t i = 0; i < o->n_start_empty; i++) {
        o->start_empty[i] = args_nth(a, "--start-empty", i);
    }
}

// Refuses options that would have no effect. The same settings in leat.lua are accepted, so that
// one file serves with and without --replicate.
static int check_unreplicated(const struct args *a, struct err *e)
{
    static const char *const names[] = {"--standby",        "--session-timeout", "--peer-listen",
                                        "--peer-advertise", "--secret",          "--start-empty",
                                        "--hold-level"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (args_has(a, names[i])) {
            return err_set(e, LEAT_EUSAGE, "%s is for replicated jobs: add --replicate", names[i]);
        }
    }
    return 0;
}

static int check_replicated(const struct serve_settings *s, bool development, struct err *e)
{
    if (development) {
        return err_set(e, LEAT_EUSAGE,
                       "`leat run` does not replicate jobs, because it would deploy every saved "
                       "edit to all processes: use `leat serve`, or turn replication off");
    }
    if (s->config.cluster == NULL) {
        return err_set(e, LEAT_EUSAGE,
                       "--replicate stores the state of jobs in an external Kafka cluster: name "
                       "one with --kafka");
    }
    if (s->cluster.at_least_once) {
        return err_set(e, LEAT_EUSAGE,
                       "replication needs transactions, which delivery = \"at-least-once\" turns "
                       "off: remove that setting from leat.lua, or turn replication off");
    }
    return 0;
}

static int configure_peer_port(const struct args *a, struct serve_settings *s, struct err *e)
{
    const struct settings_nodes *nodes = &s->file.nodes;
    const char *listen = args_get(a, "--peer-listen", nodes->listen);
    const char *advertise = args_get(a, "--peer-advertise", nodes->advertise);
    struct peer_config *c = &s->config.peer;
    char host[ADDRESS_HOST_SIZE];

    *c = (struct peer_config){.secret_file = args_get(a, "--secret", nodes->secret_file),
                              .tls = nodes->tls.cert != NULL ? &nodes->tls : NULL,
                              .port_given = listen != NULL,
                              .insecure = args_has(a, "--insecure")};
    if (listen != NULL) {
        if (address_parse(listen, host, &c->port, PEER_PORT_DEFAULT) != 0) {
            return err_set(e, LEAT_EUSAGE,
                           "--peer-listen and nodes.listen expect HOST:PORT, not \"%s\"", listen);
        }
        c->host = arena_strdup(&s->arena, host);
    }
    if (advertise != NULL) {
        if (address_parse(advertise, host, &c->advertised_port, 0) != 0) {
            return err_set(e, LEAT_EUSAGE,
                           "--peer-advertise and nodes.advertise expect HOST or HOST:PORT, not "
                           "\"%s\"",
                           advertise);
        }
        c->advertised_host = arena_strdup(&s->arena, host);
    }
    return 0;
}

// Replicates every job to every node of a cluster.
static int configure_node(const struct args *a, struct serve_settings *s, struct err *e)
{
    s->config.replication = (struct replication_options){.enabled = true, .standby = true};
    apply_start_empty(a, &s->config.replication, &s->arena);

    int rc = configure_peer_port(a, s, e);
    return rc == 0 ? nodes_args_find_self(s, e) : rc;
}

int replication_args_check_node(const struct args *a, struct serve_settings *s, struct err *e)
{
    int rc = configure_peer_port(a, s, e);

    return rc == 0 && s->config.peer.advertised_host != NULL ? nodes_args_find_self(s, e) : rc;
}

int replication_args_merge(const struct args *a, bool development, struct serve_settings *s,
                           struct err *e)
{
    TRY(apply_shards(a, &s->file, e));
    TRY(apply_replication(a, &s->file.replication, e));
    s->config.holds_level = s->file.nodes.holds_level || args_has(a, "--hold-level");
    s->config.script.shards = s->file.shards;
    s->config.script.n_shards = s->file.n_shards;
    if (s->config.nodes.n_peers > 0) {
        return configure_node(a, s, e);
    }
    s->config.replication = s->file.replication;
    if (!s->config.replication.enabled) {
        return check_unreplicated(a, e);
    }
    apply_start_empty(a, &s->config.replication, &s->arena);
    TRY(check_replicated(s, development, e));
    if (s->config.replication.session_timeout_ms != 0) {
        const char *ms =
            arena_printf(&s->arena, "%lld", (long long)s->config.replication.session_timeout_ms);

        kafka_access_add(&s->cluster.access, &s->arena,
                         (struct kafka_property){"session.timeout.ms", ms});
    }
    return configure_peer_port(a, s, e);
}
