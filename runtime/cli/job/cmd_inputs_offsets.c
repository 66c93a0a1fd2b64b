// SPDX-License-Identifier: Apache-2.0
//
// leat inputs: shows the input offsets of jobs, and resumes a job that stopped at missing offsets.
#include <stdio.h>
#include <stdlib.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/shard_range.h"
#include "runtime/cli/job/override_command.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/jobs/actions/input_offsets.h"
#include "runtime/record/json_put.h"

// Appends the objects of a JSON array, one per line.
static void add_lines(struct value_array rows, struct arena *a, struct buf *lines)
{
    for (size_t i = 0; i < rows.n; i++)
        buf_printf(lines, "%.*s\n", BYTES_FMT(json_rows_cell_text(rows.items[i], a)));
}

// Reads the inputs from the job's description, which has no `ruled`.
static int ask_old_owner(const struct shard_range *one, struct api_client *q, struct buf *lines,
                         struct err *e)
{
    int rc = api_client_request(q, shard_range_route(one, one->first, q, ""), BYTES_NULL, e);
    struct value_array inputs = api_client_array(q, &q->root, "inputs");

    for (const struct value *in = inputs.items; in < inputs.items + inputs.n; in++) {
        buf_append_byte(lines, '{');
        json_put_text(lines, "job", one->job);
        if (one->count > 1)
            json_put_int(lines, "shard", one->first);
        json_put_text(lines, "input", api_client_text(q, in, "topic"));
        json_put_int(lines, "partition", json_get_int(in, "partition", 0, &q->arena));
        json_put_int(lines, "next", json_get_int(in, "next", 0, &q->arena));
        json_put_text(lines, "ruled", NULL);
        buf_append_str(lines, "}\n");
    }
    return rc;
}

static int ask_server(const struct shard_range *one, struct buf *lines, struct err *e)
{
    struct api_client q;
    int rc = shard_range_connect(one, &q, e);

    if (rc == 0)
        rc =
            api_client_request(&q, shard_range_route(one, one->first, &q, "inputs"), BYTES_NULL, e);
    add_lines(api_client_array(&q, &q.root, "items"), &q.arena, lines);
    if (rc == LEAT_ENOTFOUND && one->remote == NULL) { // release 0.2.0 lacks the route
        err_clear(e);
        rc = ask_old_owner(one, &q, lines, e);
    }
    api_client_close(&q);
    return rc;
}

static int read_local(const struct shard_range *one, struct arena *a, struct buf *lines,
                      struct err *e)
{
    struct read_guard guard = shard_range_guard(one);
    struct buf json = BUF_EMPTY;
    struct value rows;
    const char *path;
    int rc = shard_range_path(one, one->first, JOB_RUNS, a, &path, e);

    buf_append_byte(&json, '[');
    if (rc == 0)
        rc = input_offsets_json(path, one->job, one->count > 1 ? one->first : -1, &json, e);
    buf_append_byte(&json, ']');
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    if (rc == 0 && (rc = value_decode(FORMAT_JSON, buf_bytes(&json), a, &rows, e)) == 0)
        add_lines(json_rows_of(rows, a), a, lines);
    buf_deinit(&json);
    return rc;
}

static int list(struct args *a, struct err *e)
{
    static const char *const columns[] = {"job", "input", "partition", "next", "ruled", NULL};
    static const char *const with_shards[] = {"job",  "shard", "input", "partition",
                                              "next", "ruled", NULL};
    bool has_shards = false;
    struct buf lines = BUF_EMPTY;
    struct arena arena = {0};
    int rc = 0;

    for (size_t i = 0; i < a->n_positional && rc == 0; i++) {
        struct shard_range r;
        rc = shard_range_locate(a, a->positional[i], &r, e);
        has_shards = has_shards || r.count > 1;
        for (int shard = r.first; shard < r.end && rc == 0; shard++) {
            struct shard_range one = shard_range_only(&r, shard);

            if (shard_range_is_forwarded(&one))
                rc = ask_server(&one, &lines, e);
            else
                rc = read_local(&one, &arena, &lines, e);
        }
    }
    if (rc == 0 && lines.n == 0 && output_format(a) == TABLE_ALIGNED)
        puts("nothing has been read yet");
    else if (rc == 0)
        json_rows_print_text(a, buf_bytes(&lines), has_shards ? with_shards : columns);
    buf_deinit(&lines);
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
                HTTP_OPTION,
                LOGIN_OPTIONS,
                SHARD_OPTION,
                {"--from", 'f', "OFFSET",
                 "resume: move every partition to this offset, or to latest"},
                {"--reason", 'r', "TEXT", "resume: the reason, which is stored"},
                FORMAT_OPTIONS},
    .run = inputs_run,
};
