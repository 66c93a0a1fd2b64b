// SPDX-License-Identifier: Apache-2.0
//
// The indexes of the metadata image over its topics, and the rules for topic names. Creating,
// deleting or finding a topic never visits the other topics.
#include "runtime/broker/metadata/metadata.h"

#include <ctype.h>

#include "runtime/auth/state_log_access.h"
#include "runtime/base/heap.h"

static const char *const internal_names[] = {"__consumer_offsets", "__transaction_state",
                                             "__share_group_state"};

bool metadata_is_internal(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(internal_names); i++)
        if (bytes_eq_str(name, internal_names[i]))
            return true;
    return false;
}

// Returns a name as Kafka's metrics spell it, with '_' for each '.'. The result points into `out`.
static struct bytes metric_name(struct bytes name, uint8_t out[TOPIC_NAME_MAX])
{
    ASSERT(name.n <= TOPIC_NAME_MAX);
    for (size_t i = 0; i < name.n; i++)
        out[i] = name.p[i] == '.' ? '_' : name.p[i];
    return bytes_of(out, name.n);
}

// --- indexes ---

void metadata_index_add(struct metadata *m, struct topic *t)
{
    struct bytes name = bytes_str(t->name);
    uint8_t text[TOPIC_NAME_MAX];
    void *old = hashmap_put(&m->by_name, name, t);

    ASSERT(old == NULL);
    old = hashmap_put(&m->by_id, bytes_of(t->id.b, sizeof t->id.b), t);
    ASSERT(old == NULL);
    hashmap_put(&m->by_metric_name, metric_name(name, text), t);
    ordered_set_add(&m->in_order, &t->in_order, name);
    m->n_partitions += t->n_partitions;
    authorizer_set_client_topic(m->authorizer, t->name, !t->internal);
}

void metadata_index_remove(struct metadata *m, struct topic *t)
{
    uint8_t text[TOPIC_NAME_MAX];
    struct bytes key = metric_name(bytes_str(t->name), text);

    hashmap_remove(&m->by_name, bytes_str(t->name));
    hashmap_remove(&m->by_id, bytes_of(t->id.b, sizeof t->id.b));
    if (hashmap_get(&m->by_metric_name, key) == t) // an old topic may collide with an internal one
        hashmap_remove(&m->by_metric_name, key);
    ordered_set_remove(&m->in_order, &t->in_order);
    m->n_partitions -= t->n_partitions;
    authorizer_set_client_topic(m->authorizer, t->name, false);
}

struct topic **metadata_topics_page(struct metadata *m, struct bytes after, size_t limit, size_t *n)
{
    pthread_mutex_lock(&m->lock);
    size_t room = limit < m->by_name.n ? limit : m->by_name.n;
    struct topic **all = (struct topic **)heap_alloc(room * sizeof(struct topic *));

    *n = 0;
    for (struct ordered_node *node = ordered_set_after(&m->in_order, after);
         node != NULL && *n < room; node = ordered_set_after(&m->in_order, node->key))
        all[(*n)++] = container_of(node, struct topic, in_order);
    pthread_mutex_unlock(&m->lock);
    return all;
}

struct topic **metadata_topics(struct metadata *m, size_t *n)
{
    return metadata_topics_page(m, BYTES_NULL, SIZE_MAX, n);
}

// --- names ---

int metadata_check_spelling(struct bytes name, struct err *e)
{
    if (name.n == 0 || name.n > TOPIC_NAME_MAX || bytes_eq_str(name, ".") ||
        bytes_eq_str(name, ".."))
        return err_set(e, LEAT_EINVAL,
                       "a topic name must have 1 to %d characters and must not be . or ..",
                       TOPIC_NAME_MAX);
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.p[i]) && name.p[i] != '.' && name.p[i] != '_' && name.p[i] != '-')
            return err_set(e, LEAT_EINVAL,
                           "a topic name may contain only ASCII letters, digits, '.', '_' and '-'");
    return 0;
}

int metadata_check_name(struct metadata *m, struct bytes name, struct err *e)
{
    int rc = metadata_check_spelling(name, e);
    uint8_t text[TOPIC_NAME_MAX];

    if (rc < 0)
        return rc;
    struct bytes key = metric_name(name, text);

    if (metadata_is_internal(key) && !bytes_eq(key, name))
        return err_set(e, LEAT_EINVAL, "the topic name %.*s collides with the internal topic %.*s",
                       BYTES_FMT(name), BYTES_FMT(key));
    pthread_mutex_lock(&m->lock);
    const struct topic *t = hashmap_get(&m->by_metric_name, key);

    if (t != NULL && !bytes_eq_str(name, t->name))
        rc = err_set(e, LEAT_EINVAL, "the topic name %.*s collides with the topic %s",
                     BYTES_FMT(name), t->name);
    pthread_mutex_unlock(&m->lock);
    return rc;
}
