// SPDX-License-Identifier: Apache-2.0
//
// The route by which `leat backup` briefly pauses all writes to topic files.
#include "runtime/api/route_helpers.h"
#include "runtime/backup/snapshot.h"
#include "runtime/io/fs_gate_write_freeze.h"
#include "runtime/record/json_put.h"
#include "runtime/server/node_role.h"

static int begin_pause(struct server *s, int64_t ms, int64_t *number, struct err *e)
{
    TRY(node_role_check_backup(s, e));
    TRY(fs_gate_pause(server_home(s)->gate, ms, number, e));
    node_role_begin_pause(s, ms);
    return 0;
}

static int end_pause(struct server *s, int64_t number, struct err *e)
{
    if (!fs_gate_resume(server_home(s)->gate, number))
        return err_set(e, LEAT_EAGAIN, "the pause had expired");
    return node_role_end_pause(s, e);
}

static void pause_or_resume(struct http_call *c)
{
    struct server *s = api_server(c);
    int64_t ms = http_int(c, "ms", 0), number = http_int(c, "end", 0);
    struct err e = {0};

    if ((ms != 0) == (number != 0) || ms < 0 || ms > BACKUP_SNAPSHOT_PAUSE_MS_MAX)
        http_answer_problem(&c->answer, 400, "body", "give either ms, from 1 to %d, or end",
                            BACKUP_SNAPSHOT_PAUSE_MS_MAX);
    else if (server_home(s)->gate == NULL)
        http_answer_problem(&c->answer, 409, NULL, "the topics are on an external cluster");
    else if ((ms > 0 ? begin_pause(s, ms, &number, &e) : end_pause(s, number, &e)) != 0)
        http_answer_problem(&c->answer, e.code == LEAT_EFENCED ? 421 : 409,
                            e.code == LEAT_EFENCED ? "not-leader" : NULL, "%s", e.text);
    else {
        json_put_open(&c->answer.body, NULL, '{');
        json_put_int(&c->answer.body, "pause", number);
        buf_append_str(&c->answer.body, "}\n");
    }
}

const struct http_route route_pause = {
    .verb = "POST",
    .path = "/v1/storage/pause",
    .name = "pause_storage",
    .local = true,
    .scope = SCOPE_ADMIN,
    .summary = "Briefly pauses all writes to topics, for `leat backup`. Ending the pause returns "
               "409 if anything may have been written since it began.",
    .members = {{"ms", HTTP_INT, "begins a pause of at most this many milliseconds", HTTP_OPTIONAL},
                {"end", HTTP_INT, "ends the pause that has this number", HTTP_OPTIONAL}},
    .quick = true,
    .handle = pause_or_resume,
};
