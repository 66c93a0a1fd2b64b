// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/lint/plan_lint_shard_outputs.h"

#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/sinks/topic_pattern.h"

// Returns an operator downstream of the source that waits for the watermark, or NULL.
static const struct plan_node *event_time_user(const struct plan *p, int source)
{
    for (int i = source; i < p->n_nodes; i++)
        if ((p->nodes[i].traits.waits != NULL || plan_is_stream_join(&p->nodes[i])) &&
            plan_reaches(p, source, i))
            return &p->nodes[i];
    return NULL;
}

void plan_lint_shard_outputs(const struct plan *writer, const struct plan *reader,
                             struct diagnostics *list)
{
    for (const struct plan_node *to = writer->nodes; to < writer->nodes + writer->n_nodes; to++) {
        for (int i = 0; to->key_flow != NULL && to->key_flow->is_replaced && i < reader->n_nodes;
             i++) {
            const struct plan_source *s = &reader->nodes[i].source;
            bool reads = reader->nodes[i].kind == NODE_SOURCE && s->outbox.table == NULL &&
                         s->postgres.address == NULL && plan_node_publishes(to, s->topic);
            const struct plan_node *user = reads ? event_time_user(reader, i) : NULL;

            if (user != NULL)
                warn_at(
                    CODE("shard-outputs-late"), list, writer->file, to->line,
                    "in to: all shards write each partition of topic %s, because it gets another "
                    "key, so %s on line %d of job %s takes the records of a slower shard as late. "
                    "Run job %s without shards, or keep the key of its input",
                    s->topic, plan_node_word(user), user->line, reader->job, writer->job);
        }
    }
}
