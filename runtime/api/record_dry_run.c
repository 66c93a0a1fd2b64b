// SPDX-License-Identifier: Apache-2.0
//
// POST /v1/jobs/J/try explains what a job did, or would do, with one record. This file collects the
// facts, and jobs/diagnose_record_effect.c turns them into an explanation.
//
// If a processed record fails, is a duplicate or is late only in its dry run, the verdict is
// `read`.
#include "runtime/api/shard_fanout.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/server/deploy/code_submission.h"
#include "runtime/api/stored_record.h"
#include "runtime/jobs/diagnose_record_effect.h"
#include "runtime/base/datetime.h"
#include "runtime/plan/settings/setting_explain.h"
#include "runtime/record/json_put.h"
#include "runtime/record/json_get.h"

// Limit FAR_BEHIND_RECORDS (Jobs, count): The lag, in records, above which a job limits how often
// it accepts `leat try`. After each dry run it reloads its state, which briefly slows it down.
// Limit TRIES_APART_S (Jobs, s): The time between two dry runs of `leat try` in such a lagging job.
enum { FAR_BEHIND_RECORDS = 10000, TRIES_APART_S = 5 };

// --- the record ---

static const struct plan_source *source_of(const struct evidence *ev)
{
    for (int i = 0; i < ev->plan->n_nodes; i++)
        if (ev->plan->nodes[i].kind == NODE_SOURCE &&
            strcmp(ev->plan->nodes[i].source.topic, ev->topic) == 0)
            return &ev->plan->nodes[i].source;
    return NULL;
}

// Converts the value from JSON to MessagePack, since users type it as JSON.
static int pack_value(struct dry_run *d, struct err *e)
{
    struct buf packed = BUF_EMPTY;
    struct value v;
    int rc = value_decode(FORMAT_JSON, d->record.value, d->arena, &v, e);

    if (rc == 0)
        rc = value_write_msgpack(&v, &packed, e);
    d->record.value = arena_move(d->arena, &packed);
    return rc == 0 ? 0 : err_wrap(e, LEAT_EINVAL, "write the value as JSON");
}

static int read_typed(struct http_call *c, struct dry_run *d, enum format format, struct err *e)
{
    struct value given = http_member(c, "headers"), v;
    struct bytes time = json_get_bytes(&c->body, "timestamp", &c->arena);
    size_t n = value_count(&given);
    struct header *headers = arena_zalloc(d->arena, (n + 1) * sizeof *headers);
    struct value_iter it;

    d->record = (struct batch_record){.timestamp = d->now,
                                      .key = json_get_bytes(&c->body, "key", &c->arena),
                                      .value = json_get_bytes(&c->body, "value", &c->arena)};
    if (!bytes_is_null(time) && datetime_parse(time, &d->record.timestamp) != 0)
        return err_set(e, LEAT_EINVAL, "timestamp: %s", datetime_why(time));
    if (n > 0)
        value_iter_init(&it, &given, d->arena);
    for (size_t i = 0; i < n; i++) {
        if (value_iter_next(&it, &headers[i].name, &v, e) != 1 || v.type != VALUE_TEXT)
            return err_set(e, LEAT_EINVAL, "the value of each header must be a string");
        headers[i].value = v.s;
    }
    if (format == FORMAT_MSGPACK && !bytes_is_null(d->record.value) && pack_value(d, e) != 0)
        return LEAT_EINVAL;
    return stored_record_pack(d, headers, n, e);
}

// Reads the record from its topic. If the job database lists the record as failed or late, a read
// error is not fatal, and only the dry run is skipped.
static int read_stored(struct server *s, struct hosted_job *j, struct evidence *ev, struct err *e)
{
    struct report r;

    report_open(&r, j->db, ev->arena);
    ev->trace = report_record(&r, ev->topic, ev->run.partition, ev->run.record.offset);
    int rc = report_close(&r, e);
    if (rc != 0)
        return rc;
    if (source_of(ev)->outbox.table != NULL)
        (void)err_set(&ev->run_error, LEAT_EUNSUPPORTED, "rows of an outbox cannot be read again");
    else if (source_of(ev)->postgres.address != NULL)
        (void)err_set(&ev->run_error, LEAT_EUNSUPPORTED,
                      "changes of a table in PostgreSQL cannot be read again");
    else if (ev->trace.parked_id != 0 && strcmp(ev->trace.class, "crash") == 0)
        (void)err_set(&ev->run_error, LEAT_EUNSUPPORTED, "it has crashed the server before");
    else
        rc = stored_record_read(s, &ev->run, e);
    if (rc == 0 || (ev->trace.parked_id == 0 && ev->trace.late_at == NULL))
        return rc;
    ev->run_error = *e;
    return 0;
}

// --- the evidence ---

struct attempt {
    struct hosted_job *hosted;
    struct dry_run *run;
};

// Runs the record through the job without committing. A dry run empties the job's caches, and needs
// only read permission, so dry runs are rate limited while the job is far behind.
static int run_on_worker(struct job *job, void *arg, struct err *e)
{
    const struct attempt *a = arg;
    struct job_status status;

    job_status(job, &status);
    if (status.state == JOB_RUNNING && status.lag > FAR_BEHIND_RECORDS &&
        clock_mono_ms(clock_system()) < a->hosted->next_try_ms)
        return err_set(e, LEAT_EBUSY, "it is catching up, and allows one dry run every %d seconds",
                       TRIES_APART_S);
    int rc = dry_run(job, a->run, e);
    a->hosted->next_try_ms = clock_mono_ms(clock_system()) + (int64_t)TRIES_APART_S * 1000;
    return rc;
}

static int gather(struct http_call *c, struct hosted_job *j, struct evidence *ev, struct err *e)
{
    bool typed = http_text(c, "value") != NULL || http_text(c, "key") != NULL;
    int64_t partition = http_int(c, "partition", typed ? j->shard : 0);
    int64_t offset = http_int(c, "offset", 0);

    ev->stored = http_member(c, "offset").type > VALUE_NULL;
    if (ev->stored == typed)
        return err_set(e, LEAT_EINVAL, "give either the offset of a record, or its value and key");
    if (partition < 0 || partition > INT32_MAX || offset < 0)
        return err_set(e, LEAT_EINVAL, "partition and offset must not be negative");
    if (j->plan == NULL)
        return err_set(e, LEAT_ECLOSED, "%s is not loaded; `leat status` shows the reason",
                       j->file);
    ev->run = (struct dry_run){.arena = ev->arena,
                               .topic = bytes_str(ev->topic),
                               .partition = (int32_t)partition,
                               .record.offset = offset,
                               .now = clock_wall_ms(clock_system())};
    const struct plan_source *source = source_of(ev);
    if (source == NULL)
        return 0;
    int rc =
        typed ? read_typed(c, &ev->run, source->format, e) : read_stored(api_server(c), j, ev, e);
    if (rc == 0 && ev->run_error.code == 0)
        ev->run_error.code =
            hosted_job_ask(j, run_on_worker, &(struct attempt){j, &ev->run}, &ev->run_error);
    api_job_status(c, j, &ev->status);
    return rc;
}

// --- the response ---

static void put_json(struct buf *out, const char *name, const char *json)
{
    json_put_raw(out, name, bytes_str(json != NULL ? json : "null"));
}

static void put_finding(struct buf *out, const char *name, int shard, struct verdict_finding f)
{
    if (f.code == NULL) {
        put_json(out, name, NULL);
        return;
    }
    json_put_open(out, name, '{');
    json_put_text(out, "code", f.code);
    json_put_text(out, "sentence", f.sentence);
    if (f.node >= 0)
        json_put_int(out, "node", f.node);
    if (f.parked != 0)
        parked_id_put(out, "parked", parked_id_of(shard, f.parked));
    json_put_close(out, '}');
}

static void put_results(const struct dry_node *n, struct buf *out)
{
    static const char *const targets[DRY_KINDS] = {[DRY_PASSED] = "port",
                                                   [DRY_ROW] = "table",
                                                   [DRY_EXPIRED] = "table",
                                                   [DRY_PUBLISHED] = "topic"};
    int64_t more = 0;

    for (int kind = 0; kind < DRY_KINDS; kind++)
        more += targets[kind] != NULL ? n->counts[kind] : 0;
    json_put_open(out, "results", '[');
    for (const struct dry_note *x = n->notes; x < n->notes + n->n_notes; x++) {
        if (targets[x->kind] == NULL)
            continue;
        json_put_open(out, NULL, '{');
        json_put_text(out, targets[x->kind], x->name);
        put_json(out, "key", x->key);
        put_json(out, "value", x->value);
        if (x->old != NULL)
            put_json(out, "old", x->old);
        json_put_close(out, '}');
        more--;
    }
    json_put_close(out, ']');
    json_put_int(out, "more", more);
}

static void put_operator(const struct evidence *ev, int node, struct buf *out)
{
    struct verdict_finding f = record_effect_at(ev, node);
    SCOPED(buf_deinit) struct buf what = BUF_EMPTY;

    explain_call(ev->plan, &ev->plan->nodes[node], &what);
    json_put_open(out, NULL, '{');
    json_put_int(out, "node", node);
    json_put_int(out, "line", ev->plan->nodes[node].line);
    json_put_text(out, "what", buf_cstr(&what));
    json_put_text(out, "code", f.code);
    json_put_text(out, "does", f.sentence);
    put_results(&ev->run.nodes[node], out);
    json_put_close(out, '}');
}

static void put_verdict(const struct evidence *ev, struct buf *out)
{
    struct verdict v = record_effect_of(ev);
    int shard = plan_is_sharded(ev->plan) ? ev->plan->shard.index : PARKED_NO_SHARD;
    bool tried = ev->run.nodes != NULL && ev->run_error.code == 0;

    json_put_open(out, NULL, '{');
    if (shard != PARKED_NO_SHARD)
        json_put_int(out, "shard", shard);
    put_finding(out, "answer", shard, v.answer);
    json_put_bool(out, "known", v.known);
    put_finding(out, "past", shard, v.past);
    put_finding(out, "now", shard, v.now);
    json_put_text(out, "remark", v.remark);
    json_put_time(out, "event_time", tried ? ev->run.time : INT64_MIN);
    json_put_open(out, "operators", '[');
    for (int i = 0; tried && i < ev->plan->n_nodes; i++)
        if (ev->run.nodes[i].reached)
            put_operator(ev, i, out);
    buf_append_str(out, "]}");
}

static int try_record(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct evidence ev = {.arena = &c->arena,
                          .plan = j->plan,
                          .topic = http_text(c, "topic"),
                          .expect = http_text(c, "expect")};

    TRY(gather(c, j, &ev, e));
    struct script_options like = server_settings(api_server(c))->script;

    like.shard_index = j->shard;
    bool has_file = server_job_has_file(api_server(c), j);
    struct plan *saved = has_file ? preview_load(j->file, &like, e) : NULL, *matched = NULL;
    if (saved != NULL && saved->is_automatic && j->db != NULL)
        (void)!deployment_load_matched(saved, j->db, &matched, &(struct err){0});
    ev.saved = !has_file ? j->plan : matched != NULL ? matched : saved;
    put_verdict(&ev, &c->answer.body);
    plan_free(matched);
    plan_free(saved);
    return 0;
}

// Returns the shard that reads the record, or -1 if the request does not determine one.
static int shard_of_record(struct http_call *c, const struct plan *p)
{
    int64_t partition =
        http_int(c, "partition", http_member(c, "offset").type > VALUE_NULL ? 0 : -1);
    struct bytes key = json_get_bytes(&c->body, "key", &c->arena);
    const char *topic = http_text(c, "topic");

    if (plan_is_broadcast_topic(p, bytes_str(topic)))
        return -1;
    if (partition >= 0 && partition <= INT32_MAX)
        return plan_shard_of_partition(p, (int32_t)partition);
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && strcmp(p->nodes[i].source.topic, topic) == 0 &&
            p->nodes[i].source.key_schema.subject != NULL)
            return -1;
    return bytes_is_null(key) ? -1 : plan_shard_of_key(p, key);
}

// Chooses the record's shard. Returns false if the handler must return.
static bool choose_shard(struct http_call *c)
{
    struct hosted_job *j = api_job(c);
    int shard = j != NULL && j->plan != NULL ? shard_of_record(c, j->plan) : -1;

    hosted_job_release(j);
    if (j == NULL)
        return false;
    if (c->shard == HTTP_ALL_SHARDS && shard >= 0)
        return fanout_choose_shard(c, shard);
    if (c->shard == HTTP_ALL_SHARDS)
        http_answer_problem(&c->answer, 400, "needs-shard",
                            "the job has %d shards, and this record does not select one by its key "
                            "or partition: add ?shard=N, or --shard N in a command",
                            c->n_shards);
    else if (shard >= 0 && shard != c->shard)
        http_answer_problem(&c->answer, 400, "parameter", "this record belongs to shard %d, not %d",
                            shard, c->shard);
    return !c->answer.problem;
}

static void try_in_shard(struct http_call *c)
{
    if (c->n_shards == 1 || choose_shard(c))
        api_serve_job(c);
}

const struct http_route route_job_try = {
    .verb = "POST",
    .path = "/v1/jobs/:job/try",
    .name = "try_record",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "Reports what is known about a record, and what each operator would do with it now. "
               "Tables and topics are not changed.",
    .members =
        {{"topic", HTTP_TEXT, "the record's topic", HTTP_REQUIRED},
         {"partition", HTTP_INT, "the record's partition; 0 by default", HTTP_OPTIONAL},
         {"offset", HTTP_INT, "the offset of a record that is in the topic", HTTP_OPTIONAL},
         {"value", HTTP_TEXT, "the value of a record that is not in the topic", HTTP_OPTIONAL},
         {"key", HTTP_TEXT, "the record's key; omit the value for a tombstone", HTTP_OPTIONAL},
         {"headers", HTTP_OBJECT, "the record's headers, each a string", HTTP_OPTIONAL},
         {"timestamp", HTTP_TEXT, "the record's timestamp; now by default", HTTP_OPTIONAL},
         {"expect", HTTP_TEXT, "the key of the row that the record should write", HTTP_OPTIONAL}},
    .shards = HTTP_SHARDS_EACH,
    .handle = try_in_shard,
    .arg = &(const struct job_handler){try_record},
};
