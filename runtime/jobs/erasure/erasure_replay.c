// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/erasure_replay.h"

#include <poll.h>
#include <unistd.h>

#include "projections/deploy/primary_version_reader.h"
#include "projections/jobfile_internal.h"
#include "projections/restore/stored_reused_offsets.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/broker/broker.h"
#include "runtime/datadir/job_path.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/erasure/erasures.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/log/partition.h"
#include "runtime/datadir/layout.h"

enum { PAGE_ROWS = 1024, POLL_MS = 5, FLUSH_MS_MAX = 60000 };

// One comparison of the list with the job, on the job's thread.
struct pass {
    struct erasure_replay *replay;
    struct job *job;
    struct partition *commands; // NULL once the commands have been sent
    struct arena arena;
};

static int read_applied(struct store *s, struct erasure_list *l, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = db_query_append(jobfile_of(s)->db,
                             "SELECT value FROM _leat_meta WHERE name = '" APPLIED_ERASURES "'",
                             NULL, &text, e);

    if (rc == 1)
        rc = erasure_list_read(l, buf_bytes(&text), e);
    buf_deinit(&text);
    return rc;
}

static int write_applied(void *list, struct store *s, struct store_commit *c, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = erasure_list_write(list, &text, e);

    (void)c;
    if (rc == 0)
        rc = jf_meta_put_text(jobfile_of(s), APPLIED_ERASURES, buf_bytes(&text), e);
    buf_deinit(&text);
    return rc;
}

// Adds the job's erasures since the last pass.
static int load(struct pass *p, struct err *e)
{
    struct erasure_replay *r = p->replay;
    struct erasure_page page = {.after = r->loaded - 1,
                                .through = INT64_MAX,
                                .n = r->has_senders && r->next > 0 ? 1 : PAGE_ROWS};
    int rc = r->next == 0 ? read_applied(p->job->store, &r->applied, e) : 0;

    while (rc == 0 && page.n > 0) {
        rc = job_erasures_list(p->job, &page, &r->list.arena, e);
        for (size_t i = 0; i < page.n; i++) {
            struct erasure *row = &page.items[i];

            (void)hashmap_put(&r->by_uid, row->uid, row);
            (void)hashmap_put(&r->by_entity, erasure_entity_key(row->entity, row->id, &p->arena),
                              row);
        }
    }
    r->loaded = page.after + 1;
    return rc;
}

// Waits for the disk. Only after that does the job's lag include the commands.
static int await_flush(const struct partition *commands, struct err *e)
{
    int64_t end = partition_end(commands);

    for (int ms = 0; partition_hw(commands) < end; ms += POLL_MS) {
        if (ms > FLUSH_MS_MAX)
            return err_set(e, LEAT_ETIMEDOUT, "the commands do not reach the disk");
        (void)poll(NULL, 0, POLL_MS);
    }
    return 0;
}

// As a request, a command that fails neither stops the job nor outlasts the purge.
static int send_command(struct pass *p, const struct listed_erasure *x, struct err *e)
{
    const uint64_t *token = &decider_of(&p->job->run)->restore_token;
    const struct header headers[] = {
        {BYTES_LIT(COMMAND_HEADER_RESTORE), bytes_of(token, sizeof *token)},
        {BYTES_LIT(COMMAND_HEADER_REQUEST),
         bytes_str(plan_commands(p->job->plan)->commands_topic)}};
    int64_t *offset = arena_alloc(&p->replay->list.arena, sizeof *offset);
    struct append_result result = {0};
    struct buf text = BUF_EMPTY;
    struct bytes batch = BYTES_NULL;
    struct batch_builder b;
    struct batch_header h;
    int rc = erasure_list_write_item(x, &text, e);

    ASSERT(*token != 0); // invariant 14
    batch_builder_init(&b);
    batch_builder_add(&b, job_clock(p->job), x->id, buf_bytes(&text), headers, ARRAY_LEN(headers));
    if (rc == 0)
        rc = batch_builder_finish(&b, CODEC_NONE, &batch, e);
    buf_clear(&text);
    buf_append_bytes(&text, batch);
    if (rc == 0)
        rc = batch_read(batch, &h, e);
    if (rc == 0)
        rc = partition_append(p->commands, text.p, &h, &result, e);
    if (rc == LEAT_EBUSY && (rc = await_flush(p->commands, e)) == 0)
        rc = partition_append(p->commands, text.p, &h, &result, e);
    *offset = result.end_offset - 1;
    (void)hashmap_put(&p->replay->offsets, x->uid, offset);
    batch_builder_deinit(&b);
    buf_deinit(&text);
    return rc;
}

static int explain_failure(struct pass *p, const struct listed_erasure *x, struct err *e)
{
    const int64_t *offset = hashmap_get(&p->replay->offsets, x->uid);
    const char *why = NULL;

    (void)!db_query_text(
        jobfile_of(p->job->store)->db,
        "SELECT nullif(message, '') FROM _leat_parked WHERE topic = ?1 AND offset = ?2"
        " UNION ALL SELECT detail FROM _leat_results WHERE offset = ?2",
        DB_ARGS(db_str(plan_commands(p->job->plan)->commands_topic),
                db_int(offset != NULL ? *offset : -1)),
        &p->arena, &why, e);
    return err_set(e, LEAT_ESTOPPED, "%.*s \"%.*s\" cannot be erased: %s", BYTES_FMT(x->entity),
                   BYTES_FMT(x->id), why != NULL ? why : "a parked record blocks it");
}

static void add_absent(struct erasure_replay *r, const struct listed_erasure *x, int64_t version)
{
    struct erasure *all = r->absent.items;

    if (all == NULL)
        all = r->absent.items = arena_alloc(r->absent_arena, r->list.n * sizeof *all);
    all[r->absent.n++] = (struct erasure){.sequence = INT64_MAX,
                                          .entity = arena_copy(r->absent_arena, x->entity),
                                          .id = arena_copy(r->absent_arena, x->id),
                                          .version = version,
                                          .command_offset = -1,
                                          .at = INT64_MAX,
                                          .fields = arena_copy(r->absent_arena, x->fields)};
}

// Returns 1 if the erasure has yet to happen, and has something to erase.
static int is_due(struct pass *p, const struct listed_erasure *x, struct err *e)
{
    const struct erasure *last =
        hashmap_get(&p->replay->by_entity, erasure_entity_key(x->entity, x->id, &p->arena));
    struct buf state = BUF_EMPTY;
    bool happens_once = !fail_switch("restore_erases_twice");
    int64_t version = 0;

    if (happens_once && (x->is_applied || hashmap_get(&p->replay->by_uid, x->uid) != NULL))
        return 0;
    int rc = job_entity_state(p->job, x->entity, x->id, &version, &state, e);
    buf_deinit(&state);
    if (rc != 0)
        return rc;
    if (version <= (last != NULL ? last->version : 0)) {
        add_absent(p->replay, x, version);
        return 0;
    }
    if (happens_once && hashmap_get(&p->replay->applied.by_uid, x->uid) != NULL)
        return 0;
    if (version != x->version)
        warn_job(CODE("erasure-repeated"), p->job->plan->job,
                 "%.*s \"%.*s\" was erased at version %lld, but has version %lld here. Its erasing "
                 "events are repeated unchanged: check any amounts in them",
                 BYTES_FMT(x->entity), BYTES_FMT(x->id), (long long)x->version, (long long)version);
    return 1;
}

static int send_due(struct pass *p, struct err *e)
{
    struct erasure_replay *r = p->replay;
    struct hashmap sent = {0}; // by entity
    int rc = 0;

    decider_of(&p->job->run)->restore_token = random_entropy_u64() | 1U;
    while (rc == 0 && r->next < r->list.n && (sent.n == 0 || !r->has_senders)) {
        const struct listed_erasure *x = r->list.items[r->next++];

        rc = is_due(p, x, e);
        if (rc == 1)
            rc = hashmap_put(&sent, erasure_entity_key(x->entity, x->id, &p->arena), p) == NULL
                     ? send_command(p, x, e)
                     : 0;
    }
    hashmap_deinit(&sent);
    return rc == 0 ? await_flush(p->commands, e) : rc;
}

static int write_results(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct pass *p = arg;
    struct erasure_replay *r = p->replay;
    int rc = 0;

    for (size_t i = 0; i < r->list.n && rc == 0; i++) {
        const struct listed_erasure *x = r->list.items[i];
        struct erasure *row = hashmap_get(&p->replay->by_uid, x->uid);

        if (row == NULL) {
            erasure_list_add(&r->applied, x)->is_applied = true;
            row =
                hashmap_get(&p->replay->by_entity, erasure_entity_key(x->entity, x->id, &p->arena));
        }
        if (row != NULL && erasure_fields_merge(&row->fields, x->fields, &p->arena))
            rc = db_query_run(
                jobfile_of(s)->db,
                "UPDATE _leat_erasures SET fields = ?2, purged_at = NULL WHERE sequence = ?1",
                DB_ARGS(db_int(row->sequence), db_text(row->fields)), e);
    }
    (void)erasure_list_add_declared(&r->applied, p->job->plan);
    if (rc == 0 && r->applied.n > 0)
        rc = write_applied(&r->applied, s, c, e);
    return rc == 0 ? job_erasures_load(p->job, e) : rc;
}

static int finish_all(struct pass *p, struct err *e)
{
    for (size_t i = 0; i < p->replay->list.n; i++) {
        const struct listed_erasure *x = p->replay->list.items[i];

        if (hashmap_get(&p->replay->offsets, x->uid) != NULL &&
            hashmap_get(&p->replay->by_uid, x->uid) == NULL)
            return explain_failure(p, x, e);
    }
    return job_transact(
        p->job,
        &(struct job_transaction){.now = job_clock(p->job), .write = write_results, .arg = p}, e);
}

static int run_pass(struct job *j, void *arg, struct err *e)
{
    struct pass *p = arg;

    p->job = j;
    int rc = load(p, e);
    if (rc == 0)
        rc = p->commands != NULL ? send_due(p, e) : finish_all(p, e);
    arena_deinit(&p->arena);
    return rc;
}

int erasure_replay_send(struct erasure_replay *r, struct hosted_job *j, struct broker *b,
                        struct err *e)
{
    struct slot *slot = NULL;

    r->applied.job = r->list.job;
    r->applied.cluster = r->list.cluster;
    if (plan_commands(j->plan) == NULL)
        return err_set(e, LEAT_ESTOPPED, "its running version has no entities");
    int rc = broker_partition(b, bytes_str(plan_commands(j->plan)->commands_topic), 0, &slot, e);
    if (rc != 0)
        return rc;
    rc = hosted_job_ask(j, run_pass,
                        &(struct pass){.replay = r, .commands = broker_slot_partition(slot)}, e);
    broker_slot_release(slot);
    return rc;
}

int erasure_replay_finish(struct erasure_replay *r, struct hosted_job *j, struct err *e)
{
    return hosted_job_ask(j, run_pass, &(struct pass){.replay = r}, e);
}

void erasure_replay_deinit(struct erasure_replay *r)
{
    erasure_list_deinit(&r->list);
    erasure_list_deinit(&r->applied);
    hashmap_deinit(&r->offsets);
    hashmap_deinit(&r->by_uid);
    hashmap_deinit(&r->by_entity);
}

// --- the stored lists afterwards ---

static int mask_applied(struct job *j, void *list, struct err *e)
{
    int rc = read_applied(j->store, list, e);

    if (rc != 0 || !erasure_list_add_declared(list, j->plan))
        return rc;
    return job_transact(
        j, &(struct job_transaction){.now = job_clock(j), .write = write_applied, .arg = list}, e);
}

int purge_restored_lists(struct purge *p, struct err *e)
{
    struct erasure_list applied = {0}, stored = {0};
    const char *path =
        arena_printf(&stored.arena, PATH_JOB_ERASURES, p->host->data_dir, p->job->plan->job);
    int rc = access(path, F_OK) == 0 ? erasure_list_load(&stored, path, e) : 0;

    if (rc == 0 && !p->is_preview && erasure_list_add_declared(&stored, p->job->plan))
        rc = erasure_list_store(&stored, p->host->data_dir, e);
    if (rc == 0 && !p->is_preview && plan_commands(p->job->plan) != NULL)
        rc = hosted_job_ask(p->job, mask_applied, &applied, e);
    erasure_list_deinit(&applied);
    erasure_list_deinit(&stored);
    return rc;
}

int erasure_replay_inherit(const char *data_dir, const struct plan *p, int runs, struct store *s,
                           struct err *e)
{
    if (plan_commands(p) == NULL || runs == 0 || runs == p->version)
        return 0;

    char *path = job_version_path(data_dir, p->job, runs);
    struct buf text = BUF_EMPTY;

    primary_file_meta(path, APPLIED_ERASURES, &text);
    int rc = text.n > 0 ? restored_meta_extend(s, APPLIED_ERASURES, buf_bytes(&text), e) : 0;
    buf_deinit(&text);
    heap_free(path);
    return rc;
}
