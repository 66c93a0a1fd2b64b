// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/purge_state.h"

#include <stdio.h>

#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

static const char *const stage_names[] = {"none",     "check",  "versions", "rows",   "topics",
                                          "database", "copies", "done",     "failed", "previewed"};

const char *purge_stage_name(enum purge_stage stage)
{
    return stage_names[stage];
}

enum purge_stage purge_step(enum purge_stage stage, enum purge_event_kind event, bool is_preview)
{
    ASSERT(purge_stage_is_open(stage) && (!is_preview || stage == PURGE_CHECK)); // invariant 1
    switch (event) {
    case PURGE_ON_FINISHED:
        return is_preview ? PURGE_PREVIEWED : (enum purge_stage)(stage + 1);
    case PURGE_ON_FAILED:
        return stage == PURGE_CHECK ? PURGE_FAILED : stage;
    case PURGE_ON_CODE:
        return stage == PURGE_CHECK ? stage : PURGE_VERSIONS;
    case PURGE_ON_INTERRUPTED:
        break;
    }
    return stage;
}

static void put_text(struct buf *out, const char *name, const char *text)
{
    json_put_text(out, name, text[0] != 0 ? text : NULL);
}

void purge_state_write(const struct purge_state *s, struct buf *out)
{
    json_put_text(out, "stage", stage_names[s->stage]);
    json_put_bool(out, "dry_run", s->is_preview);
    json_put_int(out, "id", s->id);
    put_text(out, "key", s->key);
    put_text(out, "by", s->by);
    put_text(out, "reason", s->reason);
    json_put_int(out, "started_ms", s->started);
    json_put_int(out, "ended_ms", s->ended);
    json_put_int(out, "erasures", s->n_erasures);
    json_put_int(out, "through", s->through);
    json_put_int(out, "commands_end", s->commands_end);
    json_put_bool(out, "repeated", s->has_repeated);
    put_text(out, "error", s->error);
    put_text(out, "waiting", s->waiting);
    json_put_int(out, "done", s->done);
    json_put_int(out, "total", s->total);
}

void purge_state_encode(const struct purge_state *s, struct buf *out)
{
    json_put_open(out, NULL, '{');
    purge_state_write(s, out);
    json_put_int(out, "code", s->code);
    purge_report_write(&s->report, out);
    json_put_close(out, '}');
}

static int read_state(struct purge_state *s, const struct value *v, struct arena *a, struct err *e)
{
    const char *stage = json_get_text(v, "stage", "", a);

    purge_report_deinit(&s->report);
    *s = (struct purge_state){.id = json_get_int(v, "id", 0, a),
                              .is_preview = json_get_flag(v, "dry_run", a),
                              .through = json_get_int(v, "through", -1, a),
                              .commands_end = json_get_int(v, "commands_end", 0, a),
                              .n_erasures = json_get_int(v, "erasures", 0, a),
                              .started = json_get_int(v, "started_ms", 0, a),
                              .ended = json_get_int(v, "ended_ms", 0, a),
                              .code = json_get_int(v, "code", 0, a),
                              .has_repeated = json_get_flag(v, "repeated", a),
                              .done = json_get_int(v, "done", 0, a),
                              .total = json_get_int(v, "total", 0, a)};
    snprintf(s->key, sizeof s->key, "%s", json_get_text(v, "key", "", a));
    snprintf(s->by, sizeof s->by, "%s", json_get_text(v, "by", "", a));
    snprintf(s->reason, sizeof s->reason, "%s", json_get_text(v, "reason", "", a));
    snprintf(s->error, sizeof s->error, "%s", json_get_text(v, "error", "", a));
    snprintf(s->waiting, sizeof s->waiting, "%s", json_get_text(v, "waiting", "", a));
    for (size_t i = 0; i < ARRAY_LEN(stage_names); i++) {
        if (strcmp(stage, stage_names[i]) == 0) {
            s->stage = (enum purge_stage)i;
            return 0;
        }
    }
    return err_set(e, LEAT_EUNSUPPORTED, "its stage \"%s\" needs a later release of leat", stage);
}

int purge_state_decode(struct purge_state *s, struct bytes json, bool by_stage, struct err *e)
{
    struct arena a = {0};
    struct value v;

    int rc = value_decode(FORMAT_JSON, json, &a, &v, e);
    if (rc == 0)
        rc = read_state(s, &v, &a, e);
    if (rc == 0)
        purge_report_read(&s->report, &v, by_stage, &a);
    arena_deinit(&a);
    return err_wrap(e, rc, "cannot read the state of the purge");
}
