// SPDX-License-Identifier: Apache-2.0
//
// leat inputs: shows the input offsets of jobs, and resumes a job that stopped at missing offsets.
#include <stdio.h>
#include <stdlib.h>

#include "runtime/cli/job/job_client.h"
#include "runtime/cli/job/override_command.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/jobs/actions/input_offsets.h"

static int read_offsets(const struct job_target *t, void *arg, struct buf *out, struct err *e)
{
    (void)arg;
    return input_offsets_json(t->db, t->job, t->shard, out, e);
}

static int list(struct args *a, struct err *e)
{
    static const char *const columns[] = {"job", "input", "partition", "next", "ruled", NULL};
    static const char *const with_shards[] = {"job",  "shard", "input", "partition",
                                              "next", "ruled", NULL};
    bool has_shards = false;
    SCOPED(buf_deinit) struct buf lines = BUF_EMPTY;

    for (size_t i = 0; i < a->n_positional; i++) {
        SCOPED(job_client_close) struct job_client c = {0};
        struct job_request r = {"/v1/jobs/:job/inputs", .action = read_offsets};
        struct api_client *q = &c.response;

        TRY(job_client_open(&c, a, a->positional[i], e));
        has_shards = has_shards || c.shards.count > 1;
        for (r.shard = c.shards.first; r.shard < c.shards.end; r.shard++) {
            TRY(job_client_send(&c, &r, e));
            struct value_array rows = api_client_array(q, &q->root, "items");

            for (size_t k = 0; k < rows.n; k++)
                buf_printf(&lines, "%.*s\n",
                           BYTES_FMT(json_rows_cell_text(rows.items[k], &q->arena)));
        }
    }
    if (lines.n == 0 && output_format(a) == TABLE_ALIGNED)
        puts("nothing has been read yet");
    else
        json_rows_print_text(a, buf_bytes(&lines), has_shards ? with_shards : columns);
    return 0;
}

static int read_from(const char *text, int64_t *from, struct err *e)
{
    char *end;

    if (text == NULL)
        return 0;
    if (strcmp(text, "latest") == 0) {
        *from = RULING_FROM_LATEST;
        return 0;
    }
    *from = strtoll(text, &end, 10);
    if (end == text || *end != 0 || *from < 0)
        return err_set(e, LEAT_EUSAGE, "--from expects an offset or latest, not \"%s\"", text);
    return 0;
}

static int inputs_run(struct args *a)
{
    bool resumes = strcmp(a->positional[0], "resume") == 0 && a->n_positional > 1;
    int64_t from = RULING_FROM_HERE;
    struct err e = {0};

    if (resumes && a->n_positional < 3)
        return usage_error(a, "resume needs a job and its inputs: leat inputs %s lists them",
                           a->positional[1]);
    job_client_ignore_unused_login(a);
    args_ignore(a, resumes ? "--format" : "--from --reason");
    int rc = resumes ? read_from(args_get(a, "--from", NULL), &from, &e) : list(a, &e);
    if (rc == 0 && resumes)
        rc = override_command_run(a, RULING_RESUME, from, &e);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_inputs = {
    .name = "inputs",
    .arguments = "JOB... | resume JOB INPUT...",
    .summary = "show how far jobs have read; resume a job whose input is gone",
    .details = "A job never skips input by itself. It stops when records are damaged or were "
               "deleted before it read them, when its topic was deleted and recreated, when an "
               "outbox has reused its row numbers, or when PostgreSQL no longer has all changes. "
               "`resume` lets the job continue with the available records, and keeps its results. "
               "The reason and the skipped range are stored in the job database. If only a version "
               "that is being built has stopped at an input, `resume` acts on that version. "
               "During such a build, --from leaves out the shards that have not stopped, unless "
               "--shard names one. With "
               "on_gap = \"skip\" in its `from`, a job skips deleted records without stopping. "
               "`passed_over` in /status counts the lost records.\n\n"
               "Unlike `resume`, a new version of the job would start with empty state, and read "
               "only the records that remain. If no server is running, `resume` writes directly to "
               "the job database.",
    .examples = "  leat inputs totals\n"
                "  leat inputs resume totals moves --reason \"the server was off for a month\"\n"
                "  leat inputs resume letters desk --from 2 --reason \"desk.db is from a backup\"",
    .min_positional = 1,
    .max_positional = -1,
    .options = {DATA_OPTION,
                HTTP_OPTION,
                LOGIN_OPTIONS,
                SHARD_OPTION,
                {"--from", 'f', "OFFSET",
                 "resume: move every partition to this offset, or to latest"},
                {"--reason", 'r', "TEXT", "resume: the reason, which is stored"},
                FORMAT_OPTIONS},
    .run = inputs_run,
};
