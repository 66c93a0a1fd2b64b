// SPDX-License-Identifier: Apache-2.0
//
// Adds, updates and removes a KIP-848 group's members and regexes, and notes what must be stored.
#include "runtime/base/heap.h"
#include "runtime/broker/groups/consumer_group.h"

// --- the group ---
struct consumer_group *consumer_group_new(void)
{
    struct consumer_group *g = heap_zalloc(sizeof *g);

    g->retry_at = INT64_MAX;
    g->epochs_changed = ++g->changes;
    list_init(&g->gone);
    list_init(&g->held);
    return g;
}

void consumer_group_free(struct consumer_group *g)
{
    if (g == NULL)
        return;
    ASSERT(list_empty(&g->held));
    while (g->n_members > 0)
        consumer_forget(g, g->members[0]);
    while (g->n_patterns > 0)
        consumer_pattern_forget(g, &g->patterns[0]);
    g->saved = g->changes;
    consumer_group_prune(g);
    heap_free(g->members);
    heap_free(g->patterns);
    heap_free(g->issued_ids);
    heap_free(g);
}

void consumer_group_bump_epoch(struct consumer_group *g)
{
    g->epoch = g->epoch < INT32_MAX ? g->epoch + 1 : 1; // may wrap: epochs are never ordered
    g->epochs_changed = ++g->changes;
}

void consumer_group_keep_free(const struct consumer_group *g, struct assignment *a)
{
    for (int i = 0; i < g->n_members && a->n > 0; i++) {
        assignment_remove_all(a, &g->members[i]->assigned);
        assignment_remove_all(a, &g->members[i]->revoking);
    }
}

static void note_gone(struct consumer_group *g, struct bytes name, bool is_pattern)
{
    struct consumer_gone *gone = heap_zalloc(sizeof *gone);

    group_bytes_set(&gone->name, name);
    gone->is_pattern = is_pattern;
    gone->changed = ++g->changes;
    list_push(&g->gone, &gone->link);
    g->n_gone++;
}

void consumer_group_prune(struct consumer_group *g)
{
    while (g->n_gone > 0) {
        struct consumer_gone *gone = container_of(g->gone.next, struct consumer_gone, link);

        if (gone->changed > g->saved)
            break;
        list_remove(&gone->link);
        g->n_gone--;
        group_bytes_set(&gone->name, BYTES_NULL);
        heap_free(gone);
    }
}

// --- members ---
struct consumer *consumer_find(const struct consumer_group *g, struct bytes id)
{
    for (int i = 0; i < g->n_members; i++)
        if (bytes_eq(g->members[i]->id, id))
            return g->members[i];
    return NULL;
}

struct consumer *consumer_by_instance(const struct consumer_group *g, struct bytes instance)
{
    for (int i = 0; i < g->n_members && !bytes_is_null(instance); i++)
        if (!bytes_is_null(g->members[i]->instance) && bytes_eq(g->members[i]->instance, instance))
            return g->members[i];
    return NULL;
}

int16_t consumer_identify(const struct consumer_group *g, struct bytes id, struct bytes instance,
                          struct consumer **out)
{
    *out = bytes_is_null(instance) ? consumer_find(g, id) : consumer_by_instance(g, instance);
    if (*out == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    return bytes_eq((*out)->id, id) ? KAFKA_OK : KAFKA_FENCED_INSTANCE_ID;
}

static void set_id(struct consumer_group *g, struct consumer *m, struct bytes id)
{
    group_bytes_set(&m->id, id);
    m->details_changed = m->target_changed = m->state_changed = ++g->changes;
}

struct consumer *consumer_add(struct consumer_group *g, struct bytes id)
{
    struct consumer *m = heap_zalloc(sizeof *m);

    set_id(g, m, id);
    group_bytes_set(&m->client_id, bytes_str(""));
    group_bytes_set(&m->client_host, bytes_str(""));
    m->rebalance_deadline = INT64_MAX;
    g->members = heap_realloc(g->members, (size_t)(g->n_members + 1) * sizeof(struct consumer *));
    g->members[g->n_members++] = m;
    return m;
}

void consumer_rename(struct consumer_group *g, struct consumer *m, struct bytes id)
{
    note_gone(g, m->id, false);
    set_id(g, m, id);
}

// Updates a string field and returns whether it changed. In a heartbeat, null means unchanged.
static bool update_text(struct bytes *text, struct bytes to)
{
    if (bytes_is_null(to) || (!bytes_is_null(*text) && bytes_eq(*text, to)))
        return false;
    group_bytes_set(text, to);
    return true;
}

static bool update_subscription(struct consumer *m,
                                const struct consumer_group_heartbeat_request *q)
{
    bool whole = q->member_epoch == EPOCH_JOIN; // a join replaces the whole subscription
    bool changed = false;

    if (whole || q->subscribed_topic_names.n >= 0)
        changed = topic_names_set(&m->topics, q->subscribed_topic_names.items,
                                  q->subscribed_topic_names.n);
    if (whole || !bytes_is_null(q->subscribed_topic_regex)) {
        changed |= !bytes_eq(m->pattern, q->subscribed_topic_regex);
        group_bytes_set(&m->pattern,
                        q->subscribed_topic_regex.n > 0 ? q->subscribed_topic_regex : BYTES_NULL);
    }
    if (whole || !bytes_is_null(q->server_assignor)) {
        changed |= !bytes_eq(m->assignor, q->server_assignor);
        group_bytes_set(&m->assignor, q->server_assignor);
    }
    return changed;
}

bool consumer_update(struct consumer_group *g, struct consumer *m,
                     const struct consumer_heartbeat *h)
{
    bool affects_target = update_subscription(m, &h->q);
    bool changed = affects_target || m->classic.session_ms != h->classic.session_ms;

    m->classic.session_ms = h->classic.session_ms;
    changed |= update_text(&m->classic.protocol.name, h->classic.protocol.name);
    changed |= update_text(&m->classic.protocol.metadata, h->classic.protocol.metadata);
    changed |= update_text(&m->instance, h->q.instance_id);
    changed |= update_text(&m->rack, h->q.rack_id);
    changed |= update_text(&m->client_id, h->client_id);
    changed |= update_text(&m->client_host, h->client_host);
    if (h->q.rebalance_timeout_ms >= 0) {
        changed |= m->rebalance_ms != h->q.rebalance_timeout_ms;
        m->rebalance_ms = h->q.rebalance_timeout_ms;
    }
    if (changed)
        m->details_changed = ++g->changes;
    return affects_target;
}

bool consumer_fits(const struct consumer_group *g, const struct consumer *m,
                   const struct consumer_heartbeat *h)
{
    size_t n = h->classic.protocol.metadata.n +
               topic_names_size(h->q.subscribed_topic_names.items, h->q.subscribed_topic_names.n);

    for (int i = 0; i < g->n_members && n > 0; i++)
        if (g->members[i] != m)
            n += g->members[i]->classic.protocol.metadata.n + g->members[i]->topics.n_bytes;
    return n <= GROUP_BYTES_MAX;
}

bool consumer_is_classic(const struct consumer *m)
{
    return m->classic.session_ms > 0;
}

void consumer_touch(struct consumer *m, const struct consumer_env *w)
{
    m->session_deadline = w->now + (consumer_is_classic(m) ? m->classic.session_ms : w->session_ms);
}

void consumer_remove(struct consumer_group *g, struct consumer *m)
{
    note_gone(g, m->id, false);
    consumer_forget(g, m);
    consumer_patterns_remove_unused(g);
    consumer_group_bump_epoch(g);
}

void consumer_forget(struct consumer_group *g, struct consumer *m)
{
    struct bytes *texts[] = {&m->id,
                             &m->client_id,
                             &m->client_host,
                             &m->instance,
                             &m->rack,
                             &m->pattern,
                             &m->assignor,
                             &m->classic.protocol.name,
                             &m->classic.protocol.metadata};
    int at = 0;

    while (g->members[at] != m)
        at++;
    g->members[at] = g->members[--g->n_members];
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        group_bytes_set(texts[i], BYTES_NULL);
    topic_names_clear(&m->topics);
    assignment_clear(&m->target);
    assignment_clear(&m->assigned);
    assignment_clear(&m->revoking);
    heap_free(m);
}

// --- patterns ---
struct consumer_pattern *consumer_pattern_find(const struct consumer_group *g, struct bytes text)
{
    for (int i = 0; i < g->n_patterns; i++)
        if (bytes_eq(g->patterns[i].text, text))
            return &g->patterns[i];
    return NULL;
}

struct consumer_pattern *consumer_pattern_ensure(struct consumer_group *g, struct bytes text)
{
    struct consumer_pattern *p = consumer_pattern_find(g, text);

    if (p != NULL)
        return p;
    g->patterns = heap_realloc(g->patterns, (size_t)(g->n_patterns + 1) * sizeof *p);
    p = &g->patterns[g->n_patterns++];
    *p = (struct consumer_pattern){.changed = ++g->changes};
    group_bytes_set(&p->text, text);
    return p;
}

void consumer_pattern_forget(struct consumer_group *g, struct consumer_pattern *p)
{
    group_bytes_set(&p->text, BYTES_NULL);
    topic_names_clear(&p->topics);
    *p = g->patterns[--g->n_patterns];
}

void consumer_patterns_remove_unused(struct consumer_group *g)
{
    for (int k = g->n_patterns - 1; k >= 0; k--) {
        bool used = false;

        for (int i = 0; !used && i < g->n_members; i++)
            used = bytes_eq(g->members[i]->pattern, g->patterns[k].text);
        if (used)
            continue;
        note_gone(g, g->patterns[k].text, true);
        consumer_pattern_forget(g, &g->patterns[k]);
    }
}
