// SPDX-License-Identifier: Apache-2.0
//
// leat storage: shows a job's disk usage, from its files or through its server.
#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/shard_range.h"
#include "runtime/jobs/actions/job_storage.h"
#include "runtime/record/json_put.h"

static int read_shard(const struct shard_range *all, int shard, struct arena *a, struct buf *json,
                      struct err *e)
{
    struct shard_range r = shard_range_only(all, shard);
    int rc;

    if (shard_range_is_forwarded(&r)) {
        struct api_client q;

        rc = shard_range_connect(&r, &q, e);
        if (rc == 0)
            rc = api_client_send(&q, "GET", shard_range_route(&r, shard, &q, "storage"),
                                 BYTES_LIT(""), json, e);
        api_client_close(&q);
        return rc;
    }
    struct read_guard guard = shard_range_guard(&r);
    const char *instance = shard_range_instance(&r, shard, a), *path;

    rc = shard_range_path(&r, shard, JOB_RUNS, a, &path, e); // refuses a standby's directory
    if (rc == 0)
        rc = job_storage_report(r.data_dir, instance, json, e);
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    return rc;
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
    struct buf rows = BUF_EMPTY, json = BUF_EMPTY;
    struct shard_range r = {0};
    struct arena arena = {0};
    struct err e = {0};
    int rc = shard_range_locate(a, a->positional[0], &r, &e);

    buf_append_byte(&rows, '[');
    for (int shard = r.first; rc == 0 && shard < r.end; shard++) {
        struct value report;

        buf_clear(&json);
        rc = read_shard(&r, shard, &arena, &json, &e);
        if (rc == 0)
            rc = value_decode(FORMAT_JSON, buf_bytes(&json), &arena, &report, &e);
        if (rc == 0)
            add_rows(report, shard, &arena, &rows);
    }
    buf_append_str(&rows, "]\n");
    if (rc == 0)
        json_rows_print_text(a, buf_bytes(&rows), r.count > 1 ? columns : columns + 1);
    buf_deinit(&rows);
    buf_deinit(&json);
    arena_deinit(&arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_storage = {
    .name = "storage",
    .arguments = "JOB",
    .summary = "show what uses a job's disk space",
    .details = "Lists the bytes of the running version's tables, indexes, histories, views, "
               "operator state, system tables and free pages, and those of write-ahead logs, the "
               "spool and other versions. It reads the whole database, and needs no server.",
    .examples = "  leat storage orders\n"
                "  leat storage orders --json",
    .min_positional = 1,
    .max_positional = 1,
    .options = {SHARD_OPTION, SERVER_OPTIONS, FORMAT_OPTIONS},
    .run = storage_run,
};
