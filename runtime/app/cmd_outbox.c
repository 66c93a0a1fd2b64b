// SPDX-License-Identifier: Apache-2.0
//
// leat outbox: what jobs have made and could not publish yet, since when, and for which topic. Read
// from the files, beside the server that has them open, or without one.
#include <dirent.h>
#include <stdio.h>

#include "projections/jobfile.h"
#include "runtime/app/commands.h"
#include "runtime/app/job_path.h"
#include "runtime/app/rule.h"
#include "runtime/app/terminal.h"
#include "runtime/base/datetime.h"
#include "runtime/broker/datadir.h"
#include "runtime/broker/metadata_peek.h"
#include "runtime/record/value.h"

struct outbox {
    const char *meta; // path of the broker's meta.db; NULL with an external cluster
    const char *job;  // name of the job that is being read
    struct arena arena;
    struct table_print *table; // the table to print; NULL with --json
    struct buf json;
    int n;
    bool deleted; // some rows wait for a topic that has been deleted
};

static void outbox_init(struct outbox *o, const char *data_dir)
{
    arena_init(&o->arena);
    if (datadir_check(fs_posix(), data_dir, NULL) != DATADIR_EXTERNAL)
        o->meta = arena_printf(&o->arena, "%s/meta.db", data_dir);
}

// Why the topic does not take them, as far as it can be told from outside.
static const char *reason(const struct outbox *o, const struct jobfile_waiting *w)
{
    struct uuid id;
    int rc = o->meta != NULL ? metadata_peek_topic(o->meta, w->topic, &id, NULL) : LEAT_ENOTFOUND;

    if (rc == 0)
        return "the topic has been deleted";
    if (rc == 1 && !uuid_eq(id, w->topic_id))
        return "the topic has been deleted and made anew; these are for the one before";
    return "";
}

static void since_text(const struct jobfile_waiting *w, char out[DATETIME_TEXT_SIZE])
{
    out[0] = 0;
    if (w->since >= DATETIME_MIN && w->since <= DATETIME_MAX)
        datetime_format(w->since, out);
}

static void number_cell(struct table_print *t, int64_t v)
{
    char text[32];

    snprintf(text, sizeof text, "%lld", (long long)v);
    table_print_cell(t, bytes_str(text), true);
}

static void add_row(struct outbox *o, const struct jobfile_waiting *w, const char *why)
{
    char since[DATETIME_TEXT_SIZE];

    since_text(w, since);
    table_print_cell(o->table, bytes_str(o->job), false);
    table_print_cell(o->table, bytes_str(w->topic), false);
    number_cell(o->table, w->partition);
    number_cell(o->table, w->rows);
    number_cell(o->table, w->bytes);
    table_print_cell(
        o->table,
        bytes_str(arena_printf(&o->arena, "%s%s", since, w->since_more ? " or before" : "")),
        false);
    table_print_cell(o->table, bytes_str(why), false);
}

static void add_json(struct outbox *o, const struct jobfile_waiting *w, const char *why)
{
    char since[DATETIME_TEXT_SIZE], id[UUID_TEXT_SIZE];

    since_text(w, since);
    uuid_text(w->topic_id, id);
    buf_append_str(&o->json, "{\"job\":");
    json_write_text(bytes_str(o->job), &o->json);
    buf_append_str(&o->json, ",\"topic\":");
    json_write_text(bytes_str(w->topic), &o->json);
    buf_printf(&o->json,
               ",\"topic_id\":\"%s\",\"partition\":%d,\"rows\":%lld,\"bytes\":%lld,"
               "\"since\":\"%s\",\"or_before\":%s,\"why\":",
               id, w->partition, (long long)w->rows, (long long)w->bytes, since,
               w->since_more ? "true" : "false");
    json_write_text(bytes_str(why), &o->json);
    buf_append_str(&o->json, "}\n");
}

static int each(void *arg, const struct jobfile_waiting *w)
{
    struct outbox *o = arg;
    const char *why = reason(o, w);

    o->n++;
    o->deleted = o->deleted || why[0] != 0;
    if (o->table != NULL)
        add_row(o, w, why);
    else
        add_json(o, w, why);
    return 0;
}

static int read_job(struct outbox *o, const char *data_dir, const char *job, struct err *e)
{
    const char *path;
    int rc = job_path(data_dir, job, JOB_RUNS, &o->arena, &path, e);

    o->job = job;
    return rc == 0 ? jobfile_outbox(path, each, o, e) : rc;
}

// A folder without a file of a job is none.
static int read_all_jobs(struct outbox *o, const char *data_dir, struct err *e)
{
    const char *dir = arena_printf(&o->arena, "%s/jobs", data_dir);
    DIR *d = opendir(dir);
    struct dirent *entry;
    int rc = 0;

    if (d == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no job has run in %s (is --data right?)", data_dir);
    while (rc == 0 && (entry = readdir(d)) != NULL) {
        if (entry->d_name[0] == '.')
            continue;
        rc = read_job(o, data_dir, arena_strdup(&o->arena, entry->d_name), e);
        if (rc == LEAT_ENOTFOUND)
            rc = 0;
    }
    closedir(d);
    return rc;
}

static void print(struct outbox *o)
{
    if (o->table == NULL) {
        terminal_write(stdout, buf_bytes(&o->json));
    } else if (o->n == 0) {
        printf("nothing waits\n");
    } else {
        table_print_end(o->table, stdout);
        o->table = NULL;
        if (o->meta == NULL)
            puts("\n`leat status` says why the cluster has not taken them.");
        if (o->deleted)
            puts("\nRows for a topic that has been deleted wait until somebody decides:\n"
                 "`leat outbox send JOB --reason TEXT`, or `leat outbox drop JOB --reason TEXT`.");
    }
}

static int list(struct args *a)
{
    static const char *const columns[] = {"job",   "topic", "partition", "rows",
                                          "bytes", "since", "why"};
    const char *data_dir = args_get(a, "--data", "data");
    struct outbox o = {0};
    struct err e = {0};
    int rc = 0;

    outbox_init(&o, data_dir);
    if (!args_has(a, "--json"))
        o.table = table_print_new(columns, ARRAY_LEN(columns));
    for (size_t i = 0; i < a->n_positional && rc == 0; i++)
        rc = read_job(&o, data_dir, a->positional[i], &e);
    if (a->n_positional == 0)
        rc = read_all_jobs(&o, data_dir, &e);
    if (rc == 0)
        print(&o);
    table_print_free(o.table);
    buf_deinit(&o.json);
    arena_deinit(&o.arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

// --- send, drop, accept ---

struct gone {
    struct outbox *outbox;
    struct rule *rule;
    const char *topic; // the topic to look for; NULL: all topics
};

static int take_gone(void *arg, const struct jobfile_waiting *w)
{
    struct gone *g = arg;
    // Only the job can tell what has become of a topic on an external cluster.
    bool stuck = g->outbox->meta == NULL || reason(g->outbox, w)[0] != 0;

    if (stuck && (g->topic == NULL || strcmp(g->topic, w->topic) == 0))
        (void)rule_add(g->rule, &g->outbox->arena, w->topic);
    return 0;
}

// Without names: all topics that are gone while records wait for them.
static int decide(struct args *a, enum ruling_kind kind, struct err *e)
{
    const char *data_dir = args_get(a, "--data", "data"), *path;
    struct outbox o = {0};
    struct rule r = {.args = a, .job = a->positional[1], .kind = kind, .from = RULING_FROM_HERE};
    struct gone g = {.outbox = &o, .rule = &r};
    int rc;

    outbox_init(&o, data_dir);
    rc = job_path(data_dir, r.job, JOB_RUNS, &o.arena, &path, e);
    if (rc == 0 && o.meta == NULL && kind == RULING_DROP && a->n_positional == 2)
        rc = err_set(e, LEAT_EUSAGE,
                     "on an external cluster, drop wants the topic: leat outbox drop %s TOPIC",
                     r.job);
    for (size_t i = 2; rc == 0 && (i < a->n_positional || i == 2); i++) {
        size_t n = r.n;
        g.topic = i < a->n_positional ? a->positional[i] : NULL;
        rc = jobfile_outbox(path, take_gone, &g, e);
        if (rc == 0 && r.n == n)
            rc = err_set(e, LEAT_ENOTFOUND, "nothing of job %s waits for %s that is gone", r.job,
                         g.topic != NULL ? g.topic : "a topic");
    }
    if (rc == 0)
        rc = rule_run(&r, e);
    arena_deinit(&o.arena);
    return rc;
}

static int accept_file(struct args *a, struct err *e)
{
    struct rule r = {.args = a,
                     .job = a->positional[1],
                     .kind = RULING_ACCEPT,
                     .topics = {a->positional[1]},
                     .n = 1,
                     .from = RULING_FROM_HERE};
    int format = datadir_check(fs_posix(), args_get(a, "--data", "data"), NULL);

    if (a->n_positional > 2)
        return err_set(e, LEAT_EUSAGE, "accept is about all outputs of a job, and takes no topic");
    if (format > 0 && format != DATADIR_EXTERNAL)
        return err_set(e, LEAT_EINVAL, "accept is for jobs on an external cluster");
    return rule_run(&r, e);
}

static int outbox_run(struct args *a)
{
    const char *verb = a->n_positional > 1 ? a->positional[0] : "";
    struct err e = {0};
    int rc;

    if (strcmp(verb, "send") == 0)
        rc = decide(a, RULING_SEND, &e);
    else if (strcmp(verb, "drop") == 0)
        rc = decide(a, RULING_DROP, &e);
    else if (strcmp(verb, "accept") == 0)
        rc = accept_file(a, &e);
    else
        return list(a);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_outbox = {
    .name = "outbox",
    .arguments = "[JOB...] | send|drop JOB [TOPIC...] | accept JOB",
    .summary = "show the records that jobs could not publish yet",
    .details =
        "Records are published right after the commit that made them, so the list is usually "
        "empty. If a topic does not take them, they wait in order, and the list says since "
        "when; `leat status` says why. If the topic was deleted, later records wait too, even "
        "when it has been created again, until you decide:\n"
        "  send   publishes all waiting records to the topic that has the name now, and creates "
        "it if there is none\n"
        "  drop   discards the waiting records; later ones are published\n"
        "A job on an external cluster stops when its progress record there is gone, or does not "
        "fit its file:\n"
        "  accept goes on with what the file knows; records may be published again",
    .examples = "  leat outbox\n"
                "  leat outbox shop --data /var/lib/leat --json\n"
                "  leat outbox send shop --reason \"mails was deleted by mistake\"\n"
                "  leat outbox drop shop mails --reason \"nobody reads them\"",
    .max_positional = -1,
    .options = {{"--data", 'd', "DIR", "the server's data folder (data)"},
                {"--reason", 'r', "TEXT", "send, drop, accept: the reason for the decision"}},
    .run = outbox_run,
};
