// SPDX-License-Identifier: Apache-2.0
//
// leat storage: shows a job's disk usage, from its files or through its server.
#include "runtime/cli/job/job_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/jobs/actions/job_storage.h"
#include "runtime/record/json_put.h"

static int measure(const struct job_target *t, void *arg, struct buf *out, struct err *e)
{
    (void)arg;
    return job_storage_report(t->data_dir, t->instance, out, e);
}

static void add_rows(struct value report, int shard, struct arena *a, struct buf *rows)
{
    struct value_array parts = json_rows_of(json_get(&report, "parts", a), a);
    const char *remark = json_get_text(&report, "remark", NULL, a);

    for (size_t i = 0; i <= parts.n; i++) {
        const struct value *part = i < parts.n ? &parts.items[i] : &report;

        json_rows_put_open(rows);
        json_put_int(rows, "shard", shard);
        json_put_text(rows, "kind", json_get_text(part, "kind", "total", a));
        json_put_text(rows, "name", json_get_text(part, "name", "on disk", a));
        json_put_int(rows, "bytes", json_get_int(part, "bytes", 0, a));
        json_put_close(rows, '}');
    }
    if (remark != NULL)
        terminal_printf(stderr, "%s\n", remark);
}

static int storage_run(struct args *a)
{
    static const char *const columns[] = {"shard", "kind", "name", "bytes", NULL};
    SCOPED(buf_deinit) struct buf rows = BUF_EMPTY;
    SCOPED(job_client_close) struct job_client c = {0};
    struct job_request r = {"/v1/jobs/:job/storage", .action = measure};
    struct err e = {0};

    job_client_ignore_unused_login(a);
    if (!args_has(a, "--http"))
        args_ignore(a, "--wait");
    if (job_client_open(&c, a, a->positional[0], &e) != 0)
        return command_failed(a, &e);
    buf_append_byte(&rows, '[');
    for (r.shard = c.shards.first; r.shard < c.shards.end; r.shard++) {
        if (job_client_send(&c, &r, &e) != 0)
            return command_failed(a, &e);
        add_rows(c.response.root, r.shard, &c.response.arena, &rows);
    }
    buf_append_str(&rows, "]\n");
    json_rows_print_text(a, buf_bytes(&rows), c.shards.count > 1 ? columns : columns + 1);
    return EXIT_OK;
}

const struct command command_storage = {
    .name = "storage",
    .arguments = "JOB",
    .summary = "show what uses a job's disk space",
    .details = "Lists the bytes of the running version's tables, indexes, histories, views, "
               "operator state, system tables and free pages, and those of write-ahead logs, the "
               "spool and other versions. It reads the whole database, and needs no server.\n"
               "The spool has the stored rows from PostgreSQL. `view stages` are a materialized "
               "view's intermediate results, and a `search index` includes its copy of the text. "
               "An aggregate that keeps its state in its table counts as that table. "
               "`unmeasured` are the pages that were not read within 20 seconds. `total` is "
               "below the sum while new pages are only in the write-ahead log. Each shard is "
               "listed separately.",
    .examples = "  leat storage orders\n"
                "  leat storage orders --json",
    .min_positional = 1,
    .max_positional = 1,
    .options = {SHARD_OPTION, SERVER_OPTIONS, FORMAT_OPTIONS},
    .run = storage_run,
};
