// SPDX-License-Identifier: Apache-2.0
//
// leat inputs: shows the input offsets of jobs, and resumes a job that stopped at missing offsets.
#include <stdio.h>
#include <stdlib.h>

#include "projections/jobfile.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/shard_range.h"
#include "runtime/cli/job/override_command.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/record/json_put.h"

struct inputs_list {
    const char *job;
    int shard;       // -1 for a job without shards
    struct buf json; // the rows to print, as one JSON object per line
};

static int add_input(void *arg, const struct jobfile_input *in)
{
    struct inputs_list *l = arg;

    buf_append_byte(&l->json, '{');
    json_put_text(&l->json, "job", l->job);
    if (l->shard >= 0)
        json_put_int(&l->json, "shard", l->shard);
    json_put_text(&l->json, "input", in->topic);
    json_put_int(&l->json, "partition", in->partition);
    json_put_int(&l->json, "next", in->next);
    json_put_text(&l->json, "ruled", in->ruled);
    buf_append_str(&l->json, "}\n");
    return 0;
}

// Adds the inputs of the one shard of `r` as its owner reports them, which is without `ruled`.
static int ask_owner(struct inputs_list *l, const struct shard_range *r, struct err *e)
{
    struct api_client q;
    int rc = api_client_open_data(&q, r->data_dir, e);
    const char *path = api_client_path(&q, "/v1/jobs/", bytes_str(r->job),
                                       arena_printf(&q.arena, "?shard=%d", r->first));

    if (rc == 0)
        rc = api_client_request(&q, path, BYTES_NULL, e);
    struct value_array inputs = api_client_array(&q, &q.root, "inputs");
    for (const struct value *in = inputs.items; in < inputs.items + inputs.n && rc == 0; in++)
        rc = add_input(l, &(struct jobfile_input){
                              .topic = api_client_text(&q, in, "topic"),
                              .partition = (int32_t)json_get_int(in, "partition", 0, &q.arena),
                              .next = json_get_int(in, "next", 0, &q.arena)});
    api_client_close(&q);
    return rc;
}

static int read_local(struct inputs_list *l, const struct shard_range *one, struct arena *a,
                      struct err *e)
{
    struct read_guard guard = shard_range_guard(one);
    const char *path;
    int rc = shard_range_path(one, one->first, JOB_RUNS, a, &path, e);

    if (rc == 0)
        rc = jobfile_inputs(path, add_input, l, e);
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    return rc;
}

static int list(struct args *a, struct err *e)
{
    static const char *const columns[] = {"job", "input", "partition", "next", "ruled", NULL};
    static const char *const with_shards[] = {"job",  "shard", "input", "partition",
                                              "next", "ruled", NULL};
    bool has_shards = false;
    struct inputs_list l = {0};
    struct arena arena = {0};
    int rc = 0;

    for (size_t i = 0; i < a->n_positional && rc == 0; i++) {
        struct shard_range r;
        l.job = a->positional[i];
        rc = shard_range_read(a, l.job, &r, e);
        has_shards = has_shards || r.count > 1;
        for (int shard = r.first; shard < r.end && rc == 0; shard++) {
            struct shard_range one = shard_range_only(&r, shard);

            l.shard = r.count > 1 ? shard : -1;
            if (shard_range_is_forwarded(&one))
                rc = ask_owner(&l, &one, e);
            else
                rc = read_local(&l, &one, &arena, e);
        }
    }
    if (rc == 0 && l.json.n == 0 && output_format(a) == TABLE_ALIGNED)
        puts("nothing has been read yet");
    else if (rc == 0)
        json_rows_print_text(a, buf_bytes(&l.json), has_shards ? with_shards : columns);
    buf_deinit(&l.json);
    arena_deinit(&arena);
    return rc;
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
               "on_gap = \"skip\" in its `from`, a job skips deleted records without stopping.",
    .examples = "  leat inputs totals\n"
                "  leat inputs resume totals moves --reason \"the server was off for a month\"\n"
                "  leat inputs resume letters desk --from 2 --reason \"desk.db is from a backup\"",
    .min_positional = 1,
    .max_positional = -1,
    .options = {DATA_OPTION,
                SHARD_OPTION,
                {"--from", 'f', "OFFSET",
                 "resume: move every partition to this offset, or to latest"},
                {"--reason", 'r', "TEXT", "resume: the reason, which is stored"},
                FORMAT_OPTIONS},
    .run = inputs_run,
};
