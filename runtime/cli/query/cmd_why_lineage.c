// SPDX-License-Identifier: Apache-2.0
//
// leat why: prints the records that produced a table row. This process or a server traces the row.
#include "runtime/base/array.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/query/replay_command.h"
#include "runtime/jobs/replay/row_lineage.h"
#include "runtime/record/json_put.h"

static int ask_server(const struct args *a, const struct row_lineage_request *r, struct buf *json,
                      struct err *e)
{
    static const char *const local[] = {"--backup", "--brokers", "--settings", "--client",
                                        "--client-file"};
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    struct shard_range shards;
    SCOPED(api_client_close) struct api_client q = {0};

    for (size_t i = 0; i < ARRAY_LEN(local); i++)
        if (args_has(a, local[i]))
            return err_set(e, LEAT_EUSAGE,
                           "%s needs the job's files: run the command on the owner's machine, with "
                           "--data and without --http",
                           local[i]);
    int rc = shard_range_locate(a, a->positional[0], &shards, e);
    if (rc != 0 || (rc = shard_range_require_one(&shards, "a replay", e)) != 0)
        return rc;
    json_put_open(&body, NULL, '{');
    json_put_text(&body, "table", r->table);
    json_put_open(&body, "key", '[');
    for (size_t i = 0; i < r->n_key; i++)
        json_put_text(&body, NULL, r->key[i]);
    json_put_close(&body, ']');
    json_put_int(&body, "limit", r->limit);
    json_put_bool(&body, "text", r->as_text);
    json_put_close(&body, '}');
    rc = shard_range_connect(&shards, &q, e);
    q.timeout_ms = (int64_t)2 * ROW_LINEAGE_SERVER_MS;
    if (rc == 0)
        rc = api_client_request_command(&q, shard_range_route(&shards, shards.first, &q, "why"),
                                        buf_bytes(&body), e);
    if (rc == 0)
        buf_append_bytes(json, q.json);
    return rc;
}

static int trace_here(const struct args *a, const struct row_lineage_request *r, struct buf *json,
                      struct err *e)
{
    struct replay_session p;
    int rc = replay_begin(&p, a, NULL, e);

    if (rc == 0)
        rc = row_lineage_trace(&p, r, json, e);
    replay_end(&p);
    return rc;
}

// Reads the notes of a result into the empty session `p`, and its events unless they stay JSON.
static int read_result(struct bytes json, struct replay_session *p, struct event_list *events,
                       struct err *e)
{
    struct arena *a = &p->arena;
    struct value root;

    TRY(value_decode(FORMAT_JSON, json, a, &root, e));
    for (enum replay_kind kind = 0; kind < REPLAY_KINDS; kind++) {
        struct value_array notes =
            json_rows_of(json_get(&root, kind == REPLAY_DOUBT ? "doubts" : "basis", a), a);

        for (size_t i = 0; i < notes.n; i++)
            replay_note(p, kind, "%.*s", BYTES_FMT(json_rows_cell_text(notes.items[i], a)));
    }
    struct value_array items = json_rows_of(json_get(&root, "events", a), a);
    for (size_t i = 0; i < items.n && !events->json; i++)
        event_list_add(events, (const char *)json_rows_cell_text(items.items[i], a).p);
    events->omitted = json_get_int(&root, "left_out", 0, a);
    return 0;
}

static int why_run(struct args *a)
{
    struct replay_session notes = {0};
    struct event_list events;
    struct buf out = BUF_EMPTY;
    struct err e = {0};
    int rc = replay_events_init(&events, a, &e);
    struct row_lineage_request r = {.table = a->positional[1],
                                    .key = a->positional + 2,
                                    .n_key = a->n_positional - 2,
                                    .limit = events.limit,
                                    .as_text = !events.json};

    events.keeps_last = true;
    if (rc == 0)
        rc = args_has(a, "--http") ? ask_server(a, &r, &out, &e) : trace_here(a, &r, &out, &e);
    if (rc == 0)
        rc = read_result(buf_bytes(&out), &notes, &events, &e);
    if (rc == 0 && r.as_text) {
        buf_clear(&out);
        replay_put_events(&events, &out);
        replay_put_text(&notes, stdout, &out);
    }
    event_list_clear(&events);
    return replay_finish(&notes, a, rc == 0 ? NULL : &e, &out);
}

const struct command command_why = {
    .name = "why",
    .arguments = "JOB TABLE [KEY...]",
    .summary = "show the records that produced a row",
    .details = "Replays the job in a scratch database, and lists each record that wrote the row, "
               "in order, with its position and what it changed. For a row written by a closed "
               "window or a timer, it also lists the records that contributed to those. The result "
               "is checked against the stored row. Deleted rows can be traced too. For a "
               "materialized view, it lists the records after which the row was different.\n\n"
               "Give one KEY for each column of the table's primary key. The server may be running "
               "or not; nothing is changed or published. With --http the server runs the replay, "
               "for at most five minutes and without --backup.\n\n"
               "A write that changed no value is listed too, and so is a record that wrote the "
               "row and then failed. --json adds the complete row after each event.",
    .examples = "  leat why library members m1\n"
                "  leat why weather daily 2010-07-04 seattle\n"
                "  leat why library members m1 --backup /backups/leat --json",
    .exits = EVENT_LIST_EXITS,
    .min_positional = 2,
    .max_positional = -1,
    .options = {DATA_OPTION,
                HTTP_OPTION,
                LOGIN_OPTIONS,
                SHARD_OPTION,
                {"--limit", 'n', "N", "show the last N events (100)"},
                PAGER_OPTION,
                REPLAY_OPTIONS},
    .run = why_run,
    .shows_job_data = true,
};
