// SPDX-License-Identifier: Apache-2.0
//
// Every ACL, credential and token is one allocation that holds its encoded key and value. The
// indexes point into these allocations. One readers-writer lock guards all of them.
#include "runtime/auth/authorizer.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "runtime/auth/acl_index.h"
#include "runtime/auth/authorizer_entries.h"
#include "runtime/auth/state_log_access.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap_borrowed.h"
#include "runtime/base/random.h"

enum { SEARCH_EXAMINED_MAX = 50 * ACLS_MAX };

// What a principal can log in with: a SCRAM credential, or one secret of a token.
struct login {
    const struct stored *stored; // its entry; NULL if this struct is unused
    uint64_t serial;
    int64_t expires_ms;                 // 0: never
    char token_id[TOKEN_ID_LENGTH + 1]; // empty for a SCRAM credential
};

enum { LOGIN_CURRENT, LOGIN_PREVIOUS, LOGINS_PER_ENTRY };

struct stored {
    struct access_entry entry; // the key and the value, in `bytes`
    union {
        struct indexed_acl acl;
        struct login logins[LOGINS_PER_ENTRY];
    };
    uint8_t bytes[];
};

struct authorizer {
    pthread_rwlock_t lock;
    atomic_bool enforces_acls;
    _Atomic uint64_t generation;
    struct hashmap super_users;           // a set of principals
    struct hashmap entries[ACCESS_KINDS]; // `struct stored`, by key
    struct hashmap logins;                // `struct login`, by serial number
    struct hashmap tokens;                // the `struct login` of tokens, by id
    struct hashmap job_inputs;    // by job: names that each end with a NUL, and then an empty one
    struct hashmap client_topics; // a set of the topics that are only named like state logs
    struct acl_index acls;
    uint64_t last_serial;
    uint8_t secret[AUTHORIZER_SECRET_SIZE];
    bool (*is_current)(void *arg); // NULL unless the entries are replicated
    void *is_current_arg;
};

struct authorizer *authorizer_new(void)
{
    struct authorizer *a = heap_zalloc(sizeof *a);
    uint64_t seed = random_entropy_u64();
    pthread_rwlockattr_t attributes;

    pthread_rwlockattr_init(&attributes); // a steady stream of lookups must not delay a revocation
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&a->lock, &attributes);
    pthread_rwlockattr_destroy(&attributes);
    a->generation = 1;
    hashmap_init(&a->super_users, seed);
    for (size_t kind = 0; kind < ACCESS_KINDS; kind++)
        hashmap_init(&a->entries[kind], seed);
    hashmap_init(&a->logins, seed);
    hashmap_init(&a->tokens, seed);
    hashmap_init(&a->job_inputs, seed);
    hashmap_init(&a->client_topics, seed);
    acl_index_init(&a->acls, seed);
    random_entropy(a->secret, sizeof a->secret);
    return a;
}

void authorizer_free(struct authorizer *a)
{
    void *stored;

    if (a == NULL)
        return;
    for (size_t kind = 0; kind < ACCESS_KINDS; kind++) {
        for (size_t i = 0; hashmap_next(&a->entries[kind], &i, NULL, &stored);)
            heap_free(stored);
        hashmap_deinit_borrowed(&a->entries[kind]);
    }
    hashmap_deinit_borrowed(&a->logins);
    hashmap_deinit(&a->tokens);
    hashmap_deinit(&a->super_users);
    for (size_t i = 0; hashmap_next(&a->job_inputs, &i, NULL, &stored);)
        heap_free(stored);
    hashmap_deinit(&a->job_inputs);
    hashmap_deinit(&a->client_topics);
    acl_index_deinit(&a->acls);
    pthread_rwlock_destroy(&a->lock);
    heap_free(a);
}

void authorizer_configure(struct authorizer *a, const struct authorizer_config *c)
{
    pthread_rwlock_wrlock(&a->lock);
    hashmap_deinit(&a->super_users);
    for (size_t i = 0; i < c->n_super_users; i++)
        hashmap_put(&a->super_users, bytes_str(c->super_users[i]), a);
    a->enforces_acls = c->enforce_acls;
    a->generation++;
    pthread_rwlock_unlock(&a->lock);
}

void authorizer_set_freshness_check(struct authorizer *a, bool (*is_current)(void *arg), void *arg)
{
    a->is_current = is_current;
    a->is_current_arg = arg;
}

bool authorizer_may_be_stale(const struct authorizer *a)
{
    return a != NULL && a->is_current != NULL && !a->is_current(a->is_current_arg);
}

bool authorizer_enforces_acls(const struct authorizer *a)
{
    return a->enforces_acls;
}

uint64_t authorizer_generation(const struct authorizer *a)
{
    return a->generation;
}

static bool contains(struct authorizer *a, const struct hashmap *map, struct bytes key)
{
    pthread_rwlock_rdlock(&a->lock);
    bool found = hashmap_get(map, key) != NULL;

    pthread_rwlock_unlock(&a->lock);
    return found;
}

bool authorizer_is_super_user(struct authorizer *a, const char *principal)
{
    return contains(a, &a->super_users, bytes_str(principal));
}

// --- state logs ---

void authorizer_set_job_inputs(struct authorizer *a, const char *job, struct bytes inputs)
{
    pthread_rwlock_wrlock(&a->lock);
    heap_free(hashmap_remove(&a->job_inputs, bytes_str(job)));
    if (inputs.n > 0)
        hashmap_put(&a->job_inputs, bytes_str(job),
                    memcpy(heap_zalloc(inputs.n + 1), inputs.p, inputs.n));
    a->generation++;
    pthread_rwlock_unlock(&a->lock);
}

void authorizer_set_client_topic(struct authorizer *a, const char *topic, bool exists)
{
    if (!bytes_starts(bytes_str(topic), BYTES_LIT(JOB_STATE_TOPIC_PREFIX)))
        return;
    pthread_rwlock_wrlock(&a->lock);
    if (exists)
        hashmap_put(&a->client_topics, bytes_str(topic), a);
    else
        hashmap_remove(&a->client_topics, bytes_str(topic));
    a->generation++;
    pthread_rwlock_unlock(&a->lock);
}

struct bytes authorizer_state_log_job(struct authorizer *a, struct bytes topic)
{
    const struct bytes prefix = BYTES_LIT(JOB_STATE_TOPIC_PREFIX);

    if (!bytes_starts(topic, prefix) || contains(a, &a->client_topics, topic))
        return BYTES_NULL;
    return bytes_of(topic.p + prefix.n, topic.n - prefix.n);
}

// Returns the operations that the ACLs on a state log may allow (state_log_access.h).
static uint32_t state_log_operations(const struct authorizer *a, const struct principal *p,
                                     struct bytes topic, struct bytes job)
{
    const struct acl_index *x = &a->acls;
    const char *input = hashmap_get(&a->job_inputs, job);
    uint32_t always = ~(1U << ACL_READ | 1U << ACL_DESCRIBE) |
                      acl_index_verdicts(x, p, ACL_TOPIC, topic, SIZE_MAX).allowed;

    if (input == NULL) {
        struct acl_verdicts v =
            acl_index_verdicts(x, p, ACL_CLUSTER, BYTES_LIT(ACL_CLUSTER_NAME), 0);

        return (v.allowed >> ACL_ALTER & 1) != 0 ? UINT32_MAX : always;
    }
    uint32_t by_prefix = acl_index_verdicts(x, p, ACL_TOPIC, topic, topic.n - job.n).allowed;
    uint32_t by_inputs = UINT32_MAX;

    for (; *input != 0; input += strlen(input) + 1) {
        struct acl_verdicts v = acl_index_verdicts(x, p, ACL_TOPIC, bytes_str(input), 0);

        by_inputs &= v.allowed;
        by_prefix &= ~v.denied;
    }
    return always | by_prefix | by_inputs;
}

// --- verdicts ---

static bool is_unrestricted(const struct authorizer *a, const struct principal *p)
{
    return !a->enforces_acls || p->super || fail_switch("acl_always_allows");
}

static uint32_t allowed_operations(struct authorizer *a, const struct principal *p,
                                   enum acl_resource resource, struct bytes name)
{
    if (is_unrestricted(a, p))
        return UINT32_MAX;
    struct bytes job = resource == ACL_TOPIC ? authorizer_state_log_job(a, name) : BYTES_NULL;

    pthread_rwlock_rdlock(&a->lock);
    uint32_t operations = acl_index_verdicts(&a->acls, p, resource, name, 0).allowed;

    if (!bytes_is_null(job))
        operations &= state_log_operations(a, p, name, job);
    pthread_rwlock_unlock(&a->lock);
    return operations;
}

bool authorizer_allows(struct authorizer *a, const struct principal *p,
                       enum acl_operation operation, enum acl_resource resource, struct bytes name)
{
    ASSERT(operation <= ACL_IDEMPOTENT_WRITE);
    return (allowed_operations(a, p, resource, name) >> operation & 1) != 0;
}

bool authorizer_allows_any(struct authorizer *a, const struct principal *p,
                           enum acl_operation operation, enum acl_resource resource)
{
    ASSERT(operation <= ACL_IDEMPOTENT_WRITE);
    if (is_unrestricted(a, p))
        return true;
    pthread_rwlock_rdlock(&a->lock);
    bool allowed = acl_index_allows_any(&a->acls, p, operation, resource);

    pthread_rwlock_unlock(&a->lock);
    return allowed;
}

int32_t authorizer_operations(struct authorizer *a, const struct principal *p,
                              enum acl_resource resource, struct bytes name)
{
    enum { CONFIGS = 1 << ACL_DESCRIBE_CONFIGS | 1 << ACL_ALTER_CONFIGS };
    static const uint32_t supported[] = {
        [ACL_TOPIC] = 1 << ACL_READ | 1 << ACL_WRITE | 1 << ACL_CREATE | 1 << ACL_DELETE |
                      1 << ACL_ALTER | 1 << ACL_DESCRIBE | CONFIGS,
        [ACL_GROUP] = 1 << ACL_READ | 1 << ACL_DELETE | 1 << ACL_DESCRIBE | CONFIGS,
        [ACL_CLUSTER] = 1 << ACL_CREATE | 1 << ACL_ALTER | 1 << ACL_DESCRIBE |
                        1 << ACL_CLUSTER_ACTION | 1 << ACL_IDEMPOTENT_WRITE | CONFIGS,
        [ACL_TRANSACTIONAL_ID] = 1 << ACL_WRITE | 1 << ACL_DESCRIBE,
    };

    ASSERT(resource < ARRAY_LEN(supported));
    return (int32_t)(allowed_operations(a, p, resource, name) & supported[resource]);
}

// --- credentials ---

static struct bytes serial_key(const uint64_t *serial)
{
    return bytes_of(serial, sizeof *serial);
}

bool authorizer_find_credential(struct authorizer *a, struct bytes user,
                                enum scram_mechanism mechanism, struct scram_credential *out)
{
    struct buf key = BUF_EMPTY;

    if (user.n > USER_NAME_MAX)
        return false;
    access_key_credential(user, mechanism, &key);
    pthread_rwlock_rdlock(&a->lock);
    const struct stored *s = hashmap_get(&a->entries[ACCESS_CREDENTIAL], buf_bytes(&key));

    if (s != NULL) {
        access_entry_credential(s->entry, out);
        out->serial = s->logins[LOGIN_CURRENT].serial;
    }
    pthread_rwlock_unlock(&a->lock);
    buf_deinit(&key);
    return s != NULL;
}

void authorizer_secret(struct authorizer *a, uint8_t out[AUTHORIZER_SECRET_SIZE])
{
    pthread_rwlock_rdlock(&a->lock);
    memcpy(out, a->secret, sizeof a->secret);
    pthread_rwlock_unlock(&a->lock);
}

static bool is_live(const struct login *l, int64_t now_ms)
{
    return l != NULL && (l->expires_ms == 0 || now_ms < l->expires_ms);
}

bool authorizer_find_token_id(struct authorizer *a, struct bytes id, int64_t now_ms,
                              struct token *out)
{
    pthread_rwlock_rdlock(&a->lock);
    const struct login *l = hashmap_get(&a->tokens, id);
    bool found = is_live(l, now_ms);

    if (found) {
        access_entry_token(l->stored->entry, out);
        out->serial = l->serial;
        out->is_by_previous = l == &l->stored->logins[LOGIN_PREVIOUS];
    }
    pthread_rwlock_unlock(&a->lock);
    return found;
}

bool authorizer_find_token(struct authorizer *a, struct bytes text, int64_t now_ms,
                           struct token *out)
{
    struct bytes id = token_text_id(text);

    if (bytes_is_null(id))
        return false;
    if (authorizer_find_token_id(a, id, now_ms, out) && token_text_matches(out, text))
        return true;
    *out = (struct token){0};
    return false;
}

bool authorizer_login_valid(struct authorizer *a, const struct principal *p, int64_t now_ms)
{
    if (p->credential == 0)
        return true;
    pthread_rwlock_rdlock(&a->lock);
    bool valid = is_live(hashmap_get(&a->logins, serial_key(&p->credential)), now_ms);

    pthread_rwlock_unlock(&a->lock);
    return valid;
}

// --- changes ---

static struct stored *stored_new(struct access_entry entry)
{
    struct stored *s = heap_zalloc(sizeof *s + entry.key.n + entry.value.n);

    s->entry.key = bytes_of(s->bytes, entry.key.n);
    s->entry.value = bytes_of(s->bytes + entry.key.n, entry.value.n);
    memcpy(s->bytes, entry.key.p, entry.key.n);
    memcpy(s->bytes + entry.key.n, entry.value.p, entry.value.n);
    return s;
}

// Returns the serial number that a secret of `t` has in `old`, the entry that `t` replaces, or 0.
// Logins hold copies of a token's grants, so they do not survive a change of those.
static uint64_t serial_to_keep(const struct stored *old, const struct token *t, const char *id,
                               const uint8_t *hash)
{
    struct token was;

    if (old == NULL)
        return 0;
    access_entry_token(old->entry, &was);
    if (strcmp(was.grants, t->grants) != 0)
        return 0;
    if (strcmp(was.id, id) == 0 && memcmp(was.hash, hash, TOKEN_HASH_SIZE) == 0)
        return old->logins[LOGIN_CURRENT].serial;
    if (strcmp(was.previous.id, id) == 0 && memcmp(was.previous.hash, hash, TOKEN_HASH_SIZE) == 0)
        return old->logins[LOGIN_PREVIOUS].serial;
    return 0;
}

static void set_token_logins(struct stored *s, const struct stored *old)
{
    struct login *current = &s->logins[LOGIN_CURRENT], *previous = &s->logins[LOGIN_PREVIOUS];
    struct token t;

    access_entry_token(s->entry, &t);
    *current = (struct login){s, serial_to_keep(old, &t, t.id, t.hash), .expires_ms = t.expires_ms};
    memcpy(current->token_id, t.id, sizeof t.id);
    if (t.previous.id[0] == 0 || strcmp(t.previous.id, t.id) == 0)
        return;
    *previous = (struct login){s, serial_to_keep(old, &t, t.previous.id, t.previous.hash),
                               .expires_ms = t.previous.expires_ms};
    memcpy(previous->token_id, t.previous.id, sizeof t.id);
    if (token_expired(&t, previous->expires_ms) || fail_switch("token_overlap_never_ends"))
        previous->expires_ms = t.expires_ms;
}

static bool has_logins(enum access_kind kind)
{
    return kind == ACCESS_CREDENTIAL || kind == ACCESS_TOKEN;
}

// Stores an entry in place of `old`, which may be NULL, and is no longer indexed. A changed
// password keeps its logins, as in Kafka.
static void insert(struct authorizer *a, enum access_kind kind, struct access_entry entry,
                   const struct stored *old)
{
    struct stored *s = stored_new(entry);

    hashmap_add_borrowed(&a->entries[kind], s->entry.key, s);
    if (kind == ACCESS_ACL) {
        s->acl.acl = access_entry_acl(s->entry.key);
        acl_index_add(&a->acls, &s->acl);
    } else if (kind == ACCESS_SECRET) {
        memcpy(a->secret, entry.value.p, sizeof a->secret);
    } else if (kind == ACCESS_CREDENTIAL) {
        s->logins[LOGIN_CURRENT] =
            (struct login){s, .serial = old != NULL ? old->logins[LOGIN_CURRENT].serial : 0};
    } else if (kind == ACCESS_TOKEN) {
        set_token_logins(s, old);
    }
    for (size_t i = 0; has_logins(kind) && i < LOGINS_PER_ENTRY && s->logins[i].stored == s; i++) {
        struct login *l = &s->logins[i];

        if (l->serial == 0)
            l->serial = ++a->last_serial;
        hashmap_add_borrowed(&a->logins, serial_key(&l->serial), l);
        if (kind == ACCESS_TOKEN)
            hashmap_put(&a->tokens, bytes_str(l->token_id), l);
    }
}

static void unindex(struct authorizer *a, enum access_kind kind, struct stored *s)
{
    hashmap_remove_borrowed(&a->entries[kind], s->entry.key);
    if (kind == ACCESS_ACL)
        acl_index_remove(&a->acls, &s->acl);
    for (size_t i = 0; has_logins(kind) && i < LOGINS_PER_ENTRY && s->logins[i].stored == s; i++) {
        struct login *l = &s->logins[i];

        hashmap_remove_borrowed(&a->logins, serial_key(&l->serial));
        // A token that was renamed in a file may have passed its id on already.
        if (kind == ACCESS_TOKEN && hashmap_get(&a->tokens, bytes_str(l->token_id)) == l)
            hashmap_remove(&a->tokens, bytes_str(l->token_id));
    }
}

static void apply_one(struct authorizer *a, struct access_entry change)
{
    enum access_kind kind = access_key_kind(change.key);

    ASSERT(kind < ACCESS_KINDS);
    struct stored *old = hashmap_get(&a->entries[kind], change.key);
    bool removes = bytes_is_null(change.value);

    if (old != NULL && !removes && bytes_eq(old->entry.value, change.value))
        return;
    if (old != NULL)
        unindex(a, kind, old);
    if (!removes)
        insert(a, kind, change, old);
    heap_free(old);
}

static bool is_consistent(const struct authorizer *a)
{
    size_t n_acls = a->entries[ACCESS_ACL].n;
    size_t n_tokens = a->entries[ACCESS_TOKEN].n;
    size_t n_secrets = a->logins.n - a->entries[ACCESS_CREDENTIAL].n;

    return n_secrets >= n_tokens && n_secrets <= LOGINS_PER_ENTRY * n_tokens &&
           a->tokens.n <= n_secrets && a->acls.by_principal.n <= a->acls.by_subject.n &&
           a->acls.by_subject.n <= n_acls && (a->acls.by_principal.n == 0) == (n_acls == 0) &&
           a->acls.n_with_host <= n_acls;
}

void authorizer_apply(struct authorizer *a, const struct access_entry *changes, size_t n)
{
    pthread_rwlock_wrlock(&a->lock);
    for (size_t i = 0; i < n; i++)
        apply_one(a, changes[i]);
    DEBUG_ASSERT(is_consistent(a));
    a->generation++;
    pthread_rwlock_unlock(&a->lock);
}

int authorizer_check(struct authorizer *a, const struct access_entry *changes, size_t n,
                     struct err *e)
{
    static const struct {
        int64_t max;
        const char *what;
    } limits[] = {[ACCESS_ACL] = {ACLS_MAX, "ACLs"},
                  [ACCESS_CREDENTIAL] = {CREDENTIALS_MAX, "SCRAM credentials"},
                  [ACCESS_TOKEN] = {TOKENS_MAX, "tokens"}};
    int64_t growth[ACCESS_KINDS] = {0};

    for (size_t i = 0; i < n; i++) {
        if (access_entry_check(changes[i], e) != 0)
            return LEAT_EINVAL;
        enum access_kind kind = access_key_kind(changes[i].key);

        growth[kind] += !bytes_is_null(changes[i].value);
        growth[kind] -= contains(a, &a->entries[kind], changes[i].key);
    }
    for (enum access_kind kind = 0; kind < ARRAY_LEN(limits); kind++)
        if (growth[kind] > 0 &&
            (int64_t)authorizer_count(a, kind) + growth[kind] > limits[kind].max)
            return err_set(e, LEAT_ELIMIT, "the limit of %lld %s is reached: remove unused ones",
                           (long long)limits[kind].max, limits[kind].what);
    return 0;
}

// --- listing ---

size_t authorizer_count(struct authorizer *a, enum access_kind kind)
{
    pthread_rwlock_rdlock(&a->lock);
    size_t n = a->entries[kind].n;

    pthread_rwlock_unlock(&a->lock);
    return n;
}

bool authorizer_has_acl(struct authorizer *a, const struct acl *acl)
{
    struct buf key = BUF_EMPTY;

    access_key_acl(acl, &key);
    bool found = contains(a, &a->entries[ACCESS_ACL], buf_bytes(&key));

    buf_deinit(&key);
    return found;
}

bool authorizer_has_token(struct authorizer *a, struct bytes name)
{
    struct buf key = BUF_EMPTY;

    access_key_token(name, &key);
    bool found = contains(a, &a->entries[ACCESS_TOKEN], buf_bytes(&key));

    buf_deinit(&key);
    return found;
}

bool authorizer_get(struct authorizer *a, struct bytes key, struct buf *value)
{
    ASSERT(access_key_kind(key) < ACCESS_KINDS);
    pthread_rwlock_rdlock(&a->lock);
    const struct stored *s = hashmap_get(&a->entries[access_key_kind(key)], key);

    if (s != NULL)
        buf_append_bytes(value, s->entry.value);
    pthread_rwlock_unlock(&a->lock);
    return s != NULL;
}

void authorizer_each(struct authorizer *a, enum access_kind kind,
                     void (*each)(void *arg, struct access_entry entry), void *arg)
{
    void *stored;

    pthread_rwlock_rdlock(&a->lock);
    for (size_t i = 0; hashmap_next(&a->entries[kind], &i, NULL, &stored);)
        each(arg, ((const struct stored *)stored)->entry);
    pthread_rwlock_unlock(&a->lock);
}

static int by_name(const void *left, const void *right)
{
    const struct access_entry *a = left;
    const struct access_entry *b = right;
    int order = bytes_cmp(access_entry_name(a->key), access_entry_name(b->key));

    return order != 0 ? order : bytes_cmp(a->key, b->key);
}

size_t authorizer_list(struct authorizer *a, enum access_kind kind, struct arena *arena,
                       struct access_entry **out)
{
    void *value;
    size_t n = 0;

    pthread_rwlock_rdlock(&a->lock);
    *out = arena_alloc(arena, (a->entries[kind].n + 1) * sizeof **out);
    for (size_t i = 0; hashmap_next(&a->entries[kind], &i, NULL, &value); n++) {
        const struct stored *s = value;

        (*out)[n].key = arena_copy(arena, s->entry.key);
        (*out)[n].value = arena_copy(arena, s->entry.value);
    }
    pthread_rwlock_unlock(&a->lock);
    qsort(*out, n, sizeof **out, by_name);
    return n;
}

// --- searching ACLs ---

struct matches {
    const struct acl *filter;
    struct acl_search *search;
    struct acl *items;
    size_t n;
    size_t capacity;
};

static void examine(struct matches *m, const struct stored *s)
{
    m->search->n_examined++;
    if (s != NULL && acl_matches(m->filter, &s->acl.acl))
        ARRAY_PUSH(m->items, m->n, m->capacity,
                   access_entry_acl(arena_copy(m->search->arena, s->entry.key)));
}

// Uses the narrowest index that the filter allows.
static void examine_candidates(const struct authorizer *a, struct matches *m)
{
    const struct hashmap *all = &a->entries[ACCESS_ACL];
    struct buf key = BUF_EMPTY;
    void *stored;

    if (acl_check(m->filter, NULL) == 0) {
        access_key_acl(m->filter, &key);
        examine(m, hashmap_get(all, buf_bytes(&key)));
        buf_deinit(&key);
    } else if (!bytes_is_null(m->filter->principal)) {
        const struct link *head = acl_index_of_principal(&a->acls, m->filter->principal);

        for (struct link *i = head != NULL ? head->next : NULL; i != head; i = i->next)
            examine(m, container_of(i, struct stored, acl.same_principal));
    } else if (all->n > 0) {
        m->search->n_examined += all->cap / 4; // the table does not shrink with its contents
        for (size_t i = 0; hashmap_next(all, &i, NULL, &stored);)
            examine(m, stored);
    }
}

int authorizer_find_acls(struct authorizer *a, const struct acl *filter, struct acl_search *s,
                         struct err *e)
{
    struct matches m = {.filter = filter, .search = s};

    s->n = 0;
    if (acl_check_filter(filter, e) != 0)
        return LEAT_EINVAL;
    if (s->n_examined > SEARCH_EXAMINED_MAX || s->n_found > ACLS_MAX)
        return err_set(e, LEAT_ELIMIT,
                       "the filters of this request search too many ACLs: send fewer filters, or "
                       "name a principal in each");
    pthread_rwlock_rdlock(&a->lock);
    examine_candidates(a, &m);
    pthread_rwlock_unlock(&a->lock);
    if (m.n > 0) {
        qsort(m.items, m.n, sizeof *m.items, acl_compare);
        s->acls = arena_alloc(s->arena, m.n * sizeof *m.items);
        memcpy(s->acls, m.items, m.n * sizeof *m.items);
    }
    s->n = m.n;
    s->n_found += m.n;
    heap_free(m.items);
    return 0;
}
