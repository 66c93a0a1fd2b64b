// SPDX-License-Identifier: Apache-2.0
//
// The places that no purge of a job reaches, which its report only lists.
#include "runtime/server/erasure/purge_stages.h"

#include "projections/erasure/erasure_table.h"
#include "projections/jobfile.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/plan/sinks/topic_pattern.h"
#include "runtime/server/server.h"

enum { PAGE_GROUPS = 100 };

static const char topic_advice[] =
    "Records stay until retention removes them, or a tombstone and compaction do.";

static void note(struct purge *p, const char *kind, const char *name, const char *advice)
{
    purge_note(p, &(struct purge_note){PURGE_OUTSIDE, kind, name, -1, NULL, advice});
}

// Returns the topic or pattern to which the node publishes records or replies, or NULL.
static const char *output_of(const struct plan_node *n)
{
    if (n->kind == NODE_TO)
        return n->to.topic;
    return plan_node_sink(n) != NULL ? plan_node_sink(n)->reply : NULL;
}

static bool writes(const struct plan *plan, const char *topic)
{
    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++)
        if (output_of(n) != NULL && topic_pattern_matches(output_of(n), topic))
            return true;
    return plan->errors.dead != NULL && strcmp(plan->errors.dead, topic) == 0;
}

static bool is_entity_topic(const struct plan *plan, const char *topic)
{
    const struct plan_commands *c = plan_commands(plan);

    return c != NULL &&
           (strcmp(topic, c->events_topic) == 0 || strcmp(topic, c->commands_topic) == 0);
}

// Returns whether a reader of the topic may have received the job's data.
static bool exposes(const struct plan *plan, const char *topic)
{
    return is_entity_topic(plan, topic) || writes(plan, topic);
}

static const char *advice_on(struct purge *p, const char *topic)
{
    const char *advice = topic_advice;
    struct hosted_job **jobs;

    for (size_t i = 0, n = server_jobs_lock(p->server, &jobs); i < n; i++)
        if (jobs[i]->plan != NULL && is_entity_topic(jobs[i]->plan, topic))
            advice = "A purge of the job that owns this topic covers it.";
    server_jobs_unlock(p->server);
    return advice;
}

static void note_own(struct purge *p, const struct plan *plan)
{
    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++)
        if (n->kind == NODE_SOURCE && !is_entity_topic(plan, n->source.topic))
            note(p, "input", n->source.topic,
                 n->source.postgres.address != NULL || n->source.outbox.table != NULL
                     ? "Delete the data in the source database."
                     : advice_on(p, n->source.topic));
    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++)
        if (output_of(n) != NULL && !is_entity_topic(plan, output_of(n)))
            note(p, n->kind == NODE_TO ? "output" : "replies", output_of(n),
                 advice_on(p, output_of(n)));
    for (const struct plan_node *n = NULL; (n = plan_next_sink(plan, n)) != NULL;)
        note(p, "sink", plan_node_sink(n)->name, "Erase the data in the receiving system.");
}

static int note_if_former(void *arg, struct db_stmt *row)
{
    struct purge *p = arg;
    const char *topic = (const char *)db_column_text(row, 0).p;

    if (!exposes(p->job->plan, topic))
        note(p, "output", topic, topic_advice);
    return 0;
}

// Notes the topics to which earlier code has published, on the job's thread.
static int note_former_outputs(struct job *j, void *arg, struct err *e)
{
    struct purge *p = arg;

    (void)j;
    int rc =
        db_each(jobfile_db(p->job->instance->store), OUTPUT_TOPICS_SQL, NULL, note_if_former, p, e);
    return rc < 0 ? rc : 0;
}

static bool reads_from(const struct plan *plan, const struct plan *other)
{
    for (const struct plan_node *n = other->nodes; n < other->nodes + other->n_nodes; n++)
        if (n->kind == NODE_SOURCE && exposes(plan, n->source.topic))
            return true;
    return false;
}

static void note_jobs(struct purge *p, const struct plan *plan)
{
    struct hosted_job **jobs;

    for (size_t i = 0, n = server_jobs_lock(p->server, &jobs); i < n; i++) {
        const struct plan *other = jobs[i]->plan;

        if (other == NULL)
            note(p, "job", jobs[i]->file, "It is not loaded, so its inputs are unknown.");
        else if (strcmp(other->job, plan->job) == 0)
            continue;
        else if (plan_commands(plan) != NULL && writes(other, plan_commands(plan)->commands_topic))
            note(p, "job", other->job,
                 "It sends commands to this job. Delete its rows or rebuild it, then purge it too. "
                 "Take a backup afterwards: after `leat restore --job` from an earlier one, it "
                 "misses the removed commands, and stops or sends them again.");
        else if (reads_from(plan, other))
            note(p, "job", other->job,
                 "It reads from this job. Delete its rows or rebuild it, then purge it too.");
    }
    server_jobs_unlock(p->server);
}

// Returns whether all groups could be listed.
static bool note_groups(struct purge *p, const struct plan *plan, struct broker *b)
{
    struct describe_groups *page;
    struct buf after = BUF_EMPTY;
    bool more = true;

    while (more && b != NULL &&
           describe_groups_page(b, after.n > 0 ? buf_bytes(&after) : BYTES_NULL, PAGE_GROUPS, &page,
                                NULL) == 0) {
        for (size_t i = 0; i < page->n; i++) {
            const struct described_group *g = &page->groups[i];

            for (size_t k = 0; k < g->n_offsets; k++)
                if (exposes(plan, g->offsets[k].topic))
                    note(p, "group", (const char *)g->id.p, "Its consumers may have copies.");
            after.n = 0;
            buf_append_bytes(&after, g->id);
        }
        more = page->more;
        describe_groups_free(page);
    }
    buf_deinit(&after);
    return !more;
}

int purge_note_outside(struct purge *p, struct err *e)
{
    const struct plan *plan = p->job->plan;
    bool has_entities = plan_commands(plan) != NULL;

    note(p, "backups", "",
         has_entities ? "Earlier ones keep the data. Save `leat purge JOB --export` for a restore."
                      : "Earlier ones keep the data.");
    note_own(p, plan);
    int rc = hosted_job_ask(p->job, note_former_outputs, p, e);
    note(p, "former", "",
         "Sinks that were removed, and the inputs and outputs of earlier versions, keep their "
         "data.");
    note_jobs(p, plan);
    if (!note_groups(p, plan, p->host->home->broker))
        note(p, "groups", "", "They could not be listed. Their consumers may have copies.");
    note(p, "replays", "",
         "A running or killed `leat replay`, `why` or `query --at` has a copy in $TMPDIR/leat-*. "
         "`leat purge` removes only those of killed ones, of its own user, in its own $TMPDIR.");
    note(p, "other", "",
         has_entities
             ? "Ids, callers, idempotency keys, other entities' events, what clients have "
               "read, the server's log, and free disk blocks. The search for kept values "
               "can miss short, cut or hashed ones, in operators' state and in rows that need "
               "other input."
             : "Live rows, what clients have read, the server's log, and free disk blocks.");
    return rc;
}
