// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/quotas.h"

#include "runtime/base/heap.h"
#include "runtime/base/keyed_hash.h"
#include "runtime/base/number.h"
#include "runtime/broker/token_bucket.h"

// A client's usage, keyed by a seeded hash of its names, since an id may be 32 KiB long.
struct client {
    struct link link;
    uint64_t hash;
    struct token_bucket buckets[QUOTA_KINDS];
};

const char *const quota_keys[QUOTA_KINDS] = {"producer_byte_rate", "consumer_byte_rate"};
const char *const quota_type_names[QUOTA_TYPES] = {"user", "client-id"};

enum part { ABSENT, DEFAULT, NAMED };

// The levels in order of precedence, each with its part for the user and for the client id.
static const enum part levels[][QUOTA_TYPES] = {
    {NAMED, NAMED},     {NAMED, DEFAULT},  {NAMED, ABSENT}, {DEFAULT, NAMED},
    {DEFAULT, DEFAULT}, {DEFAULT, ABSENT}, {ABSENT, NAMED}, {ABSENT, DEFAULT},
};

void quotas_init(struct quotas *q, const struct resources *stored, uint64_t seed)
{
    *q = (struct quotas){.stored = stored};
    hashmap_init(&q->clients, seed);
    list_init(&q->by_use);
    quotas_refresh(q);
}

static void evict_down_to(struct quotas *q, size_t n)
{
    while (q->clients.n > n) {
        struct client *c = container_of(list_pop(&q->by_use), struct client, link);
        heap_free(hashmap_remove(&q->clients, bytes_of(&c->hash, sizeof c->hash)));
    }
}

void quotas_deinit(struct quotas *q)
{
    evict_down_to(q, 0);
    hashmap_deinit(&q->clients);
    buf_deinit(&q->name);
}

void quotas_refresh(struct quotas *q)
{
    q->any = q->stored->n_quotas + q->stored->n_user_quotas > 0;
    if (!q->any)
        evict_down_to(q, 0);
}

enum config_resource quota_resource(const struct quota_entity *entity, struct buf *name)
{
    buf_clear(name);
    for (enum quota_type type = 0; type < QUOTA_TYPES; type++) {
        if (!entity->has[type])
            continue;
        if (name->n > 0)
            buf_append_byte(name, 0);
        buf_append_str(name, quota_type_names[type]);
        if (!bytes_is_null(entity->names[type]))
            buf_append_byte(name, '=');
        buf_append_bytes(name, entity->names[type]);
    }
    ASSERT(name->n > 0);
    return entity->has[QUOTA_USER] ? RESOURCE_USER_QUOTA : RESOURCE_QUOTA;
}

// Reads "TYPE" or "TYPE=NAME" into the entity.
static void read_part(struct quota_entity *entity, enum quota_type type, struct bytes part)
{
    size_t prefix = strlen(quota_type_names[type]) + 1;

    entity->has[type] = true;
    entity->names[type] =
        part.n >= prefix ? bytes_of(part.p + prefix, part.n - prefix) : BYTES_NULL;
}

struct quota_entity quota_entity_of(const struct resource *r)
{
    struct quota_entity entity = {0};
    size_t n = 0;

    if (r->kind == RESOURCE_USER_QUOTA) {
        n = strnlen((const char *)r->name.p, r->name.n);
        read_part(&entity, QUOTA_USER, bytes_of(r->name.p, n++));
    }
    if (n < r->name.n)
        read_part(&entity, QUOTA_CLIENT_ID, bytes_of(r->name.p + n, r->name.n - n));
    return entity;
}

int64_t quota_stored_rate(const struct resource *r, enum quota_kind kind)
{
    int64_t rate;

    if (r == NULL)
        return 0;
    struct bytes text = config_list_get(r->settings, r->n_settings, bytes_str(quota_keys[kind]));
    return text.n > 0 && number_parse_int(text, &rate) == 0 && rate > 0 ? rate : 0;
}

// Returns the rate of the first level that has one, or 0. Sets `shared` to the names of the clients
// that share this rate.
static int64_t find_rate(struct quotas *q, enum quota_kind kind, struct quota_client client,
                         struct quota_entity *shared)
{
    const struct bytes names[QUOTA_TYPES] = {client.user,
                                             client.id.n > 0 ? client.id : BYTES_LIT("")};
    bool by_user = q->stored->n_user_quotas > 0 && !bytes_is_null(client.user);

    for (size_t i = 0; i < ARRAY_LEN(levels); i++) {
        struct quota_entity stored;

        if (levels[i][QUOTA_USER] != ABSENT && !by_user)
            continue;
        for (enum quota_type type = 0; type < QUOTA_TYPES; type++) {
            stored.has[type] = shared->has[type] = levels[i][type] != ABSENT;
            stored.names[type] = levels[i][type] == NAMED ? names[type] : BYTES_NULL;
            shared->names[type] = names[type];
        }
        enum config_resource resource = quota_resource(&stored, &q->name);
        int64_t rate =
            quota_stored_rate(resources_find(q->stored, resource, buf_bytes(&q->name)), kind);

        if (rate > 0)
            return rate;
    }
    return 0;
}

int64_t quotas_rate(struct quotas *q, enum quota_kind kind, struct quota_client client)
{
    struct quota_entity shared;

    return q->any ? find_rate(q, kind, client, &shared) : 0;
}

bool quotas_limit_user(struct quotas *q, enum quota_kind kind, struct quota_client client)
{
    struct quota_entity shared;

    return q->any && !bytes_is_null(client.user) && find_rate(q, kind, client, &shared) > 0 &&
           shared.has[QUOTA_USER];
}

static struct client *client_of(struct quotas *q, const struct quota_entity *shared)
{
    quota_resource(shared, &q->name);
    uint64_t hash = bytes_hash_keyed(buf_bytes(&q->name), q->clients.seed);
    struct client *c = hashmap_get(&q->clients, bytes_of(&hash, sizeof hash));

    if (c != NULL) {
        list_remove(&c->link);
    } else {
        evict_down_to(q, QUOTA_CLIENTS_MAX - 1);
        c = heap_zalloc(sizeof *c);
        c->hash = hash;
        hashmap_put(&q->clients, bytes_of(&hash, sizeof hash), c);
    }
    list_push(&q->by_use, &c->link);
    return c;
}

int32_t quotas_take(struct quotas *q, enum quota_kind kind, struct quota_client client,
                    size_t bytes, int64_t now_ms)
{
    struct quota_entity shared;
    int64_t rate = q->any ? find_rate(q, kind, client, &shared) : 0;

    if (rate == 0)
        return 0;
    struct token_bucket *a = &client_of(q, &shared)->buckets[kind];
    int32_t ms = token_bucket_take(a, (int64_t)bytes, (double)rate, now_ms);
    return ms < QUOTA_PAUSE_MS_MAX ? ms : QUOTA_PAUSE_MS_MAX;
}
