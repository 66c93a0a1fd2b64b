// SPDX-License-Identifier: Apache-2.0
//
// leat dlq: lists, retries, edits or skips the records in a job's dead-letter queue.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/dlq/dlq.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/plan/editions/editions.h"

// --- list, show, export ---

static int list(struct dlq *d, struct err *e)
{
    static const char *const api_columns[] = {"id",     "topic",   "partition", "offset",
                                              "key",    "type",    "class",     "state",
                                              "behind", "message", NULL};
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;
    size_t n = 0;

    (void)e;
    if (!args_has(d->args, "--json") && !dlq_prints_api_table(d)) {
        dlq_print_list(d);
        return 0;
    }
    buf_append_byte(&out, '[');
    for (size_t i = 0; i < d->all.n; i++) {
        if (!d->all.rows[i].chosen)
            continue;
        buf_append_str(&out, n++ > 0 ? ",\n " : "");
        dlq_row_json(d, &d->all.rows[i], true, &out);
    }
    buf_append_str(&out, "]\n");
    json_rows_print_text(d->args, buf_bytes(&out), api_columns);
    return 0;
}

static int causes(struct dlq *d, struct err *e)
{
    (void)e;
    dlq_print_causes(d);
    return 0;
}

static void write_json_line(struct dlq *d, const struct parked_record *r, FILE *f)
{
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    dlq_row_json(d, r, false, &out);
    buf_append_byte(&out, '\n');
    terminal_write(f, buf_bytes(&out));
}

static int show(struct dlq *d, struct err *e)
{
    if (!dlq_has_filter(d))
        return err_set(e, LEAT_EUSAGE, "show needs ids: leat dlq list %s shows them", d->job);
    for (size_t i = 0; i < d->all.n; i++) {
        if (d->all.rows[i].chosen && args_has(d->args, "--json"))
            write_json_line(d, &d->all.rows[i], stdout);
        else if (d->all.rows[i].chosen)
            dlq_print_one(d, &d->all.rows[i]);
    }
    return 0;
}

// Exports the selected dead-letter records as JSON lines. Without a filter, also exports the
// records that are blocked by a failed record.
static int export_rows(struct dlq *d, struct err *e)
{
    const char *path = d->args->n_positional > 2 ? d->args->positional[2] : NULL;
    FILE *f = path != NULL ? fopen(path, "we") : stdout;
    size_t n = 0;

    if (f == NULL)
        return err_errno(e, errno, "%s", path);
    for (size_t i = 0; i < d->all.n; i++) {
        bool blocked = d->all.rows[i].row.state == PARKED_SEQUENCE;
        if (!d->all.rows[i].chosen && (!blocked || dlq_has_filter(d)))
            continue;
        write_json_line(d, &d->all.rows[i], f);
        n++;
    }
    bool ok = !ferror(f);
    if (path != NULL)
        ok = fclose(f) == 0 && ok;
    if (!ok)
        return err_errno(e, errno, "%s", path != NULL ? path : "stdout");
    if (path != NULL)
        printf("%zu record%s to %s\n", n, n == 1 ? "" : "s", path);
    return 0;
}

static int retry(struct dlq *d, struct err *e)
{
    TRY(dlq_require_selection(d, e));
    TRY(parked_set_check_unblocked(&d->all, e));
    return dlq_apply(d, DLQ_RETRY, e);
}

static int skip(struct dlq *d, struct err *e)
{
    TRY(dlq_require_selection(d, e));
    if (args_get(d->args, "--reason", "")[0] == 0 && !args_has(d->args, "--dry-run"))
        return err_set(e, LEAT_EUSAGE, "skip needs --reason TEXT, which is stored with the record");
    return dlq_apply(d, DLQ_SKIP, e);
}

struct action {
    int (*run)(struct dlq *d, struct err *e);
    size_t ids_max; // how many arguments after the job name may be record ids
    enum dlq_api_use api_use;
};

#define ACTING "--all --dry-run --rate --overwrite --render --behind"
#define EDITING "--find --replace --force --undo --bytes"

static const struct verb verbs[] = {
    {"list", VERB_ACTION(list, SIZE_MAX, DLQ_API_WITHOUT_IDS), 0, SIZE_MAX, .options = "--format"},
    {"show", VERB_ACTION(show, SIZE_MAX, DLQ_API_NEVER), .operands_max = SIZE_MAX},
    {"causes", VERB_ACTION(causes, 0, DLQ_API_WITHOUT_IDS), 0, 1, .options = "--format"},
    {"retry", VERB_ACTION(retry, SIZE_MAX, DLQ_API_ALSO_BY_ID), 0, SIZE_MAX,
     .options = ACTING " --format"},
    {"edit", VERB_ACTION(dlq_edit, 1, DLQ_API_NEVER), 0, 3, .options = ACTING " --retry " EDITING},
    {"undo", VERB_ACTION(dlq_undo, SIZE_MAX, DLQ_API_NEVER), 0, SIZE_MAX,
     .options = ACTING " --retry"},
    {"skip", VERB_ACTION(skip, SIZE_MAX, DLQ_API_ALSO_BY_ID), 0, SIZE_MAX,
     .options = ACTING " --format --reason --yes"},
    {"export", VERB_ACTION(export_rows, 0, DLQ_API_NEVER), .operands_max = 2},
    {0},
};

// Notes the options that others override.
static void ignore_overridden(struct args *a, bool has_ids)
{
    if (getenv("LEAT_REGISTRY") == NULL) // the login would be for that registry
        job_client_ignore_unused_login(a);
    if (has_ids)
        args_ignore(a, "--all");
    if (args_has(a, "--state"))
        args_ignore(a, "--skipped --edited");
    if (args_has(a, "--skipped"))
        args_ignore(a, "--edited");
}

static bool is_id(const char *text)
{
    return text[strspn(text, "0123456789")] == 0 ||
           (strchr(text, '/') && parked_id_parse(bytes_str(text), PARKED_NO_SHARD, &(int64_t){0}));
}

static int dlq_run(struct args *a)
{
    static const char *const once[] = {"--key",  "--class",   "--cause", "--state",
                                       "--find", "--replace", "--shard", NULL};
    const char *twice = dlq_given_twice(a, once);
    const struct action *v = a->verb != NULL ? a->verb->action : NULL;
    size_t n_extra = a->n_positional - 2, ids;
    struct err e = {0};
    SCOPED(dlq_free) struct dlq d = {0};

    if (v == NULL)
        return unknown_verb(a, "one of list, show, causes, retry, edit, undo, skip, export");
    if (twice != NULL)
        return usage_error(a, "%s is given twice, but takes one value", twice);
    ids = n_extra < v->ids_max ? n_extra : v->ids_max;
    if (v->run == dlq_edit && n_extra == 1 && !is_id(a->positional[2]))
        ids = 0; // the argument is not a record id, but a file from `leat dlq export`
    if (v->run == dlq_edit && n_extra == 0 && !args_has(a, "--find"))
        return usage_error(a, "%s needs an id: leat dlq list %s shows them", a->verb->name,
                           a->positional[1]);
    ignore_overridden(a, ids > 0 || args_has(a, "--id"));
    if (dlq_load(&d, a, 2 + ids, v->api_use, &e) != 0 || v->run(&d, &e) != 0)
        return command_failed(a, &e);
    return d.has_failed_again && edition_has(d.all.edition, RULE_RETRY_EXIT_CODE) ? EXIT_DECIDE
                                                                                  : EXIT_OK;
}

const struct command command_dlq = {
    .name = "dlq",
    .arguments = "list|show|causes|retry|edit|undo|skip|export JOB [ID...] [FILE]",
    .summary = "list, retry, edit or skip records that failed",
    .details = "A record that fails is parked in the job database with its error, and blocks later "
               "records of the same key, state or row. A retry that would overwrite what a later "
               "record has written is not applied, and the record is listed as overtaken. An "
               "action is sent to the server that has the data directory open, or written to the "
               "job database if no server is running. With --http, no data directory is needed.\n"
               "  list     lists the failed records, and counts the records that they block\n"
               "  show     prints all details of the selected records\n"
               "  causes   counts the records by error class, line of the job and message\n"
               "  retry    retries records now; when one succeeds, the records that it blocked run "
               "in order\n"
               "  edit     stores a new value, from FILE or standard input, to be used instead of "
               "the original; without an ID, FILE is an export with changed values\n"
               "  undo     takes back edits and skips: a skipped record is parked again; if an "
               "edited record was reprocessed, the results stay and later versions read the "
               "original\n"
               "  skip     gives up on records and stores the reason; the records that they "
               "blocked continue\n"
               "  export   writes one JSON object per record to FILE or standard output, as "
               "show --json does; list --json prints one array\n"
               "Ctrl-C stops a bulk action; run the same command again to continue with the rest. "
               "In a job with shards an id is SHARD/ID, and all shards are covered.\n"
               "A record's state is final (it needs an action), retry (the job will retry it), "
               "overtaken, sequence (blocked) or skipped. Without --state, a filter matches the "
               "first three. A bulk retry leaves out the failed requests of entities; retry "
               "those by id.\n"
               "An edit must keep the record's `type` and key field, unless you pass --force. "
               "--find searches the original values, so a second replacement supersedes the "
               "first. If a line of an export is rejected, no record is edited. The value of a "
               "parked timer is its name. Without a running server no outcome is known, and the "
               "exit code is 0.",
    .examples = "  leat dlq list bookings\n"
                "  leat dlq list bookings --class missing --json\n"
                "  leat dlq show bookings 118\n"
                "  leat dlq retry bookings --key m1\n"
                "  leat dlq retry bookings 118 --overwrite\n"
                "  leat dlq causes bookings\n"
                "  leat dlq retry bookings --class missing --rate 500\n"
                "  leat dlq edit bookings --all --find EURO --replace EUR --dry-run\n"
                "  leat dlq edit bookings 118 edited.json --retry\n"
                "  leat dlq edit bookings parked.ndjson --retry\n"
                "  leat dlq skip bookings 118 --reason \"a test order\"\n"
                "  leat dlq list bookings --edited\n"
                "  leat dlq undo bookings 118\n"
                "  leat dlq export bookings parked.ndjson\n"
                "  leat dlq list bookings --http https://leat-1:8080 --token-file token",
    .exits = COMMAND_EXITS ", 4 a retried record has failed again or is overtaken",
    .min_positional = 2,
    .max_positional = -1,
    .options =
        {DATA_OPTION,
         HTTP_OPTION,
         LOGIN_OPTIONS,
         SHARD_OPTION,
         {"--id", 'i', "ID", "select the record with this id; repeatable"},
         {"--key", 'k', "KEY", "select the records with this key"},
         {"--class", 'c', "CLASS", "select by error class: lua, missing, decode ..."},
         {"--cause", 0, "CAUSE", "select by a cause that `causes` lists"},
         {"--state", 0, "STATE",
          "select by state: retry, final (or failed), overtaken, sequence (or blocked), skipped"},
         {"--all", 'a', NULL, "select all failed (not blocked) records"},
         {"--skipped", 0, NULL, "list, export, undo: select the skipped records"},
         {"--edited", 0, NULL, "list, undo: select the edited records, also reprocessed ones"},
         {"--reason", 'r', "TEXT", "skip: the reason, which is stored"},
         {"--dry-run", 0, NULL, "only count the records that would be affected"},
         {"--rate", 0, "N", "process at most N records per second"},
         {"--find", 0, "TEXT", "edit: a string in the original values, as `show` prints them"},
         {"--replace", 0, "TEXT", "edit: the replacement for that string"},
         {"--retry", 0, NULL, "edit, undo: also retry the record"},
         {"--overwrite", 0, NULL, "retry: apply a record even if it is overtaken"},
         {"--render", 0, NULL, "retry: build an HTTP request again with the job's current code"},
         {"--behind", 0, NULL, "retry: like --render, and also for the deliveries that it blocks"},
         {"--force", 0, NULL, "edit: allow a type or key that differs from the original"},
         {"--undo", 0, NULL, "edit: restore the original value"},
         {"--bytes", 0, NULL, "edit: allow a value that is not JSON"},
         YES_OPTION,
         FORMAT_OPTIONS},
    .verbs = verbs,
    .lenient = ACTING " " EDITING " --retry --reason --yes --format",
    .run = dlq_run,
    .shows_job_data = true,
};
