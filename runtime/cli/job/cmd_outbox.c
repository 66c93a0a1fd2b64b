// SPDX-License-Identifier: Apache-2.0
//
// leat outbox: shows the output records that jobs have not published yet, by topic and with their
// age. Its verbs unblock those records, and act on sinks.
//
// `send` and `drop` resolve all records that wait for a deleted topic in one transaction. On an
// external Kafka cluster, `drop` requires the topic's name.
#include <stdio.h>
#include <unistd.h>

#include "runtime/cli/output.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/cli/dlq/dlq.h"
#include "runtime/cli/job/mirror_commands.h"
#include "runtime/cli/job/outbox_backfill.h"
#include "runtime/cli/job/outbox_state.h"
#include "runtime/cli/job/override_command.h"
#include "runtime/engine/delivery.h"

struct outbox {
    const struct args *args;
    struct arena arena;
    struct table_print *table; // the table to print; NULL with --json
    struct buf json;
    struct buf matching; // a line for each job that looks for published records
    int n;
    bool external; // some pending records are for an external cluster
    bool deleted;  // some pending records are for a deleted topic
};

// Adds an object of backlog_json, unless --topic excludes it.
static void add_row(struct outbox *o, const char *instance, const struct value *row)
{
    static const char *const numbers[] = {"partition", "rows", "bytes"};
    struct arena *a = &o->arena;
    const char *topic = json_get_text(row, "topic", "", a), *why = json_get_text(row, "why", "", a);

    if (strcmp(args_get(o->args, "--topic", topic), topic) != 0)
        return;
    o->n++;
    o->deleted = o->deleted || why[0] != 0;
    if (o->table == NULL) {
        buf_printf(&o->json, "%.*s\n", BYTES_FMT(json_rows_cell_text(*row, a)));
        return;
    }
    const char *since = arena_printf(a, "%s%s", json_get_text(row, "since", "", a),
                                     json_get_flag(row, "or_before", a) ? " or before" : "");
    table_print_cell(o->table, bytes_str(instance), false);
    table_print_cell(o->table, bytes_str(topic), false);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        table_print_number(o->table, json_get_int(row, numbers[i], 0, a));
    table_print_cell(o->table, bytes_str(since), false);
    table_print_cell(o->table, bytes_str(why), false);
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

static int read_shard(struct outbox *o, const struct shard_range *r, int shard, struct err *e)
{
    SCOPED(job_client_close) struct job_client c = {.shards = *r};
    const char *instance = shard_range_instance(r, shard, &o->arena);
    struct api_client *q = &c.response;
    int n_before = o->n;

    TRY(outbox_state_read(&c, shard, e));
    struct value_array rows = api_client_array(q, &q->root, "out");
    for (size_t i = 0; i < rows.n; i++)
        add_row(o, instance, &rows.items[i]);
    o->external |= o->n > n_before && json_get_flag(&q->root, "external", &q->arena);
    rows = api_client_array(q, &q->root, "sinks");
    for (size_t i = 0; i < rows.n && !args_has(o->args, "--topic"); i++)
        add_sink(o, instance, &rows.items[i]);
    if (json_get_flag(&q->root, "matching", &q->arena))
        wrap_append(&o->matching, stdout, 0, "%s %s.", instance,
                    api_client_text(q, &q->root, "matching"));
    rows = api_client_array(q, &q->root, "unsure");
    for (size_t i = 0; i < rows.n; i++)
        if (strcmp(api_client_text(q, &rows.items[i], "reason"),
                   job_reason_name(JOB_REASON_REPEATS_LEFT)) == 0)
            wrap_append(&o->matching, stdout, 0, "%s: %s.", instance,
                        api_client_text(q, &rows.items[i], "why"));
    return 0;
}

// Reads the jobs that the arguments name.
static int read_named_jobs(struct outbox *o, struct err *e)
{
    struct shard_range r;

    for (size_t k = 0; k < o->args->n_positional; k++) {
        TRY(shard_range_locate(o->args, o->args->positional[k], &r, e));
        for (int i = r.first; i < r.end; i++)
            TRY(read_shard(o, &r, i, e));
    }
    return 0;
}

// Reads the shards of a job that have a database. A plain subdirectory without one is no job.
static int read_listed_job(struct outbox *o, struct shard_range r, struct err *e)
{
    for (int i = 0; i < r.count; i++) {
        int rc = read_shard(o, &r, i, e);

        if (rc != LEAT_ENOTFOUND)
            TRY(rc);
        else if (r.count > 1 || r.remote != NULL)
            terminal_printf(stderr, "not listed: %s\n", e->text);
    }
    return 0;
}

static int read_all_jobs(struct outbox *o, struct err *e)
{
    const char *data_dir = endpoint_data(o->args);
    struct shard_range *jobs;
    size_t n;

    if (args_has(o->args, "--http")) {
        TRY(shard_range_list_remote(o->args, &o->arena, &jobs, &n, e));
        for (size_t i = 0; i < n; i++)
            TRY(read_listed_job(o, jobs[i], e));
        return 0;
    }
    if (access(arena_printf(&o->arena, PATH_JOBS "/", data_dir), R_OK) != 0)
        return err_set(e, LEAT_ENOTFOUND, "no job has run in %s (is --data correct?)", data_dir);
    for (const char **job = job_names(data_dir, &o->arena); *job != NULL; job++)
        TRY(read_listed_job(o, shard_range_all(data_dir, *job), e));
    return 0;
}

static void outbox_deinit(struct outbox *o)
{
    table_print_free(o->table);
    buf_deinit(&o->json);
    buf_deinit(&o->matching);
    arena_deinit(&o->arena);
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

static int list(const struct args *a, struct err *e)
{
    static const char *const columns[] = {"job",   "topic", "partition", "rows",
                                          "bytes", "since", "why"};
    SCOPED(outbox_deinit) struct outbox o = {.args = a};

    if (!args_has(a, "--json"))
        o.table = table_print_new(columns, ARRAY_LEN(columns));
    TRY(a->n_positional > 0 ? read_named_jobs(&o, e) : read_all_jobs(&o, e));
    print(&o);
    return 0;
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
    SCOPED(api_client_close) struct api_client q = {0};

    if (a->n_positional > 1)
        return err_set(e, LEAT_EUSAGE, "--in takes at most one job");
    TRY(api_client_open(&q, a, e));
    if (a->n_positional == 1)
        path = api_client_path(&q, "/v1/outbox?job=", bytes_str(a->positional[0]), "");
    TRY(api_client_request(&q, path, BYTES_NULL, e));
    if (!json_get_flag(&q.root, "in", &q.arena))
        return err_set(e, LEAT_EPROTO, "the server's response has no list of outboxes");
    print_in(&q);
    return 0;
}

static int act(const struct args *a, struct err *e)
{
    enum ruling_kind kind = RULING_SEND;

    (void)override_parse_output_kind(a->positional[0], &kind);
    return override_command_run(a, kind, RULING_FROM_HERE, e);
}

// --- the verbs ---

// A verb is also a valid name of a job, so the parser's `struct verb` does not fit.
struct outbox_verb {
    const char *name;
    int (*run)(const struct args *a, struct err *e);
    const char *takes;   // its options, besides those of outbox_options_of_all
    const char *ignores; // options that a release accepted without an effect; others are refused
    bool is_new;         // release 0.2.0 took it for a job's name
};

#define ACTING "--shard --dry-run --reason"
#define PRINTING "--format --no-pager"

static const char outbox_options_of_all[] = "--data --http --token-file --ca-file --json --color";
static const struct outbox_verb outbox_verbs[] = {
    {"the list", list, "--shard --topic " PRINTING, .ignores = "--dry-run --reason --yes"},
    {"--in", list_in, "--in " PRINTING, .ignores = "--dry-run --reason --yes"},
    {"send", act, ACTING " --topic", .ignores = "--yes " PRINTING},
    {"drop", act, ACTING " --topic --yes", .ignores = PRINTING},
    {"match", act, ACTING, .ignores = "--yes " PRINTING},
    {"accept", act, ACTING, .ignores = "--yes " PRINTING},
    {"pause", act, ACTING, .ignores = "--yes " PRINTING},
    {"resume", act, ACTING, .ignores = "--yes " PRINTING},
    {"backfill", outbox_backfill_run, ACTING " --table --wait --cancel --yes", PRINTING, true},
    {"repair", mirror_commands_repair, "--dry-run --reason --yes", "--shard " PRINTING, true},
};

// Tests whether the arguments are a plain list of existing jobs.
static bool are_jobs(const struct args *a)
{
    SCOPED(outbox_deinit) struct outbox o = {.args = a};

    return !args_has(a, "--reason") && !args_has(a, "--yes") && !args_has(a, "--dry-run") &&
           read_named_jobs(&o, &(struct err){0}) == 0;
}

static const struct outbox_verb *find_outbox_verb(const struct args *a)
{
    const struct outbox_verb *lists = &outbox_verbs[args_has(a, "--in")];

    for (size_t i = 2; i < ARRAY_LEN(outbox_verbs) && a->n_positional > 1; i++)
        if (strcmp(outbox_verbs[i].name, a->positional[0]) == 0)
            return outbox_verbs[i].is_new && are_jobs(a) ? lists : &outbox_verbs[i];
    return lists;
}

static int outbox_run(struct args *a)
{
    static const char *const once[] = {"--topic", NULL};
    struct err e = {0};

    if (dlq_given_twice(a, once) != NULL)
        return usage_error(
            a, "--topic is given twice; for send and drop, list several topics after the job");
    if (args_has(a, "--shard") && (a->n_positional == 0 || args_has(a, "--in")))
        return usage_error(a, "--shard needs a job, and cannot be combined with --in");
    const struct outbox_verb *v = find_outbox_verb(a);

    for (size_t i = 0; i < a->n_values; i++) {
        const char *name = a->values[i].option->name;

        if (!options_have(v->takes, name) && !options_have(v->ignores, name) &&
            !options_have(outbox_options_of_all, name))
            return usage_error(a, "%s does not take %s", v->name, name);
    }
    args_ignore(a, v->ignores);
    if (v->run != list_in)
        job_client_ignore_unused_login(a);
    return v->run(a, &e) == 0 ? EXIT_OK : command_failed(a, &e);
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
        "Without a name, pause and resume apply to all sinks of the job. pause, resume, drop and "
        "accept also work while no server runs. If a topic and a sink have the same name, drop "
        "means the sink, unless you give --topic. Actions are stored with their user and reason "
        "in the job's table _leat_rulings.\n"
        "backfill sends the current rows of the tables whose changes feed a sink, with new ids. "
        "It needs a running job, and asks first. --dry-run counts the rows before any filter, and "
        "--wait fails unless all were queued. drop also cancels a backfill.\n"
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
