// SPDX-License-Identifier: Apache-2.0
//
// Feature gating: finds the lowest feature level whose releases run a job as this one does.
#include "runtime/plan/editions/editions.h"

#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/path_patterns.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/schemas/plan_protobuf.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"

static bool declares_bytes(const struct type *t)
{
    for (size_t i = 0; t != NULL && i < t->n_fields; i++)
        if (declares_bytes(t->fields[i].type))
            return true;
    return t != NULL && (t->kind == TYPE_BYTES || declares_bytes(t->element));
}

static bool has_new_setting(const struct plan_node *n)
{
    const struct plan_http *http = plan_node_http(n);
    const struct postgres_target *append = plan_postgres_append(n);

    if (append != NULL && (append->operation_column != NULL || append->key_column != NULL))
        return true;
    if (http != NULL)
        return plan_http_has_encoding(http) || http->sends_delete ||
               (http->path != NULL && strchr(http->path, '?') != NULL);
    if (plan_node_entity(n) != NULL)
        return plan_node_entity(n)->evolve == NULL; // level 1 requires it
    return n->kind == NODE_SOURCE ? n->source.outbox.after == OUTBOX_BACKUP : plan_appends_ids(n);
}

// Level 1 rejects the settings `edition`, `page`, `rows` and `timeout`, after = "backup" and the
// types `bytes` and `delivery_id`, and runs every job under the default edition.
static bool needs_job_language_2(const struct plan *p)
{
    const struct plan_commands *commands = plan_commands(p);

    for (int i = 0; commands != NULL && i < commands->n; i++)
        if (declares_bytes(commands->items[i].params.type) ||
            value_is_object(&commands->items[i].defaults))
            return true;
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].n_key > 0 && p->tables[i].key[0].was_split)
            return true;
    for (const struct plan_query *q = p->queries; q < p->queries + p->n_queries; q++)
        if (q->page != NULL || q->all_rows || q->timeout_ms != 0)
            return true;
    for (int i = 0; i < p->n_nodes; i++)
        if (has_new_setting(&p->nodes[i]))
            return true;
    return p->edition_origin == EDITION_DECLARED || p->edition != EDITION_DEFAULT ||
           p->commit.delay_ms >= 0 || plan_paths_overlap(p) || plan_protobuf_reads_name(p) ||
           plan_protobuf_has_similar_names(p);
}

static void require_level(int *level, bool applies, int needed)
{
    if (applies && needed > *level)
        *level = needed;
}

int plan_feature_level(const struct plan *p)
{
    int level = FEATURE_LEVEL_FIRST;

    require_level(&level, needs_job_language_2(p), LEVEL_OF(JOB_LANGUAGE));
    require_level(&level, p->edition >= 5, LEVEL_OF(EDITION_5));
    require_level(&level, p->is_automatic, LEVEL_OF(CODE_STAMP));
    require_level(&level, plan_has_end_users(p), LEVEL_OF(END_USERS));
    require_level(&level, p->page_size != PAGES_AUTO, LEVEL_OF(SMALL_PAGES));
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        require_level(&level, t->n_search > 0, LEVEL_OF(SEARCH_INDEX));
        require_level(&level, t->select != NULL && plan_is_sharded(p), LEVEL_OF(SHARD_PARTS));
    }
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_entity *entity = plan_node_entity(n);

        require_level(&level, true, n->word->level);
        require_level(&level, n->key_flow != NULL && n->key_flow->is_by_partition,
                      LEVEL_OF(SHARD_PARTS));
        if (entity == NULL)
            continue;
        require_level(&level, entity->events.type != NULL || plan_follows(p, RULE_EVENT_TYPES),
                      LEVEL_OF(EVENT_TYPES));
        require_level(&level, entity->personal != NULL, LEVEL_OF(ERASURES));
    }
    return level;
}
