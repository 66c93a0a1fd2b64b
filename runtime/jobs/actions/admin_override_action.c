// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/admin_override_action.h"

#include <poll.h>

#include "projections/deploy/view_outputs.h"
#include "projections/sinks/sink_queues.h"
#include "runtime/base/suggest.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/engine/delivery.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_put.h"

enum { OUTCOME_POLL_MS = 20 };

static const char *const kind_names[] = {
    [RULING_RESUME] = "resume",      [RULING_SEND] = "send",      [RULING_DROP] = "drop",
    [RULING_ACCEPT] = "accept",      [RULING_MATCH] = "match",    [RULING_SINK_PAUSE] = "pause",
    [RULING_SINK_RESUME] = "resume", [RULING_SINK_DROP] = "drop", [RULING_SINK_ACCEPT] = "accept"};

const char *override_kind_name(enum ruling_kind kind)
{
    return kind_names[kind];
}

bool override_parse_output_kind(const char *word, enum ruling_kind *out)
{
    for (size_t i = 0; i < ARRAY_LEN(kind_names); i++)
        if (i != RULING_RESUME && strcmp(word, kind_names[i]) == 0) {
            *out = (enum ruling_kind)i;
            return true;
        }
    return false;
}

bool override_is_for_sinks(enum ruling_kind kind)
{
    return kind >= RULING_SINK_PAUSE;
}

bool override_aim_at_sinks(enum ruling_kind *kind)
{
    if (*kind == RULING_DROP)
        *kind = RULING_SINK_DROP;
    else if (*kind == RULING_ACCEPT)
        *kind = RULING_SINK_ACCEPT;
    return override_is_for_sinks(*kind);
}

// --- selecting ---

int override_check_shards(enum ruling_kind kind, const char *job, int n_shards, struct err *e)
{
    if (kind != RULING_MATCH || n_shards <= 1)
        return 0;
    return err_set(e, LEAT_EUSAGE,
                   "match cannot tell which of the %d shards of job %s has written a record; use "
                   "accept, after which records may be published again",
                   n_shards, job);
}

int override_validate(const struct override_request *r, struct err *e)
{
    if (ruling_is_about_all(r->kind) && r->n_topics > 0)
        return err_set(e, LEAT_EUSAGE, "%s applies to all outputs of a job, and takes no topic",
                       kind_names[r->kind]);
    ASSERT(r->n_topics > 0 || (r->kind != RULING_SINK_DROP && r->kind != RULING_SINK_ACCEPT));
    if (override_check_shards(r->kind, r->job, r->shard.count, e) != 0)
        return LEAT_EUSAGE;
    if (r->kind == RULING_DROP && r->n_topics == 0 &&
        datadir_check(fs_posix(), r->data_dir, NULL) == DATADIR_EXTERNAL)
        return err_set(e, LEAT_EUSAGE, "on an external cluster, drop requires a topic name");
    return 0;
}

static bool select_topic(struct override_result *out, const char *topic)
{
    for (size_t i = 0; i < out->n; i++)
        if (strcmp(out->topics[i], topic) == 0)
            return false;
    if (out->n == OVERRIDE_TOPICS_MAX)
        return false;
    out->topics[out->n++] = topic;
    return true;
}

// Adds `topic` to `out` if its records cannot be published. A NULL `topic` adds all such topics.
static int select_stuck(const struct override_request *r, const struct backlog *list,
                        const char *topic, struct override_result *out, struct err *e)
{
    size_t before = out->n;

    for (const struct backlog *b = list; b != NULL; b = b->next) {
        if ((topic != NULL && strcmp(topic, b->waiting.topic) != 0) ||
            !backlog_is_stuck(b, r->status) || !select_topic(out, b->waiting.topic))
            continue;
        for (const struct backlog *same = b; same != NULL; same = same->next)
            if (strcmp(same->waiting.topic, b->waiting.topic) == 0 &&
                backlog_is_stuck(same, r->status))
                out->records += same->waiting.rows;
    }
    if (out->n > before || r->status != NULL)
        return 0;
    return err_set(e, LEAT_ENOTFOUND,
                   "job %s has no records that are blocked by the deletion of %s", r->job,
                   topic != NULL ? topic : "a topic");
}

static int select_outputs(const struct override_request *r, struct arena *a,
                          struct override_result *out, struct err *e)
{
    struct backlog *list;
    int rc = backlog_read(r->data_dir, r->db, a, &list, e);

    if (rc == 0 && ruling_is_about_all(r->kind)) {
        if (r->status == NULL || job_reason_needs_accept(r->status->reason))
            (void)select_topic(out, RULING_ALL_OUTPUTS);
    } else if (rc == 0 && r->n_topics == 0) {
        rc = select_stuck(r, list, NULL, out, e);
    }
    for (size_t i = 0; i < r->n_topics && rc == 0; i++)
        rc = select_stuck(r, list, r->topics[i], out, e);
    return rc;
}

// Adds the sink with this name to `out`, or all of them if `name` is NULL.
static int select_sink(const struct override_request *r, struct sink_list sinks, const char *name,
                       struct override_result *out, struct err *e)
{
    struct suggestion near = {.name = name != NULL ? name : ""};
    bool found = false;

    for (size_t i = 0; i < sinks.n; i++) {
        const struct sink_status *s = &sinks.items[i];

        suggest(&near, s->name);
        if (name != NULL && strcmp(name, s->name) != 0)
            continue;
        found = true;
        if (select_topic(out, s->name))
            out->records += s->queued;
    }
    if (found)
        return 0;
    return name != NULL ? err_set(e, LEAT_ENOTFOUND, "job %s has no sink %s%s", r->job, name,
                                  suggest_text(&near))
                        : err_set(e, LEAT_ENOTFOUND, "job %s has no sinks", r->job);
}

static int select_sinks(const struct override_request *r, struct arena *a,
                        struct override_result *out, struct err *e)
{
    struct sink_list sinks;
    int rc = sink_queues_read(r->db, a, &sinks, e);

    if (rc == 0 && r->n_topics == 0)
        rc = select_sink(r, sinks, NULL, out, e);
    for (size_t i = 0; i < r->n_topics && rc == 0; i++)
        rc = select_sink(r, sinks, r->topics[i], out, e);
    return rc;
}

// --- outcomes ---

struct resumed {
    const char *job, *topic;
    int64_t from;
    struct buf text;
};

static int describe_partition(void *arg, const struct jobfile_input *in)
{
    struct resumed *o = arg;

    if (strcmp(in->topic, o->topic) != 0 || (in->result != NULL && o->text.n > 0))
        return 0;
    if (in->result != NULL) {
        buf_append_str(&o->text, in->result);
        return 0;
    }
    buf_printf(&o->text, "%s%s/%d is at %lld", o->text.n ? "; " : "", in->topic, in->partition,
               (long long)in->next);
    if (o->from > in->next)
        buf_printf(&o->text, ": offsets %lld to %lld will be skipped", (long long)in->next,
                   (long long)o->from - 1);
    else if (o->from >= 0 && o->from < in->next)
        buf_append_str(&o->text, ": records will be read again");
    else if (o->from < 0)
        buf_printf(&o->text, ": `leat inputs %s` will show where it resumes", o->job);
    return 0;
}

static const char *input_outcome(const struct override_request *r, const char *topic,
                                 struct arena *a)
{
    struct resumed o = {.job = r->job, .topic = topic, .from = r->from};
    struct err e = {0};

    if (jobfile_inputs(r->db, describe_partition, &o, &e) != 0)
        buf_printf(&o.text, "the outcome is not known: %s", e.text);
    if (o.text.n == 0)
        buf_append_str(&o.text, "the job has not read from this input yet");
    return arena_move_str(a, &o.text);
}

// Waits until the job has carried out the action. Returns a result like "3 records sent", or NULL.
static const char *output_outcome(struct override_request *r, const char *topic, struct arena *a)
{
    if (override_is_for_sinks(r->kind))
        topic = arena_printf(a, SINK_PREFIX "%s", topic);
    for (;;) {
        bool waits = r->keeps_waiting(r); // read first: the job may finish the action, then stop
        const char *result = NULL;

        if ((jobfile_ruled(r->db, topic, a, &result, NULL) == 0 && result != NULL) || !waits)
            return result;
        (void)poll(NULL, 0, OUTCOME_POLL_MS);
    }
}

// --- the action ---

static int apply(struct override_request *r, struct arena *a, struct override_result *out,
                 struct err *e)
{
    struct decision *decisions = arena_alloc(a, out->n * sizeof *decisions);

    for (size_t i = 0; i < out->n; i++)
        decisions[i] = (struct decision){.kind = DECISION_RULING,
                                         .ruling = {.kind = r->kind,
                                                    .topic = bytes_str(out->topics[i]),
                                                    .reason = bytes_str(r->reason),
                                                    .who = bytes_str(r->who),
                                                    .from = r->from}};
    int rc = r->submit(r, out, decisions, e);

    if (r->built != 0) // the outcome is stored there
        r->db = arena_printf(a, PATH_JOB_FILE, r->data_dir,
                             shard_instance_name(r->job, r->shard, a), r->built, "db");
    for (size_t i = 0; i < out->n && rc == 0; i++)
        out->outcomes[i] = r->kind == RULING_RESUME ? input_outcome(r, out->topics[i], a)
                                                    : output_outcome(r, out->topics[i], a);
    return rc;
}

int override_run(struct override_request *r, struct arena *a, struct override_result *out,
                 struct err *e)
{
    int rc = override_validate(r, e);

    *out = (struct override_result){0};
    if (rc == 0 && override_is_for_sinks(r->kind))
        rc = select_sinks(r, a, out, e);
    else if (rc == 0 && r->kind != RULING_RESUME)
        rc = select_outputs(r, a, out, e);
    for (size_t i = 0; i < r->n_topics && r->kind == RULING_RESUME; i++)
        (void)select_topic(out, r->topics[i]);
    return rc != 0 || r->dry_run || out->n == 0 ? rc : apply(r, a, out, e);
}

int override_respond(struct override_request *r, struct arena *a, struct override_result *result,
                     struct buf *out, struct err *e)
{
    int rc = override_run(r, a, result, e);

    if (rc != 0)
        return rc;
    json_put_open(out, NULL, '{');
    json_put_int(out, "records", result->records);
    json_put_open(out, "results", '[');
    for (size_t i = 0; i < result->n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "name", result->topics[i]);
        json_put_text(out, "outcome", result->outcomes[i]);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_count(out, "version", r->built != 0 ? r->built : -1);
    json_put_bool(out, "declined", r->is_declined);
    json_put_text(out, "warning",
                  ruling_is_about_all(r->kind) ? view_outputs_warning_at(r->db, r->dry_run, a)
                                               : NULL);
    buf_append_str(out, "}\n");
    return 0;
}

void override_json(const struct override_request *r, const struct override_result *result,
                   const char *waiting, struct buf *out)
{
    json_put_open(out, NULL, '{');
    if (r->shard.count > 1)
        json_put_int(out, "shard", r->shard.index);
    json_put_int(out, "records", result->records);
    if (!r->dry_run) {
        json_put_open(out, "results", '[');
        for (size_t i = 0; i < result->n; i++) {
            const char *outcome = result->outcomes[i];

            json_put_open(out, NULL, '{');
            if (r->shard.count > 1)
                json_put_int(out, "shard", r->shard.index);
            json_put_text(out, override_is_for_sinks(r->kind) ? "sink" : "topic",
                          result->topics[i]);
            json_put_text(out, "outcome", outcome != NULL ? "done" : "waiting");
            json_put_text(out, "message", outcome != NULL ? outcome : waiting);
            json_put_close(out, '}');
        }
        json_put_close(out, ']');
    }
    buf_append_str(out, "}\n");
}
