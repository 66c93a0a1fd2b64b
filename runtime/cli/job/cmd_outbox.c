// SPDX-License-Identifier: Apache-2.0
//
// leat outbox: shows the output records that jobs have not published yet, by topic and with their
// age. Reads the job databases directly, or through a server if they are on another machine.
#include <stdio.h>
#include <unistd.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/cli/dlq/dlq.h"
#include "runtime/cli/job/mirror_commands.h"
#include "runtime/cli/job/outbox_backfill.h"
#include "runtime/cli/job/outbox_sinks.h"
#include "runtime/cli/job/override_command.h"
#include "runtime/engine/delivery.h"

struct outbox {
    const struct args *args;
    struct arena arena;
    struct table_print *table; // the table to print; NULL with --json
    struct buf json;
    struct buf matching; // a line for each job that looks for published records
    int n;
    bool external; // the topics are on an external cluster
    bool deleted;  // some pending records are for a deleted topic
};

// Adds an object of backlog_json, unless --topic excludes it.
static void add_row(struct outbox *o, const struct shard_range *one, const struct value *row,
                    bool external)
{
    static const char *const numbers[] = {"partition", "rows", "bytes"};
    struct arena *a = &o->arena;
    const char *topic = json_get_text(row, "topic", "", a), *why = json_get_text(row, "why", "", a);

    if (strcmp(args_get(o->args, "--topic", topic), topic) != 0)
        return;
    o->n++;
    o->external = external;
    o->deleted = o->deleted || why[0] != 0;
    if (o->table == NULL) {
        buf_printf(&o->json, "%.*s\n", BYTES_FMT(json_rows_cell_text(*row, a)));
        return;
    }
    const char *since = arena_printf(a, "%s%s", json_get_text(row, "since", "", a),
                                     json_get_flag(row, "or_before", a) ? " or before" : "");
    table_print_cell(o->table, bytes_str(shard_range_instance(one, one->first, a)), false);
    table_print_cell(o->table, bytes_str(topic), false);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        table_print_number(o->table, json_get_int(row, numbers[i], 0, a));
    table_print_cell(o->table, bytes_str(since), false);
    table_print_cell(o->table, bytes_str(why), false);
}

static int ask_server(struct outbox *o, const struct shard_range *one, struct err *e)
{
    struct api_client q;
    int rc = shard_range_connect(one, &q, e);
    bool is_remote = one->remote != NULL; // else the owner may have 0.2.0, which lacks `stored`
    const char *route = is_remote ? "/v1/outbox?stored=true&job=" : "/v1/outbox?job=";
    const char *path = api_client_path(&q, route, bytes_str(one->job),
                                       arena_printf(&q.arena, "&shard=%d", one->first));

    if (rc == 0)
        rc = api_client_request(&q, path, BYTES_NULL, e);
    struct value_array rows = api_client_array(&q, &q.root, "out");
    for (size_t i = 0; i < rows.n; i++)
        add_row(o, one, &rows.items[i], !is_remote || json_get_flag(&q.root, "external", &q.arena));
    rows = api_client_array(&q, &q.root, "unsure");
    for (size_t i = 0; i < rows.n; i++)
        if (strcmp(json_get_text(&rows.items[i], "reason", "", &q.arena),
                   job_reason_name(JOB_REASON_REPEATS_LEFT)) == 0)
            wrap_append(&o->matching, stdout, 0, "%s: %s.",
                        shard_range_instance(one, one->first, &q.arena),
                        json_get_text(&rows.items[i], "why", "", &q.arena));
    api_client_close(&q);
    return rc;
}

// Adds a sink that has a backlog or does not run.
static void add_sink(struct outbox *o, const char *instance, const struct value *sink)
{
    struct arena *a = &o->arena;
    int64_t rows = json_get_int(sink, "queued", 0, a) + json_get_int(sink, "pending", 0, a);
    const char *why = json_get_text(sink, "why", "", a);

    if (rows == 0 && why[0] == 0)
        return;
    o->n++;
    if (o->table == NULL) {
        buf_printf(&o->json, "%.*s\n", BYTES_FMT(json_rows_cell_text(*sink, a)));
        return;
    }
    table_print_cell(o->table, bytes_str(instance), false);
    table_print_cell(
        o->table, bytes_str(arena_printf(a, SINK_PREFIX "%s", json_get_text(sink, "sink", "", a))),
        false);
    table_print_cell(o->table, BYTES_LIT(""), false);
    table_print_number(o->table, rows);
    table_print_number(o->table, json_get_int(sink, "bytes", 0, a));
    table_print_cell(o->table, bytes_str(json_get_text(sink, "since", "", a)), false);
    table_print_cell(o->table, bytes_str(why), false);
}

static int read_topics(struct outbox *o, const struct shard_range *r, int shard, struct err *e)
{
    const char *path;
    struct shard_range one = shard_range_only(r, shard);
    struct backlog *b = NULL;
    char matching[ERR_TEXT_MAX];

    if (shard_range_is_forwarded(&one))
        return ask_server(o, &one, e);
    struct read_guard guard = shard_range_guard(&one);
    int rc = shard_range_path(r, shard, JOB_RUNS, &o->arena, &path, e);

    if (rc == 0)
        rc = backlog_read(r->data_dir, path, &o->arena, &b, e);
    if (rc == 0 && backlog_matching(path, r->job, matching))
        wrap_append(&o->matching, stdout, 0, "%s %s.", shard_range_instance(r, shard, &o->arena),
                    matching);
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    for (; rc == 0 && b != NULL; b = b->next) {
        struct buf json = BUF_EMPTY;
        struct value row;

        backlog_json(b, r->job, r->count > 1 ? shard : -1, NULL, &json);
        rc = value_decode(FORMAT_JSON, arena_move(&o->arena, &json), &o->arena, &row, e);
        if (rc == 0)
            add_row(o, &one, &row, b->external);
    }
    return rc;
}

static int read_shard(struct outbox *o, const struct shard_range *r, int shard, struct err *e)
{
    struct value_array sinks = {0};
    int rc = read_topics(o, r, shard, e);

    if (rc == 0 && !args_has(o->args, "--topic"))
        rc = outbox_sinks_read(r, shard, &o->arena, &sinks, e);
    for (size_t i = 0; i < sinks.n; i++)
        add_sink(o, shard_range_instance(r, shard, &o->arena), &sinks.items[i]);
    return rc;
}

static int read_job(struct outbox *o, const char *job, struct err *e)
{
    struct shard_range r;
    int rc = shard_range_locate(o->args, job, &r, e);

    for (int i = r.first; i < r.end && rc == 0; i++)
        rc = read_shard(o, &r, i, e);
    return rc;
}

// Reads every job of the data directory, ignoring subdirectories without a job database.
static int read_all_jobs(struct outbox *o, const char *data_dir, struct err *e)
{
    int rc = 0;

    if (access(arena_printf(&o->arena, PATH_JOBS "/", data_dir), R_OK) != 0)
        return err_set(e, LEAT_ENOTFOUND, "no job has run in %s (is --data correct?)", data_dir);
    for (const char **job = job_names(data_dir, &o->arena); rc == 0 && *job != NULL; job++) {
        struct shard_range r = shard_range_all(data_dir, *job);

        for (int i = 0; i < r.count && rc == 0; i++) {
            rc = read_shard(o, &r, i, e);
            if (rc == LEAT_ENOTFOUND && r.count > 1)
                terminal_printf(stderr, "not listed: %s\n", e->text);
            if (rc == LEAT_ENOTFOUND)
                rc = 0;
        }
    }
    return rc;
}

static int read_remote_jobs(struct outbox *o, struct err *e)
{
    struct shard_range *jobs;
    size_t n;
    int rc = shard_range_list_remote(o->args, &o->arena, &jobs, &n, e);

    for (const struct shard_range *r = jobs; r < jobs + n; r++)
        for (int i = 0; i < r->count && rc == 0; i++) {
            rc = read_shard(o, r, i, e);
            if (rc == LEAT_ENOTFOUND) {
                terminal_printf(stderr, "not listed: %s\n", e->text);
                rc = 0;
            }
        }
    return rc;
}

static void print(struct outbox *o)
{
    bool aligned = output_format(o->args) == TABLE_ALIGNED;

    if (o->table == NULL) {
        terminal_write(stdout, buf_bytes(&o->json));
    } else if (o->n == 0 && aligned) {
        printf("no pending records\n");
    } else {
        output_table(o->args, o->table);
        o->table = NULL;
        if (o->external && aligned)
            puts("\n`leat status` shows why the cluster has not accepted them.");
        if (o->deleted && aligned)
            puts("\n"
                 "Rows for a deleted topic stay pending until you run\n"
                 "`leat outbox send JOB --reason TEXT` or `leat outbox drop JOB --reason TEXT`.");
    }
    if (aligned && !args_has(o->args, "--json"))
        terminal_write(stdout, buf_bytes(&o->matching));
}

static int list(struct args *a)
{
    static const char *const columns[] = {"job",   "topic", "partition", "rows",
                                          "bytes", "since", "why"};
    const char *data_dir = endpoint_data(a);
    struct outbox o = {.args = a};
    struct err e = {0};
    int rc = 0;

    if (!args_has(a, "--json"))
        o.table = table_print_new(columns, ARRAY_LEN(columns));
    for (size_t i = 0; i < a->n_positional && rc == 0; i++)
        rc = read_job(&o, a->positional[i], &e);
    if (a->n_positional == 0)
        rc = args_has(a, "--http") ? read_remote_jobs(&o, &e) : read_all_jobs(&o, data_dir, &e);
    if (rc == 0)
        print(&o);
    table_print_free(o.table);
    buf_deinit(&o.json);
    buf_deinit(&o.matching);
    arena_deinit(&o.arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

static void print_in(struct api_client *q)
{
    // The columns slot and wal_bytes are shown only if a job has a PostgreSQL replication slot.
    static const char *const columns[] = {"job",  "outbox", "rows", "oldest", "taken_at",
                                          "file", "table",  "why",  "slot",   "wal_bytes"};
    struct value_array rows = api_client_array(q, &q->root, "in");
    size_t n = ARRAY_LEN(columns) - 2;

    if (rows.n == 0 && output_format(q->args) == TABLE_ALIGNED) {
        puts("no job reads an application's outbox");
        return;
    }
    for (size_t i = 0; i < rows.n; i++)
        n = json_get_flag(&rows.items[i], "slot", &q->arena) ? ARRAY_LEN(columns) : n;
    struct table_print *t = table_print_new(columns, n);

    for (size_t i = 0; i < rows.n * n; i++) {
        struct value v = json_get(&rows.items[i / n], columns[i % n], &q->arena);

        if (v.type == VALUE_INT)
            table_print_number(t, v.i);
        else if (v.type == VALUE_TEXT)
            table_print_cell(t, v.s, false);
        else
            table_print_null(t);
    }
    output_table(q->args, t);
}

static int list_in(const struct args *a, struct err *e)
{
    const char *path = "/v1/outbox";
    struct api_client q;

    if (a->n_positional > 1 || args_has(a, "--topic"))
        return err_set(e, LEAT_EUSAGE, "--in takes at most one job, and no topic");
    int rc = api_client_open(&q, a, e);

    if (rc == 0 && a->n_positional == 1)
        path = api_client_path(&q, "/v1/outbox?job=", bytes_str(a->positional[0]), "");
    if (rc == 0)
        rc = api_client_request(&q, path, BYTES_NULL, e);
    if (rc == 0 && !json_get_flag(&q.root, "in", &q.arena))
        rc = err_set(e, LEAT_EPROTO, "the server's response has no list of outboxes");
    if (rc == 0)
        print_in(&q);
    api_client_close(&q);
    return rc;
}

// Tests for a verb that 0.2.0 took for a job's name. It still is one in a plain list of jobs.
static bool has_new_verb(const struct args *a, const char *verb)
{
    struct outbox o = {.args = a};
    int rc = 0;

    if (a->n_positional < 2 || strcmp(a->positional[0], verb) != 0)
        return false;
    if (args_has(a, "--reason") || args_has(a, "--yes") || args_has(a, "--dry-run"))
        return true;
    for (size_t i = 0; i < a->n_positional && rc == 0; i++)
        rc = read_job(&o, a->positional[i], &(struct err){0});
    buf_deinit(&o.json);
    buf_deinit(&o.matching);
    arena_deinit(&o.arena);
    return rc != 0;
}

static int outbox_run(struct args *a)
{
    static const char *const once[] = {"--topic", NULL};
    enum ruling_kind kind;
    bool is_action = a->n_positional > 1 && override_parse_output_kind(a->positional[0], &kind);
    struct err e = {0};

    if (dlq_given_twice(a, once) != NULL)
        return usage_error(
            a, "--topic is given twice; for send and drop, list several topics after the job");
    if (args_has(a, "--shard") && (a->n_positional == 0 || args_has(a, "--in")))
        return usage_error(a, "--shard needs a job, and cannot be combined with --in");
    if (has_new_verb(a, "backfill"))
        return outbox_backfill_run(a, &e) == 0 ? EXIT_OK : command_failed(a, &e);
    if (args_has(a, "--table") || args_has(a, "--cancel") || args_has(a, "--wait"))
        return usage_error(a, "--table, --cancel and --wait are for `leat outbox backfill`");
    if (has_new_verb(a, "repair"))
        return mirror_commands_repair(a, &e) == 0 ? EXIT_OK : command_failed(a, &e);
    if (!is_action && !args_has(a, "--in"))
        return list(a);
    int rc =
        args_has(a, "--in") ? list_in(a, &e) : override_command_run(a, kind, RULING_FROM_HERE, &e);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_outbox = {
    .name = "outbox",
    .arguments = "[JOB...] | send|drop JOB [TOPIC...] | match|accept JOB | "
                 "pause|resume|drop|accept JOB [SINK...] | backfill|repair JOB SINK",
    .summary = "show the records that jobs have not published or delivered yet",
    .details =
        "Records are published right after the commit that produced them, so the list is usually "
        "empty. If a topic does not accept them, they wait in order, and the list shows since "
        "when; `leat status` shows why. If the topic was deleted, later records wait too, even "
        "after it has been recreated, until you choose an action:\n"
        "  send   publishes all pending records to the topic that now has the name, and creates it "
        "if needed\n"
        "  drop   discards the pending records; later ones are published\n"
        "A job stops when its database does not match what it has published, for example after a "
        "restore:\n"
        "  match  reads back the outputs that the database lacks, and does not publish them again\n"
        "  accept continues from the database's state; records may be published again\n"
        "The queue of a sink is listed as sink:NAME, with its last error. Its actions are:\n"
        "  pause  sends nothing more, while the job continues to fill the queue\n"
        "  resume ends a pause, also one after the status 410 or after a restore\n"
        "  drop   discards the queued and parked deliveries; later ones are sent\n"
        "  accept lets a PostgreSQL sink take over tables that do not match the job\n"
        "  repair compares its mirrors with their tables, and resyncs those that differ\n"
        "Without a name, pause and resume apply to all sinks of the job.\n"
        "backfill sends the current rows of the tables whose changes feed a sink, with new ids.\n"
        "A job with shards cannot match. The list and the other actions cover all its shards.",
    .examples = "  leat outbox\n"
                "  leat outbox shop --data /var/lib/leat --json\n"
                "  leat outbox send shop --reason \"mails was deleted by mistake\"\n"
                "  leat outbox drop shop mails --reason \"nobody reads them\"\n"
                "  leat outbox backfill shop crm --table customers --wait\n"
                "  leat outbox pause shop crm --reason \"the receiver is being upgraded\"",
    .max_positional = -1,
    .options = {DATA_OPTION,
                HTTP_OPTION,
                LOGIN_OPTIONS,
                SHARD_OPTION,
                {"--topic", 't', "TOPIC", "only the records for this topic"},
                {"--in", 0, NULL, "list the application outboxes that running jobs read"},
                {"--dry-run", 0, NULL, "send, drop, backfill, repair: only count the records"},
                {"--table", 0, "NAME", "backfill: only this table, view or aggregate"},
                {"--wait", 0, NULL, "backfill: show the progress until all rows are queued"},
                {"--cancel", 0, NULL, "backfill: queue no further rows"},
                {"--reason", 'r', "TEXT", "the reason for the action, which is stored"},
                YES_OPTION,
                FORMAT_OPTIONS},
    .run = outbox_run,
};
