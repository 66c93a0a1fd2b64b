// SPDX-License-Identifier: Apache-2.0
//
// Parses the settings of leat.lua that distribute jobs: replication, shards and nodes.
#include "runtime/base/datetime.h"
#include "scripts/config/settings_reader.h"

static int read_replicate(struct loading *x, void *into, const struct value *v)
{
    static const char expected[] = "must be true, false or a list of job names";
    struct replication_options *o = into;

    o->enabled = v->type == VALUE_ARRAY || (v->type == VALUE_BOOL && v->b);
    o->n_jobs = 0;
    if (v->type != VALUE_ARRAY) {
        return v->type == VALUE_BOOL ? 0 : err_set(x->e, LEAT_ELOAD, "%s", expected);
    }
    o->jobs = arena_zalloc(&x->out->arena, (v->array->n + 1) * sizeof *o->jobs);
    for (size_t i = 0; i < v->array->n; i++) {
        if (v->array->items[i].type != VALUE_TEXT) {
            return err_set(x->e, LEAT_ELOAD, "%s", expected);
        }
        o->jobs[o->n_jobs++] = (const char *)arena_copy(&x->out->arena, v->array->items[i].s).p;
    }
    return 0;
}

int settings_parse_session_timeout(struct bytes text, int64_t *ms, struct err *e)
{
    if (duration_parse(text, ms) != 0 || *ms < 100 || *ms > 3600000) {
        return err_set(e, LEAT_ELOAD, "must be a duration from \"100ms\" to \"1h\"");
    }
    return 0;
}

static int read_session_timeout(struct loading *x, void *into, const struct value *v)
{
    return settings_parse_session_timeout(v->type == VALUE_TEXT ? v->s : BYTES_LIT(""), into, x->e);
}

int settings_set_shards(struct settings *s, struct bytes job, int64_t count, struct err *e)
{
    struct shard_setting *grown = arena_alloc(&s->arena, (s->n_shards + 1) * sizeof *grown);
    size_t n = 0;

    if (count < 1 || count > SHARDS_MAX) {
        return err_set(e, LEAT_ELOAD, "%.*s: must be an integer from 1 to %d", (int)job.n,
                       (const char *)job.p, SHARDS_MAX);
    }
    for (size_t i = 0; i < s->n_shards; i++) {
        if (!bytes_eq_str(job, s->shards[i].job)) {
            grown[n++] = s->shards[i];
        }
    }
    grown[n++] = (struct shard_setting){(const char *)arena_copy(&s->arena, job).p, (int)count};
    s->shards = grown;
    s->n_shards = n;
    return 0;
}

static int read_shards(struct loading *x, void *into, const struct value *v)
{
    int rc = 0;

    (void)into;
    if (v->type != VALUE_OBJECT) {
        return err_set(x->e, LEAT_ELOAD, "must be a table by job name: { weather = 6 }");
    }
    for (size_t i = 0; i < v->object->n && rc == 0; i++) {
        const struct value *count = &v->object->values[i];

        rc = settings_set_shards(x->out, v->object->names[i],
                                 count->type == VALUE_INT ? count->i : 0, x->e);
    }
    return rc;
}

static int read_nodes(struct loading *x, void *into, const struct value *v)
{
    (void)into;
    return settings_read_table(x, v, "nodes.", x->out);
}

static int read_peers(struct loading *x, void *into, const struct value *v)
{
    static const char expected[] = "must be a list of addresses, each \"host\" or \"host:port\"";
    struct settings_nodes *nodes = into;

    nodes->n_peers = 0;
    if (v->type != VALUE_ARRAY) {
        bool is_empty = v->type == VALUE_OBJECT && v->object->n == 0;

        return is_empty ? 0 : err_set(x->e, LEAT_ELOAD, "%s", expected);
    }
    nodes->peers = arena_zalloc(&x->out->arena, (v->array->n + 1) * sizeof *nodes->peers);
    for (size_t i = 0; i < v->array->n; i++) {
        const struct value *peer = &v->array->items[i];

        if (peer->type != VALUE_TEXT) {
            return err_set(x->e, LEAT_ELOAD, "%s", expected);
        }
        nodes->peers[nodes->n_peers++] = (const char *)arena_copy(&x->out->arena, peer->s).p;
    }
    return 0;
}

int settings_parse_node_timeout(struct bytes text, int64_t *ms, struct err *e)
{
    if (duration_parse(text, ms) != 0 || *ms < 50 || *ms > 3600000) {
        return err_set(e, LEAT_ELOAD, "must be a duration from \"50ms\" to \"1h\"");
    }
    return 0;
}

static int read_node_timeout(struct loading *x, void *into, const struct value *v)
{
    return settings_parse_node_timeout(v->type == VALUE_TEXT ? v->s : BYTES_LIT(""), into, x->e);
}

static int read_nodes_tls(struct loading *x, void *into, const struct value *v)
{
    const struct tls_files *files = into;
    int rc = settings_read_table(x, v, "nodes.tls.", into);

    if (rc == 0 && (files->cert == NULL || files->key == NULL || files->clients == NULL)) {
        return err_set(x->e, LEAT_ELOAD, "needs cert, key and ca");
    }
    return rc;
}

bool replication_options_include(const struct replication_options *o, const char *job)
{
    for (size_t i = 0; i < o->n_jobs; i++) {
        if (strcmp(o->jobs[i], job) == 0) {
            return true;
        }
    }
    return o->enabled && o->n_jobs == 0;
}

#define IN(field) offsetof(struct settings, field)

static const struct server_setting rows[] = {
    {read_replicate, IN(replication),
     .term = {"kafka.replicate", "boolean|string[]",
              .about = "Replicates the state of all jobs, or of the listed ones, through the "
                       "cluster, so that another process continues a job when its owner fails. "
                       "`--replicate` replicates all jobs.",
              .example = "kafka = { replicate = true }"}},
    {settings_read_bool, IN(replication.standby),
     .term = {"kafka.standby", "boolean",
              .about = "Keeps a current copy of each replicated job that runs elsewhere, for a "
                       "fast takeover, as `--standby` does.",
              .example = "kafka = { replicate = true, standby = true }"}},
    {read_session_timeout, IN(replication.session_timeout_ms),
     .term = {"kafka.session_timeout", "string",
              .about = "How long the owner of a replicated job may be silent before another "
                       "process takes over. The default is 10 s. `--session-timeout` overrides it.",
              .example = "kafka = { replicate = true, session_timeout = \"6s\" }"}},
    {read_shards,
     .term = {"shards", "table",
              .about = "The number of shards of each job that is split, by job name. It cannot "
                       "change after the job's first start. `--shards` overrides single entries.",
              .example = "shards = { weather = 6 }"}},
    {read_nodes,
     .term = {"nodes", "table",
              .about = "The nodes of a cluster, and the peer port, on which those nodes or the "
                       "processes of replicated jobs reach each other.",
              .example = "nodes = { secret = \"peer.secret\" }"}},
    {read_peers, IN(nodes),
     .term = {"nodes.peers", "string[]",
              .about = "The addresses of a cluster's nodes, at least three and including this "
                       "one. The default port is 9094. `--peer` replaces the list. "
                       "A node finds its own entry by the addresses of its machine. The "
                       "first start waits until all peers answer; meanwhile `leat nodes "
                       "status` names the missing ones and exits with 3, and systemd "
                       "counts the service as starting. Later starts need no other node.",
              .example = "nodes = { peers = { \"10.0.0.1\", \"10.0.0.2\", \"10.0.0.3\" } }"}},
    {settings_read_text, IN(nodes.rack),
     .term = {"nodes.rack", "string",
              .about = "The rack of this node. A consumer with the same `client.rack` reads from "
                       "it. `--rack` overrides it.",
              .example = "nodes = { rack = \"eu-west-1a\" }"}},
    {read_node_timeout, IN(nodes.timeout_ms),
     .term = {"nodes.timeout", "string",
              .about = "The election timeout: how long the leader may be silent before another "
                       "node takes over. Use the same on all nodes. The default is 500 ms. "
                       "`--node-timeout` overrides it.",
              .example = "nodes = { timeout = \"2s\" }"}},
    {read_node_timeout, IN(nodes.lag_timeout_ms),
     .term = {"nodes.lag_timeout", "string",
              .about = "How long acknowledgements wait for a follower that makes no progress, "
                       "before it leaves the in-sync set. The default is 200 ms. `--lag-timeout` "
                       "overrides it.",
              .example = "nodes = { lag_timeout = \"1s\" }"}},
    {settings_read_bool, IN(nodes.holds_level),
     .term = {"nodes.hold_level", "boolean",
              .about = "Keeps the feature level after an upgrade until `leat nodes raise`, as "
                       "`--hold-level` does. Set it on every node.",
              .example = "nodes = { hold_level = true }"}},
    {settings_read_text, IN(nodes.listen),
     .term = {"nodes.listen", "string",
              .about = "The address of the peer port. `--peer-listen` overrides it. "
                       "The default port is 9094, or with `--replicate` any free port if "
                       "that is taken. If several nodes share a machine, it selects the "
                       "node's entry of `peers`.",
              .example = "nodes = { listen = \"127.0.0.1:9094\" }"}},
    {settings_read_text, IN(nodes.advertise),
     .term = {"nodes.advertise", "string",
              .about = "The host, or host and port, at which the other processes reach the peer "
                       "port. `--peer-advertise` overrides it. "
                       "With `--replicate`, the default is the address on the route to the "
                       "first Kafka broker. In a container, it names the node's entry of "
                       "`peers`.",
              .example = "nodes = { advertise = \"leat-1.example\" }"}},
    {settings_read_path, IN(nodes.secret_file),
     .term = {"nodes.secret", "string",
              .about = "The file with the secret that all processes share, which authenticates "
                       "and encrypts the peer port. `--secret` overrides it.",
              .example = "nodes = { secret = \"peer.secret\" }"}},
    {read_nodes_tls, IN(nodes.tls),
     .term = {"nodes.tls", "table",
              .about = "Certificates for the peer port, instead of a shared secret.",
              .example =
                  "nodes = { tls = { cert = \"a.pem\", key = \"a.key\", ca = \"ca.pem\" } }"}},
    {settings_read_path, offsetof(struct tls_files, cert),
     .term = {"nodes.tls.cert", "string", .about = "The PEM file with this process's certificate.",
              .example =
                  "nodes = { tls = { cert = \"a.pem\", key = \"a.key\", ca = \"ca.pem\" } }"}},
    {settings_read_path, offsetof(struct tls_files, key),
     .term = {"nodes.tls.key", "string", .about = "The PEM file with its unencrypted private key.",
              .example =
                  "nodes = { tls = { cert = \"a.pem\", key = \"a.key\", ca = \"ca.pem\" } }"}},
    {settings_read_path, offsetof(struct tls_files, clients),
     .term = {"nodes.tls.ca", "string",
              .about = "The authority that has signed all processes' certificates.",
              .example =
                  "nodes = { tls = { cert = \"a.pem\", key = \"a.key\", ca = \"ca.pem\" } }"}},
    {settings_read_path, offsetof(struct tls_files, revoked),
     .term = {"nodes.tls.revoked", "string",
              .about = "The PEM file with the revocation lists of the authorities in `ca`. "
                       "A peer whose certificate or intermediate authority is listed is "
                       "refused, and its open connections end with their next message. The "
                       "peer port's files are reloaded like those of other listeners.",
              .example = "nodes = { tls = { cert = \"a.pem\", key = \"a.key\", ca = \"ca.pem\", "
                         "revoked = \"revoked.pem\" } }"}},
};

const struct server_setting *replication_setting(size_t index)
{
    return index < ARRAY_LEN(rows) ? &rows[index] : NULL;
}
