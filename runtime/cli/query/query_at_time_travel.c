// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/query_at_time_travel.h"

#include "projections/inspect/time_travel_rows.h"
#include "projections/search/search_query.h"
#include "runtime/jobs/replay/rerun_steps.h"
#include "runtime/cli/query/replay_command.h"

static int build_database(struct replay_session *p, const struct args *a, const char *sql,
                          const char **path, struct err *e)
{
    struct rerun r = {.name = "running"};
    struct read_set reading;
    int rc = point_parse(&p->file, args_get(a, "--at", NULL), &r.until, e);

    read_set_find(&p->file, sql, &reading);
    if (rc == 0 && r.until.kind == POINT_TIME)
        rc = time_travel_rows_rewind(&p->file, &reading, r.until.n, e);
    if (rc == 1) {
        replay_note(p, REPLAY_BASIS, "As of the event time %s, from the history of the tables.",
                    point_format_time(&p->arena, r.until.n));
        if (reading.is_unknown)
            replay_note(p, REPLAY_BASIS, "History tables and system tables are not rewound.");
        replay_note_purge(p);
        *path = p->file.path;
        return 0;
    }
    if (rc == 0)
        rc = rerun_checked(p, &r, reading.other ? NULL : reading.tables, e);
    *path = r.path;
    return rc;
}

int query_at(struct query_run *in, const struct query_spec *q, struct err *e)
{
    const struct args *a = in->args;
    const struct plan_query *named = NULL;
    const char *path = NULL;
    struct buf notes = BUF_EMPTY;
    struct replay_session p;

    if (!args_has(a, "--at"))
        return args_has(a, "--backup") ? err_set(e, LEAT_EUSAGE, "--backup needs --at") : 0;
    if (args_has(a, "--live"))
        return err_set(e, LEAT_EUSAGE, "--live cannot be combined with --at");
    if (q->name != NULL && (named = query_run_named(in, q->name, e)) == NULL)
        return LEAT_ENOTFOUND;
    if (search_refuse(bytes_str(named != NULL ? named->sql : q->sql), SEARCH_IN_TIME_TRAVEL, e) < 0)
        return LEAT_EINVAL;
    // The copy is read through the WAL index that `in` has opened.
    int rc = read_guard_check(&in->guard, replay_begin(&p, a, &in->shards, e), e);
    if (rc == 0)
        rc = build_database(&p, a, named != NULL ? named->sql : q->sql, &path, e);
    if (rc == 0)
        rc = query_run_pin(in, path, e);
    if (rc == 0) {
        rc = replay_exit_code(&p);
        replay_put_text(&p, stderr, &notes);
        if (rc != EXIT_OK && !args_has(a, "--anyway"))
            buf_append_str(&notes, "--anyway prints the result regardless.\n");
        fputs(buf_cstr(&notes), stderr);
        buf_deinit(&notes);
    }
    replay_end(&p); // deletes the temporary files; the open database stays readable
    return rc;
}
