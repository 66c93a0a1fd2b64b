// SPDX-License-Identifier: Apache-2.0
//
// leat nodes: shows and changes the nodes of a cluster over HTTP, and creates the pre-shared key
// with which nodes, or the processes of replicated jobs, authenticate each other.
#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/base/formats.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/route_verb.h"
#include "runtime/cli/server/nodes_recover.h"
#include "runtime/peer/peer_secret.h"
#include "runtime/record/json_put.h"
#include "runtime/server/node_state.h"

// --- status ---

static const char *size_text(struct arena *a, int64_t bytes)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    double size = (double)bytes / 1024;
    size_t unit = 0;

    if (bytes < 1024) {
        return bytes < 0 ? "" : arena_printf(a, "%lld B", (long long)bytes);
    }
    for (; size >= 1024 && unit + 1 < ARRAY_LEN(units); unit++) {
        size /= 1024;
    }
    return arena_printf(a, "%.1f %s", size, units[unit]);
}

// Appends a duration, if it is not 0, to the text of a cell.
static const char *with_duration(struct arena *a, const char *text, int64_t ms)
{
    char duration[32];

    if (ms <= 0) {
        return text;
    }
    duration_format(ms < 1000 ? ms : ms / 1000 * 1000, duration);
    return arena_printf(a, "%s%s%s", text, text[0] != 0 ? ", " : "", duration);
}

static const char *note_of(struct api_client *q, const struct value *node)
{
    const char *reason = api_client_text(q, node, "reason");
    const char *state = api_client_text(q, node, "state");
    int64_t percent = json_get_int(node, "copied_percent", -1, &q->arena);

    if (strcmp(api_client_text(q, node, "role"), "expected") == 0) {
        return "has not started yet";
    }
    if (reason[0] == 0 && strcmp(state, node_state_name(NODE_SERVING)) != 0) {
        return state;
    }
    return percent >= 0 && strcmp(reason, "catching-up") == 0
               ? arena_printf(&q->arena, "%s, %d %%", reason, (int)percent)
               : reason;
}

static void print_nodes(struct api_client *q)
{
    static const char *const columns[] = {"node", "address",   "role",    "in sync", "behind",
                                          "jobs", "disk free", "version", "note"};
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns));
    struct value_array nodes = api_client_array(q, &q->root, "nodes");
    struct arena *a = &q->arena;

    for (size_t i = 0; i < nodes.n; i++) {
        const struct value *n = &nodes.items[i];
        const char *cells[] = {api_client_text(q, n, "node"),
                               api_client_text(q, n, "address"),
                               api_client_text(q, n, "role"),
                               json_get_flag(n, "in_sync", a) ? "yes" : "no",
                               with_duration(a,
                                             size_text(a, json_get_int(n, "behind_bytes", -1, a)),
                                             json_get_int(n, "behind_ms", -1, a)),
                               with_duration(a, api_client_text(q, n, "jobs"),
                                             json_get_int(n, "jobs_behind_ms", -1, a)),
                               size_text(a, json_get_int(n, "disk_free_bytes", -1, a)),
                               api_client_text(q, n, "version"),
                               note_of(q, n)};

        for (size_t k = 0; k < ARRAY_LEN(cells); k++) {
            table_print_cell(t, bytes_str(cells[k]), k == 0);
        }
    }
    output_table(q->args, t);
}

static void print_summary(struct api_client *q, int64_t tolerated)
{
    const struct value *s = &q->root;
    int64_t voters = json_get_int(s, "voters", 0, &q->arena);
    int64_t level = json_get_int(s, "level", FEATURE_LEVEL, &q->arena);
    const char *risk = json_get_text(s, "job_at_risk", NULL, &q->arena);
    int64_t n_spare = json_get_int(s, "in_sync", 0, &q->arena) - (voters / 2 + 1);

    if (!json_get_flag(s, "leader", &q->arena)) {
        terminal_printf(stdout,
                        "no leader: writes have stopped. Start the missing nodes; if most are lost "
                        "for good, see `leat nodes recover`\nas node %s last knew them:\n",
                        api_client_text(q, s, "reported_by"));
    } else {
        terminal_printf(
            stdout, "leader %s since %.19sZ, epoch %s; %s of %lld in sync: %s\n",
            api_client_text(q, s, "leader"), api_client_text(q, s, "leader_since"),
            api_client_text(q, s, "epoch"), api_client_text(q, s, "in_sync"), (long long)voters,
            tolerated < 0                 ? "writes wait for more nodes to be in sync"
            : risk != NULL && n_spare > 0 ? "a failure could stop a job"
            : tolerated == 0              ? "another failure would stop writes"
            : tolerated == 1 ? "any one may fail"
                             : arena_printf(&q->arena, "any %d may fail", (int)tolerated));
    }
    if (risk != NULL) {
        terminal_printf(stdout, "%s\n", risk);
    }
    if (level < FEATURE_LEVEL) {
        terminal_printf(stdout, "feature level %d of %d: an upgrade can still be undone%s\n",
                        (int)level, FEATURE_LEVEL,
                        level < LEVEL_OF(EPOCH_WITNESS)
                            ? ", and some damage to files is not detected yet"
                            : "");
    }
    if (voters > 0 && voters % 2 == 0) {
        printf("%lld nodes survive no more failures than %lld: add%s one\n", (long long)voters,
               (long long)voters - 1, voters > 2 ? " or remove" : "");
    }
    if (json_get_flag(s, "recovered", &q->arena)) {
        terminal_printf(stdout, "recovered by force at %.19sZ: older records may be missing\n",
                        api_client_text(q, s, "recovered"));
    }
}

// Prints the errors among the service's problems. `leat status` has the warnings too.
static void print_errors(struct api_client *q)
{
    struct value_array problems = api_client_array(q, &q->root, "problems");

    for (size_t i = 0; i < problems.n; i++) {
        const struct value *p = &problems.items[i];
        const char *node = api_client_text(q, p, "node");

        if (json_get_flag(p, "outage", &q->arena) ||
            strcmp(api_client_text(q, p, "severity"), "error") == 0) {
            terminal_printf(stdout, "! %s%s%s%s\n", node[0] != 0 ? "node " : "", node,
                            node[0] != 0 ? ": " : "", api_client_text(q, p, "sentence"));
        }
    }
}

static int show_status(struct api_client *q, struct err *e)
{
    static const char *const columns[] = {
        "node",      "address", "role",           "in_sync",         "reason",  "behind_bytes",
        "behind_ms", "jobs",    "jobs_behind_ms", "disk_free_bytes", "version", NULL};

    q->timeout_ms = 5000;
    TRY(api_client_call(q, (struct api_call){.route = &route_nodes}, e));
    int64_t tolerated = json_get_int(&q->root, "tolerated_failures", -1, &q->arena);
    if (args_has(q->args, "--json") || output_format(q->args) != TABLE_ALIGNED) {
        json_rows_print(q->args, q->root, json_get(&q->root, "nodes", &q->arena), columns);
    } else {
        print_summary(q, tolerated);
        print_nodes(q);
        print_errors(q);
    }
    return tolerated > 0 ? EXIT_OK : EXIT_FAILED;
}

// --- changes ---

static int raise_level(struct api_client *q, struct err *e)
{
    int status = 0;

    q->status = &status;
    int rc = route_verb_run(q, e);
    q->status = NULL;
    if (status == 404 || status == 405) {
        return err_set(e, rc, "the server or its leader runs an older release: upgrade it first");
    }
    return rc;
}

// --- the secret ---

static const char *const secret_steps[] = {[PEER_SECRET_ADD] = "--add",
                                           [PEER_SECRET_PROMOTE] = "--promote",
                                           [PEER_SECRET_PRUNE] = "--prune"};

static int edit_secrets(const struct args *a, enum peer_secret_step step)
{
    const char *path = a->positional[1];
    struct tls_peer_key_list list;
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;
    struct err e = {0};

    if (peer_secret_edit(path, step, &e) != 0 || peer_secret_load(path, &list, &e) != 0) {
        return command_failed(a, &e);
    }
    struct peer_secret_names names = peer_secret_names(&list);
    if (!args_has(a, "--json")) {
        terminal_printf(stdout,
                        "%s has the secrets %s. Copy it to each machine, and wait until every "
                        "process has logged them.\n",
                        path, names.text);
        return EXIT_OK;
    }
    json_put_open(&json, NULL, '{');
    json_put_text(&json, "file", path);
    json_put_open(&json, "secrets", '[');
    for (char *rest = names.text; rest != NULL;) {
        json_put_text(&json, NULL, strsep(&rest, " "));
    }
    json_put_close(&json, ']');
    json_put_close(&json, '}');
    puts(buf_cstr(&json));
    return EXIT_OK;
}

static int create_secret(const struct args *a)
{
    const char *path = a->positional[1];
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;
    struct err e = {0};

    if (peer_secret_create(path, &e) != 0) {
        return command_failed(a, &e);
    }
    json_put_open(&json, NULL, '{');
    json_put_text(&json, "file", path);
    json_put_close(&json, '}');
    if (args_has(a, "--json")) {
        puts(buf_cstr(&json));
    } else {
        terminal_printf(stdout,
                        "Created %s. Copy it to each machine, and start every process with "
                        "--secret %s.\n",
                        path, path);
    }
    return EXIT_OK;
}

static int run_secret(const struct args *a)
{
    enum peer_secret_step chosen = PEER_SECRET_ADD;
    int n_steps = 0;

    for (enum peer_secret_step step = 0; step < ARRAY_LEN(secret_steps); step++) {
        if (args_has(a, secret_steps[step])) {
            chosen = step;
            n_steps++;
        }
    }
    if (n_steps > 1) {
        return usage_error(a, "give only one of --add, --promote and --prune: every process must "
                              "have the result of one step before the next");
    }
    return n_steps == 0 ? create_secret(a) : edit_secrets(a, chosen);
}

#define ONLINE "--http --token-file --ca-file --wait --data"

static const struct verb verbs[] = {
    {"status", ROUTE_VERB(.run = show_status), .options = ONLINE " --format"},
    {"add",
     ROUTE_VERB(.says = "Node {node} is added. Start it with an empty data directory, and with its "
                        "own address among its peers."),
     1, 1, "needs the address of the new node", .options = ONLINE, .route = &route_node_add},
    {"remove", ROUTE_VERB(.says = "Node {node} is removed. If it still runs, it stops by itself."),
     1, 1, "needs the number of a node", .options = ONLINE, .route = &route_node_remove},
    {"lead", ROUTE_VERB(.says = "Node {node} is the leader."), 1, 1, "needs the number of a node",
     .options = ONLINE, .route = &route_node_lead},
    {"raise", ROUTE_VERB(raise_level, .says = "The feature level is {level}."), .options = ONLINE,
     .route = &route_level_raise},
    {"recover", .options = "--confirm --data"},
    {"secret", NULL, 1, 1, "needs the name of the file to create",
     .options = "--add --promote --prune"},
    {0},
};

static int nodes_run(struct args *a)
{
    if (a->verb == NULL) {
        return unknown_verb(a, "status, add, remove, lead, raise, recover or secret");
    }
    if (a->verb->action != NULL) {
        return route_verb_command(a);
    }
    return strcmp(a->verb->name, "secret") == 0 ? run_secret(a) : nodes_recover_run(a);
}

const struct command command_nodes = {
    .name = "nodes",
    .arguments =
        "[status | add HOST[:PORT] | remove NODE | lead NODE | raise | recover | secret FILE]",
    .summary = "show and change the nodes of a cluster",
    .details =
        "Any node takes these commands, and passes them on to the leader. status shows who leads, "
        "who is in sync, and whether another node may fail. add allows a new node to join, remove "
        "takes one out for good, and lead hands leadership over. A leader that is removed hands "
        "over first. remove is refused if fewer than two nodes would remain, or if writes or a "
        "job's state might depend on the node.\n\n"
        "In the status, a node's role is leader, follower, joining (it copies, and does not vote "
        "yet), expected (it has not started) or leaving. `behind` estimates the bytes that it "
        "lacks, and for how long. `jobs` counts its jobs and shards, with the largest lag of its "
        "copies. `note` says why it does not serve, or is out of sync: unreachable, "
        "catching-up, disk-full or damaged. Without a leader, the "
        "status is what this node knew last.\n\n"
        "raise ends an upgrade, also of processes with --replicate: it allows the formats and "
        "editions of the new release, after which no process can go back.\n\n"
        "recover works on the data directory of a stopped node, after most nodes are lost for "
        "good. It makes that node the whole cluster, and can lose acknowledged records, so it asks "
        "for the cluster's id.\n\n"
        "secret writes a random key to FILE, with mode 0600, and never replaces a file. Nodes, and "
        "processes with --replicate, that are started with --secret FILE use the key to "
        "authenticate each other and to encrypt the peer port with TLS 1.3. Whoever has it can "
        "administer all of them. To rotate the key, run secret with --add, --promote and --prune "
        "in "
        "turn, and copy FILE to every machine after each.",
    .examples = "  leat nodes status\n"
                "  leat nodes add 10.0.0.4\n"
                "  leat nodes remove 3\n"
                "  leat nodes recover --data /var/lib/leat\n"
                "  leat nodes secret /etc/leat/secret",
    .exits = "0 ok, 1 the operation failed or, for status, another failure would stop writes or "
             "a job, 2 usage error, 3 cannot reach the server, 4 recover was not confirmed",
    .max_positional = 2,
    .options = {SERVER_OPTIONS,
                FORMAT_OPTIONS,
                {"--confirm", 0, "CLUSTER_ID",
                 "for recover: the cluster's id, instead of a prompt"},
                {"--add", 0, NULL, "for secret: add a new secret, which is accepted"},
                {"--promote", 0, NULL,
                 "for secret: put the last secret first, so that it is offered"},
                {"--prune", 0, NULL, "for secret: remove all secrets but the first"}},
    .verbs = verbs,
    .lenient = ONLINE " --format",
    .run = nodes_run,
};
