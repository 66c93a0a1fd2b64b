// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/acl_index.h"

#include "runtime/base/heap.h"

#define BIT(operation) (UINT32_C(1) << (operation))

// The key of `by_subject`. The name comes last, so that a prefix of it is a prefix of the key.
struct subject_key {
    size_t name_offset;
    uint8_t bytes[3 + sizeof(struct acl_address) + PRINCIPAL_NAME_MAX + 1 + ACL_NAME_MAX];
};

// Builds a key with the first ACL_NAME_MAX bytes of `name`. A NULL address is the wildcard.
static void key_init(struct subject_key *k, enum acl_resource resource, struct bytes principal,
                     const struct acl_address *address, struct bytes name)
{
    size_t n = 1; // the first byte is the pattern type

    ASSERT(principal.n <= PRINCIPAL_NAME_MAX);
    k->bytes[n++] = (uint8_t)resource;
    k->bytes[n++] = address != NULL;
    if (address != NULL) {
        memcpy(k->bytes + n, address, sizeof *address);
        n += sizeof *address;
    }
    memcpy(k->bytes + n, principal.p, principal.n);
    n += principal.n;
    k->bytes[n++] = 0;
    k->name_offset = n;
    if (name.n > 0)
        memcpy(k->bytes + n, name.p, name.n < ACL_NAME_MAX ? name.n : ACL_NAME_MAX);
}

static struct bytes key_bytes(struct subject_key *k, enum acl_pattern pattern, size_t name_length)
{
    ASSERT(name_length <= ACL_NAME_MAX);
    k->bytes[0] = (uint8_t)pattern;
    return bytes_of(k->bytes, k->name_offset + name_length);
}

static struct bytes key_of_acl(struct subject_key *k, const struct acl *acl)
{
    struct acl_address address;
    bool has_host = acl_address_parse(acl->host, &address);

    ASSERT(has_host || bytes_eq_str(acl->host, ACL_WILDCARD));
    key_init(k, acl->resource, acl->principal, has_host ? &address : NULL, acl->name);
    return key_bytes(k, acl->pattern, acl->name.n);
}

// --- changes ---

void acl_index_init(struct acl_index *x, uint64_t seed)
{
    *x = (struct acl_index){0};
    hashmap_init(&x->by_subject, seed);
    hashmap_init(&x->by_principal, seed);
}

static void free_lists(struct hashmap *lists)
{
    void *head;

    for (size_t i = 0; hashmap_next(lists, &i, NULL, &head);)
        heap_free(head);
    hashmap_deinit(lists);
}

void acl_index_deinit(struct acl_index *x)
{
    free_lists(&x->by_subject);
    free_lists(&x->by_principal);
}

static void join(struct hashmap *lists, struct bytes key, struct link *link)
{
    struct link *head = hashmap_get(lists, key);

    if (head == NULL) {
        head = heap_alloc(sizeof *head);
        list_init(head);
        hashmap_put(lists, key, head);
    }
    list_push(head, link);
}

static void leave(struct hashmap *lists, struct bytes key, struct link *link)
{
    bool is_last = link->next == link->prev;

    list_remove(link);
    if (is_last)
        heap_free(hashmap_remove(lists, key));
}

void acl_index_add(struct acl_index *x, struct indexed_acl *item)
{
    const struct acl *acl = &item->acl;
    struct subject_key k;

    join(&x->by_subject, key_of_acl(&k, acl), &item->same_subject);
    join(&x->by_principal, acl->principal, &item->same_principal);
    x->n_prefixes[acl->name.n] += acl->pattern == ACL_PREFIXED;
    x->n_with_host += !bytes_eq_str(acl->host, ACL_WILDCARD);
}

void acl_index_remove(struct acl_index *x, struct indexed_acl *item)
{
    const struct acl *acl = &item->acl;
    struct subject_key k;

    leave(&x->by_subject, key_of_acl(&k, acl), &item->same_subject);
    leave(&x->by_principal, acl->principal, &item->same_principal);
    x->n_prefixes[acl->name.n] -= acl->pattern == ACL_PREFIXED;
    x->n_with_host -= !bytes_eq_str(acl->host, ACL_WILDCARD);
}

const struct link *acl_index_of_principal(const struct acl_index *x, struct bytes principal)
{
    return hashmap_get(&x->by_principal, principal);
}

// --- verdicts ---

// Returns the operations that an ACL covers. Only an ACL that allows implies other operations.
static uint32_t operations_of(const struct acl *acl)
{
    const uint32_t describing = BIT(ACL_READ) | BIT(ACL_WRITE) | BIT(ACL_DELETE) | BIT(ACL_ALTER);
    uint32_t bits = BIT(acl->operation);

    if (acl->operation == ACL_ALL)
        return BIT(ACL_IDEMPOTENT_WRITE + 1) - BIT(ACL_READ);
    if (acl->permission == ACL_ALLOW && (bits & describing) != 0)
        bits |= BIT(ACL_DESCRIBE);
    if (acl->permission == ACL_ALLOW && acl->operation == ACL_ALTER_CONFIGS)
        bits |= BIT(ACL_DESCRIBE_CONFIGS);
    return bits;
}

static void collect(const struct acl_index *x, struct bytes key, struct acl_verdicts *v)
{
    const struct link *head = hashmap_get(&x->by_subject, key);

    if (head == NULL)
        return;
    for (struct link *i = head->next; i != head; i = i->next) {
        const struct acl *acl = &container_of(i, struct indexed_acl, same_subject)->acl;

        if (acl->permission == ACL_ALLOW)
            v->allowed |= operations_of(acl);
        else
            v->denied |= operations_of(acl);
    }
}

// A question about one resource, or with ACL_PREFIXED about all resources with a prefix.
struct question {
    enum acl_resource resource;
    enum acl_pattern pattern;
    struct bytes name;
    const struct acl_address *address; // NULL if the client's address is unknown
    size_t prefix_min;
};

// Collects the ACLs of one principal and host that apply to all resources of the question.
static void collect_patterns(const struct acl_index *x, const struct question *q,
                             struct bytes principal, const struct acl_address *address,
                             struct acl_verdicts *v)
{
    struct subject_key k;

    key_init(&k, q->resource, principal, address, q->name);
    if (q->pattern == ACL_LITERAL && q->name.n <= ACL_NAME_MAX)
        collect(x, key_bytes(&k, ACL_LITERAL, q->name.n), v);
    for (size_t n = q->prefix_min; n <= q->name.n && n <= ACL_NAME_MAX; n++)
        if (x->n_prefixes[n] > 0)
            collect(x, key_bytes(&k, ACL_PREFIXED, n), v);
    k.bytes[k.name_offset] = (uint8_t)ACL_WILDCARD[0];
    if (q->prefix_min == 0)
        collect(x, key_bytes(&k, ACL_LITERAL, 1), v);
}

static struct acl_verdicts answer(const struct acl_index *x, const struct principal *p,
                                  const struct question *q)
{
    const struct bytes principals[] = {bytes_str(p->name), bytes_str(p->alias),
                                       BYTES_LIT(ACL_ALL_USERS)};
    struct acl_verdicts v = {0};

    for (size_t i = 0; i < ARRAY_LEN(principals); i++) {
        if (acl_index_of_principal(x, principals[i]) == NULL)
            continue;
        collect_patterns(x, q, principals[i], NULL, &v);
        if (q->address != NULL)
            collect_patterns(x, q, principals[i], q->address, &v);
    }
    v.allowed &= ~v.denied;
    return v;
}

// Returns the client's address in `room`, or NULL if it is unknown or no ACL could match it.
static const struct acl_address *address_of(const struct acl_index *x, const struct principal *p,
                                            struct acl_address *room)
{
    struct bytes host = bytes_of(p->host, strcspn(p->host, "%")); // without an IPv6 zone

    return x->n_with_host > 0 && acl_address_parse(host, room) ? room : NULL;
}

struct acl_verdicts acl_index_verdicts(const struct acl_index *x, const struct principal *p,
                                       enum acl_resource resource, struct bytes name,
                                       size_t prefix_min)
{
    struct acl_address room;

    if (principal_user(p).n == 0)
        return (struct acl_verdicts){0};
    return answer(
        x, p, &(struct question){resource, ACL_LITERAL, name, address_of(x, p, &room), prefix_min});
}

// Looks for an ACL that allows the operation, and whose resources are not all denied.
bool acl_index_allows_any(const struct acl_index *x, const struct principal *p,
                          enum acl_operation operation, enum acl_resource resource)
{
    const struct bytes principals[] = {bytes_str(p->name), bytes_str(p->alias),
                                       BYTES_LIT(ACL_ALL_USERS)};
    struct acl_address room;
    const struct acl_address *address = address_of(x, p, &room);

    for (size_t k = 0; k < ARRAY_LEN(principals) && principal_user(p).n > 0; k++) {
        const struct link *head = acl_index_of_principal(x, principals[k]);

        for (struct link *i = head != NULL ? head->next : NULL; i != head; i = i->next) {
            const struct acl *acl = &container_of(i, struct indexed_acl, same_principal)->acl;

            if (acl->resource != resource || acl->permission != ACL_ALLOW ||
                (operations_of(acl) & BIT(operation)) == 0)
                continue;
            struct acl_verdicts v =
                answer(x, p, &(struct question){resource, acl->pattern, acl->name, address, 0});

            if ((v.allowed & BIT(operation)) != 0)
                return true;
        }
    }
    return false;
}
