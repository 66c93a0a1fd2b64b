// SPDX-License-Identifier: Apache-2.0
//
// Opening reads everything into the image. Applying a command: one transaction, then the image;
// when the transaction fails the image is as it was.
#include "runtime/broker/metadata/metadata.h"

#include "runtime/base/blocking_assert.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/broker/metadata/access_table.h"
#include "runtime/broker/metadata/cluster_rows.h"
#include "runtime/broker/metadata/rows_checksum.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/db/db_query.h"

#define METADATA_WAL_BYTES_MAX (1024 * 1024)

static const char schema[] =
    "create table if not exists meta(key text primary key, value any) strict, without rowid;"
    "create table if not exists topics(id blob primary key, name text not null,"
    " n_partitions integer not null, internal integer not null, deleted integer not null)"
    " strict, without rowid;"
    "create unique index if not exists topics_by_name on topics(name) where deleted = 0;"
    "create table if not exists configs(topic_id blob, name text, value text not null,"
    " primary key(topic_id, name)) strict, without rowid;"
    "create table if not exists partitions(topic_id blob, partition integer,"
    " leader_epoch integer not null, start integer not null, primary key(topic_id, partition))"
    " strict, without rowid;";

static struct bytes id_bytes(const struct uuid *id)
{
    return bytes_of(id->b, sizeof id->b);
}

// --- the image ---
static void topic_free(struct topic *t)
{
    config_list_free(t->settings, t->n_settings);
    heap_free(t->partitions);
    heap_free(t);
}

// The server's own topics have these settings, whatever is stored. The active segment is never
// compacted and is read at every start, so it is small.
static void set_as_internal(struct topic *t)
{
    const struct topic_setting own[] = {
        {BYTES_LIT("cleanup.policy"), BYTES_LIT("compact")},
        {BYTES_LIT("segment.bytes"), bytes_str(LEAT_TESTING ? "65536" : "4194304")},
    };

    config_list_change(&t->settings, &t->n_settings, own, ARRAY_LEN(own));
}

// Works out the values in force. The server's own topics do not follow the defaults of the others.
static void topic_resolve(const struct metadata *m, struct topic *t)
{
    t->config = m->defaults;
    if (t->internal)
        topic_config_default(&t->config);
    for (int i = 0; i < t->n_settings; i++) {
        int rc = topic_config_set(&t->config, t->settings[i].name, t->settings[i].value, NULL);
        ASSERT(rc == 0);
    }
    if (t->config.owner != 0) { // overrides the broker's defaults, and earlier settings
        t->config.cleanup_policy = CLEANUP_DELETE;
        t->config.retention_ms = t->config.retention_bytes = -1;
    }
    if (t->config.max_message_bytes > BATCH_BYTES_MAX_HARD) // Kafka accepts any value
        t->config.max_message_bytes = BATCH_BYTES_MAX_HARD;
}

void metadata_set_defaults(struct metadata *m, const struct topic_config *defaults)
{
    void *t;

    pthread_mutex_lock(&m->lock);
    m->defaults = *defaults;
    for (size_t i = 0; hashmap_next(&m->by_id, &i, NULL, &t);)
        topic_resolve(m, t);
    pthread_mutex_unlock(&m->lock);
}

static struct topic *topic_new(struct metadata *m, struct bytes name, struct uuid id,
                               int32_t n_partitions)
{
    struct topic *t = heap_zalloc(sizeof *t);

    ASSERT(name.n < sizeof t->name && n_partitions > 0);
    memcpy(t->name, name.p, name.n);
    t->id = id;
    t->n_partitions = n_partitions;
    t->partitions = heap_zalloc((size_t)n_partitions * sizeof *t->partitions);
    t->internal = metadata_is_internal(name);
    if (t->internal)
        set_as_internal(t);
    topic_resolve(m, t);
    list_init(&t->grave);
    return t;
}

// The last one of a name counts.
static int topic_setting_add(struct topic *t, struct bytes name, struct bytes value, struct err *e)
{
    int rc = bytes_is_null(value) ? 0 : topic_config_set(&t->config, name, value, e);

    if (rc == 0)
        config_list_change(&t->settings, &t->n_settings, &(struct topic_setting){name, value}, 1);
    return rc;
}

bool metadata_is_claimed(const struct metadata *m, struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(m->claimed); i++)
        if (m->claimed[i] != NULL && bytes_eq_str(name, m->claimed[i]))
            return true;
    return false;
}

// A topic with the settings of a command.
static int topic_with(struct metadata *m, const struct metadata_command *c, struct bytes name,
                      int32_t n_partitions, struct topic **out, struct err *e)
{
    struct topic *t = topic_new(m, name, c->id, n_partitions);
    const struct topic *old = hashmap_get(&m->by_id, id_bytes(&c->id));

    t->internal = t->internal || c->internal || metadata_is_claimed(m, name);
    if (c->keep && old != NULL)
        config_list_change(&t->settings, &t->n_settings, old->settings, old->n_settings);
    for (int i = 0; i < c->n_settings; i++) {
        int rc = topic_setting_add(t, c->settings[i].name, c->settings[i].value, e);
        if (rc < 0) {
            topic_free(t);
            return rc;
        }
    }
    topic_resolve(m, t);
    *out = t;
    return 0;
}

static void raise_epochs(const struct metadata *m, struct topic *t)
{
    for (int32_t i = 0; i < t->n_partitions; i++)
        if (t->partitions[i].leader_epoch < m->leader_epoch)
            t->partitions[i].leader_epoch = m->leader_epoch;
}

static void image_epoch(struct metadata *m, int32_t epoch)
{
    void *t;

    m->leader_epoch = epoch;
    for (size_t i = 0; hashmap_next(&m->by_id, &i, NULL, &t);)
        raise_epochs(m, t);
}

struct topic *metadata_topic(struct metadata *m, struct bytes name)
{
    struct topic *t;

    pthread_mutex_lock(&m->lock);
    t = hashmap_get(&m->by_name, name);
    pthread_mutex_unlock(&m->lock);
    return t;
}

struct topic *metadata_topic_by_id(struct metadata *m, struct uuid id)
{
    struct topic *t;

    pthread_mutex_lock(&m->lock);
    t = hashmap_get(&m->by_id, id_bytes(&id));
    pthread_mutex_unlock(&m->lock);
    return t;
}

// --- opening ---
static int load_meta(struct metadata *m, struct err *e)
{
    int64_t format = 0;
    struct db_stmt *s;
    int rc = db_query_int(m->db, "select value from meta where key = 'format'", &format, e);

    if (rc == LEAT_ENOTFOUND) {
        uuid_base64(uuid_random(), m->cluster_id);
        return db_query_run(m->db,
                            "insert into meta values('format', 1), ('cluster_id', ?),"
                            " ('next_producer_id', 0)",
                            DB_ARGS(db_str(m->cluster_id)), e);
    }
    if (rc < 0)
        return rc;
    if (format > METADATA_FORMAT)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "the data directory was written by a newer leat (format %d, this version "
                       "supports %d): use the newer leat",
                       (int)format, METADATA_FORMAT);
    rc = db_query_int(m->db, "select value from meta where key = 'next_producer_id'",
                      &m->next_producer_id, e);
    if (rc < 0)
        return rc;
    rc = db_query_first(m->db, "select value from meta where key = 'cluster_id'", NULL, &s, e);
    if (rc == 1) {
        struct bytes id = db_column_text(s, 0);
        memcpy(m->cluster_id, id.p, id.n < UUID_BASE64_SIZE ? id.n : UUID_BASE64_SIZE - 1);
        rc = 0;
    }
    db_stmt_free(s);
    return rc;
}

static int load_topic(struct metadata *m, struct db_stmt *s, struct err *e)
{
    struct bytes id = db_column_blob(s, 0), name = db_column_text(s, 1);
    int64_t n = db_column_int(s, 2);
    struct uuid u;
    struct topic *t;

    if (id.n != sizeof u.b || name.n == 0 || name.n > TOPIC_NAME_MAX || n < 1 ||
        n > PARTITIONS_PER_TOPIC_MAX)
        return err_set(e, LEAT_ECORRUPT, "invalid row in the table topics");
    memcpy(u.b, id.p, id.n);
    t = topic_new(m, name, u, (int32_t)n);
    if (db_column_int(s, 3) != 0 && bytes_starts(name, BYTES_LIT(JOB_STATE_TOPIC_PREFIX))) {
        t->internal = true;
        topic_resolve(m, t);
    }
    if (db_column_int(s, 4) != 0)
        list_push(&m->graves, &t->grave);
    else
        metadata_index_add(m, t);
    return 0;
}

// Versions before this one let a client make an internal topic, with settings that cost it records.
static int load_config(struct metadata *m, struct db_stmt *s, struct err *e)
{
    struct topic *t = hashmap_get(&m->by_id, db_column_blob(s, 0));

    return t == NULL || metadata_is_internal(bytes_str(t->name))
               ? 0
               : topic_setting_add(t, db_column_text(s, 1), db_column_text(s, 2), e);
}

static int load_partition(struct metadata *m, struct db_stmt *s, struct err *e)
{
    struct topic *t = hashmap_get(&m->by_id, db_column_blob(s, 0));
    int64_t i = db_column_int(s, 1);

    (void)e;
    if (t == NULL || i < 0 || i >= t->n_partitions)
        return 0;
    t->partitions[i].leader_epoch = (int32_t)db_column_int(s, 2);
    t->partitions[i].start = db_column_int(s, 3);
    return 0;
}

static int load_rows(struct metadata *m, const char *sql,
                     int (*each)(struct metadata *, struct db_stmt *, struct err *), struct err *e)
{
    struct db_stmt *s;
    int rc = db_query_first(m->db, sql, NULL, &s, e);

    while (rc == 1 && (rc = each(m, s, e)) >= 0)
        rc = db_next(s, e);
    db_stmt_free(s);
    return rc;
}

// Both are missing until a command has written them.
static int load_counters(struct metadata *m, struct err *e)
{
    int64_t applied = 0, epoch = 0;
    int rc = db_query_int(m->db, "select ifnull(max(value), 0) from meta where key = 'applied'",
                          &applied, e);

    if (rc == 0)
        rc = db_query_int(
            m->db, "select ifnull(max(value), 0) from meta where key = 'leader_epoch'", &epoch, e);
    m->applied = applied;
    image_epoch(m, (int32_t)epoch);
    return rc;
}

// A node can get intact metadata from the others, so it refuses its own. A single server cannot.
static int check_rows(struct metadata *m, struct err *e)
{
    struct err why = {0};
    int rc = rows_checksum_verify(m->db, &why);

    if (rc == 0)
        return 0;
    if (rc != LEAT_ECORRUPT || rows_checksum_is_of_node(m->db, NULL) != 0)
        return err_set(e, rc, "%s", why.text);
    m->is_suspect = true;
    return 0;
}

static int load(struct metadata *m, struct err *e)
{
    int rc = db_begin(m->db, e);

    if (rc < 0)
        return rc;
    rc = db_exec(m->db, schema, e);
    if (rc == 0)
        rc = check_rows(m, e);
    if (rc == 0)
        rc = load_meta(m, e);
    if (rc == 0)
        rc = load_rows(m, "select id, name, n_partitions, internal, deleted from topics",
                       load_topic, e);
    if (rc == 0)
        rc = load_rows(m, "select topic_id, name, value from configs", load_config, e);
    if (rc == 0)
        rc = load_rows(m, "select topic_id, partition, leader_epoch, start from partitions",
                       load_partition, e);
    if (rc == 0)
        rc = resources_load(&m->resources, m->db, e);
    if (rc == 0)
        rc = access_table_load(m->db, m->authorizer, e);
    if (rc == 0)
        rc = load_counters(m, e);
    if (rc == 0)
        rc = cluster_rows_load(m, e);
    if (rc == 0)
        return db_commit(m->db, e);
    db_rollback(m->db);
    return rc;
}

int metadata_open(struct metadata *m, const char *path, const struct topic_config *defaults,
                  struct err *e)
{
    struct db_options o = {.mode = DB_WRITER, .create = true, .cache_bytes = 1024 * 1024};
    int rc;

    *m = (struct metadata){.defaults = *defaults, .path = heap_strdup(path)};
    m->authorizer = authorizer_new();
    pthread_mutex_init(&m->db_lock, NULL);
    pthread_mutex_init(&m->lock, NULL);
    hashmap_init(&m->by_name, random_entropy_u64());
    hashmap_init(&m->by_id, random_entropy_u64());
    hashmap_init(&m->by_metric_name, m->by_name.seed);
    resources_init(&m->resources);
    list_init(&m->graves);
    rc = db_open(&m->db, path, &o, e);
    if (rc == 0)
        rc = load(m, e);
    if (rc == 0 && !m->is_suspect) // on a full disk, the next commit stores the checksum
        (void)!rows_checksum_ensure(m->db, NULL);
    return rc < 0 ? err_wrap(e, rc, "%s", path) : 0;
}

void metadata_close(struct metadata *m)
{
    struct link *i;
    void *t;

    for (size_t k = 0; hashmap_next(&m->by_id, &k, NULL, &t);)
        topic_free(t);
    while ((i = list_pop(&m->graves)) != NULL)
        topic_free(container_of(i, struct topic, grave));
    hashmap_deinit(&m->by_name);
    hashmap_deinit(&m->by_id);
    hashmap_deinit(&m->by_metric_name);
    resources_deinit(&m->resources);
    authorizer_free(m->authorizer);
    heap_free(m->cluster);
    heap_free(m->path);
    db_close(m->db);
    m->db = NULL;
    pthread_mutex_destroy(&m->db_lock);
    pthread_mutex_destroy(&m->lock);
}

// --- commands ---
static struct db_arg id_arg(const struct uuid *id)
{
    return db_blob(id_bytes(id));
}

static int write_settings(struct metadata *m, const struct topic *t, struct err *e)
{
    int rc =
        db_query_run(m->db, "delete from configs where topic_id = ?", DB_ARGS(id_arg(&t->id)), e);

    for (int i = 0; rc == 0 && i < t->n_settings; i++) {
        rc = db_query_run(
            m->db, "insert into configs values(?, ?, ?)",
            DB_ARGS(id_arg(&t->id), db_text(t->settings[i].name), db_text(t->settings[i].value)),
            e);
    }
    return rc;
}

static int write_topic(struct metadata *m, const struct topic *t, struct err *e)
{
    int rc = db_query_run(
        m->db, "insert into topics values(?, ?, ?, ?, 0)",
        DB_ARGS(id_arg(&t->id), db_str(t->name), db_int(t->n_partitions), db_int(t->internal)), e);

    return rc == 0 ? write_settings(m, t, e) : rc;
}

static int write_deleted(struct metadata *m, const struct metadata_command *c, struct err *e)
{
    static const char remember[] =
        "replace into meta select '" METADATA_DELETED "' || name, ?2 || ' ' || n_partitions ||"
        " ifnull((select group_concat(char(10) || name || '=' || replace(value, char(10), ' '), '')"
        " from configs where topic_id = ?1), '') from topics where id = ?1";
    static const char forget[] =
        "delete from meta where key in (select key from meta where key glob '" METADATA_DELETED
        "*' order by cast(value as integer) desc limit -1 offset 1000)";
    const struct db_arg *args = DB_ARGS(id_arg(&c->id), db_int(m->applied));
    int rc = db_query_run(m->db, "update topics set deleted = 1 where id = ?", args, e);

    if (rc == 0)
        rc = db_query_run(m->db, remember, args, e);
    // Forgetting sorts all that are remembered, which costs more than the rest of a deletion.
    return rc == 0 && m->n_deleted++ % 100 == 0 ? db_exec(m->db, forget, e) : rc;
}

static int write_gone(struct metadata *m, const struct metadata_command *c, struct err *e)
{
    const struct db_arg *args = DB_ARGS(id_arg(&c->id));
    int rc = db_query_run(m->db, "delete from partitions where topic_id = ?", args, e);

    if (rc == 0)
        rc = db_query_run(m->db, "delete from configs where topic_id = ?", args, e);
    if (rc == 0)
        rc = db_query_run(m->db, "delete from topics where id = ?", args, e);
    return rc;
}

static struct resource_change change_of(const struct metadata_command *c)
{
    return (struct resource_change){c->resource, c->name, c->settings, c->n_settings, c->keep};
}

static int write_command(struct metadata *m, const struct metadata_command *c,
                         const struct topic *t, struct err *e)
{
    ASSERT_LOCKED(&m->db_lock);
    struct resource_change change = change_of(c);

    switch (c->kind) {
    case METADATA_SETTINGS:
        return resources_write(m->db, &change, e);
    case METADATA_SETTINGS_BATCH:
        return resources_write_batch(m->db, c->settings, c->n_settings, e);
    case METADATA_ACCESS:
        if (access_table_protect(m->path, e) != 0)
            return LEAT_EIO;
        return access_table_write(m->db, c->entries, (size_t)c->n_entries, e);
    case METADATA_TOPIC_CREATE:
        return write_topic(m, t, e);
    case METADATA_TOPIC_CONFIG:
        return write_settings(m, t, e);
    case METADATA_TOPIC_DELETE:
        return write_deleted(m, c, e);
    case METADATA_TOPIC_GONE:
        return write_gone(m, c, e);
    case METADATA_PARTITIONS_ADD:
        return db_query_run(m->db, "update topics set n_partitions = ?2 where id = ?1",
                            DB_ARGS(id_arg(&c->id), db_int(c->n_partitions)), e);
    case METADATA_PARTITION_START:
        return db_query_run(m->db,
                            "insert into partitions values(?1, ?2, 0, ?3)"
                            " on conflict do update set start = max(start, ?3)",
                            DB_ARGS(id_arg(&c->id), db_int(c->partition), db_int(c->offset)), e);
    case METADATA_PRODUCER_IDS:
        return db_query_run(
            m->db, "update meta set value = max(value + ?, ?) where key = 'next_producer_id'",
            DB_ARGS(db_int(PRODUCER_ID_BLOCK), db_int(c->offset)), e);
    case METADATA_LEADER_EPOCH:
        return db_query_run(m->db, "replace into meta values('leader_epoch', ?)",
                            DB_ARGS(db_int(c->epoch)), e);
    case METADATA_CLUSTER:
    case METADATA_RESTORED:
    case METADATA_BARRIER:
    case METADATA_AUDIT:
        return 0;
    }
    UNREACHABLE("unknown metadata command");
}

static int check_room(const struct metadata *m, int32_t more, struct err *e)
{
    if (m->n_partitions + more <= PARTITIONS_MAX)
        return 0;
    return err_set(e, LEAT_ELIMIT, "there are %lld partitions, and the maximum is %d",
                   (long long)m->n_partitions, PARTITIONS_MAX);
}

// The server's own topics are made even at the bounds: groups and transactions need them.
static int check_create(struct metadata *m, const struct metadata_command *c, bool limited,
                        struct topic **out, struct err *e)
{
    if (hashmap_get(&m->by_name, c->name) != NULL)
        return err_set(e, LEAT_EEXISTS, "the topic %.*s already exists", BYTES_FMT(c->name));
    if (c->n_partitions < 1 || hashmap_get(&m->by_id, id_bytes(&c->id)) != NULL)
        return err_set(e, LEAT_EINVAL, "a topic needs at least one partition and a unique id");
    if (limited && !c->internal && check_room(m, c->n_partitions, e) != 0)
        return LEAT_ELIMIT;
    if (limited && !c->internal && m->by_name.n >= TOPICS_MAX)
        return err_set(e, LEAT_ELIMIT, "the limit of %d topics is reached", TOPICS_MAX);
    return topic_with(m, c, c->name, c->n_partitions, out, e);
}

static int check(struct metadata *m, const struct metadata_command *c, bool limited,
                 struct topic **t, struct err *e)
{
    ASSERT_LOCKED(&m->lock);
    struct resource_change change = change_of(c);

    *t = NULL;
    if (c->kind == METADATA_TOPIC_CREATE)
        return check_create(m, c, limited, t, e);
    if (c->kind == METADATA_LEADER_EPOCH && c->epoch < m->leader_epoch)
        return err_set(e, LEAT_EFENCED, "the leader epoch is already %d", m->leader_epoch);
    if (c->kind == METADATA_SETTINGS)
        return resources_check(&m->resources, &change, e);
    if (c->kind == METADATA_SETTINGS_BATCH)
        return resources_check_batch(&m->resources, c->settings, c->n_settings, e);
    if (c->kind == METADATA_LEADER_EPOCH || c->kind == METADATA_PRODUCER_IDS ||
        c->kind == METADATA_TOPIC_GONE || c->kind == METADATA_ACCESS || c->kind >= METADATA_CLUSTER)
        return 0;
    *t = hashmap_get(&m->by_id, id_bytes(&c->id));
    if (*t == NULL)
        return err_set(e, LEAT_ENOTFOUND, "the topic does not exist any more");
    if (c->kind == METADATA_TOPIC_CONFIG)
        return topic_with(m, c, bytes_str((*t)->name), (*t)->n_partitions, t, e);
    if (c->kind == METADATA_PARTITION_START && c->partition >= (*t)->n_partitions)
        return err_set(e, LEAT_ENOTFOUND, "the topic has no partition %d", c->partition);
    if (c->kind == METADATA_PARTITIONS_ADD && c->n_partitions <= (*t)->n_partitions)
        return err_set(e, LEAT_EINVAL,
                       "the topic %s has %d partitions; the count can only increase", (*t)->name,
                       (*t)->n_partitions);
    if (c->kind == METADATA_PARTITIONS_ADD && limited)
        return check_room(m, c->n_partitions - (*t)->n_partitions, e);
    return 0;
}

static void image_gone(struct metadata *m, struct uuid id)
{
    for (struct link *i = m->graves.next; i != &m->graves; i = i->next) {
        struct topic *t = container_of(i, struct topic, grave);
        if (uuid_eq(t->id, id)) {
            list_remove(&t->grave);
            topic_free(t);
            return;
        }
    }
}

// The topic takes the settings, and `with` goes with what it had.
static void image_config(struct metadata *m, struct topic *with)
{
    struct topic *t = hashmap_get(&m->by_id, id_bytes(&with->id)), old = *t;

    t->settings = with->settings;
    t->n_settings = with->n_settings;
    t->config = with->config;
    with->settings = old.settings;
    with->n_settings = old.n_settings;
    topic_free(with);
}

static void image_apply(struct metadata *m, const struct metadata_command *c, struct topic *t)
{
    ASSERT_LOCKED(&m->lock);
    struct resource_change change = change_of(c);

    m->n_topic_changes += c->kind == METADATA_TOPIC_CREATE || c->kind == METADATA_TOPIC_DELETE ||
                          c->kind == METADATA_PARTITIONS_ADD;
    switch (c->kind) {
    case METADATA_SETTINGS:
        resources_apply(&m->resources, &change);
        return;
    case METADATA_SETTINGS_BATCH:
        resources_apply_batch(&m->resources, c->settings, c->n_settings);
        return;
    case METADATA_ACCESS:
        authorizer_apply(m->authorizer, c->entries, (size_t)c->n_entries);
        return;
    case METADATA_TOPIC_CREATE:
        topic_resolve(m, t); // the defaults may have changed during the commit
        raise_epochs(m, t);
        metadata_index_add(m, t);
        return;
    case METADATA_TOPIC_DELETE:
        metadata_index_remove(m, t);
        t->in_use = true;
        list_push(&m->graves, &t->grave);
        return;
    case METADATA_TOPIC_GONE:
        image_gone(m, c->id);
        return;
    case METADATA_TOPIC_CONFIG:
        image_config(m, t);
        return;
    case METADATA_PARTITIONS_ADD:
        t->partitions =
            heap_realloc(t->partitions, (size_t)c->n_partitions * sizeof *t->partitions);
        memset(t->partitions + t->n_partitions, 0,
               (size_t)(c->n_partitions - t->n_partitions) * sizeof *t->partitions);
        m->n_partitions += c->n_partitions - t->n_partitions;
        t->n_partitions = c->n_partitions;
        raise_epochs(m, t);
        return;
    case METADATA_PARTITION_START:
        if (t->partitions[c->partition].start < c->offset)
            t->partitions[c->partition].start = c->offset;
        return;
    case METADATA_PRODUCER_IDS:
        m->next_producer_id += PRODUCER_ID_BLOCK;
        if (m->next_producer_id < c->offset)
            m->next_producer_id = c->offset;
        return;
    case METADATA_LEADER_EPOCH:
        image_epoch(m, c->epoch);
        return;
    default: // see cluster_rows_publish
        return;
    }
}

// Both maps hold the same topics. Only the topic that a command named is looked at closely.
static bool image_is_sound(const struct metadata *m, struct uuid changed)
{
    const struct topic *t = hashmap_get(&m->by_id, id_bytes(&changed));

    if (m->by_name.n != m->by_id.n)
        return false;
    return t == NULL || (hashmap_get(&m->by_name, bytes_str(t->name)) == t &&
                         uuid_eq(t->id, changed) && t->n_partitions > 0 && list_empty(&t->grave));
}

static void publish(struct metadata *m, const struct metadata_commit *commit)
{
    pthread_mutex_lock(&m->lock);
    image_apply(m, &commit->command, commit->topic);
    int32_t epoch = cluster_rows_publish(m, commit);
    if (epoch != m->leader_epoch)
        image_epoch(m, epoch);
    DEBUG_ASSERT(image_is_sound(m, commit->command.id));
    pthread_mutex_unlock(&m->lock);
}

static int store(struct metadata *m, const struct metadata_commit *commit, struct err *e)
{
    struct rows_checksum checksum;
    int rc = rows_checksum_begin(&checksum, m->db, e);

    if (rc == 0)
        rc = write_command(m, &commit->command, commit->topic, e);
    if (rc == 0)
        rc = cluster_rows_write(m, commit, e);
    rc = rows_checksum_end(&checksum, m->db, m->applied, rc, e);
    if (rc < 0)
        return rc;
    m->applied++;
    if (db_checkpoint(m->db, METADATA_WAL_BYTES_MAX, NULL) < 0)
        warn_server(CODE("operation-failed"), "metadata",
                    "cannot checkpoint the write-ahead log of meta.db");
    return 0;
}

static int check_and_store(struct metadata *m, struct metadata_commit *commit, struct err *e)
{
    ASSERT_LOCKED(&m->db_lock);
    const struct metadata_command *c = &commit->command;
    bool creates = c->kind == METADATA_TOPIC_CREATE;
    bool limited = commit->origin != ORIGIN_SNAPSHOT;
    int rc = cluster_rows_check(m, commit, e);

    if (rc < 0)
        return rc;
    if (creates && !metadata_is_internal(c->name))
        rc = limited ? metadata_check_name(m, c->name, e) : metadata_check_spelling(c->name, e);
    if (c->kind == METADATA_ACCESS)
        rc = authorizer_check(m->authorizer, c->entries, (size_t)c->n_entries, e);
    if (rc == 0) {
        pthread_mutex_lock(&m->lock);
        rc = check(m, c, limited, &commit->topic, e);
        pthread_mutex_unlock(&m->lock);
    }
    commit->rejected = rc < 0;
    if (rc < 0 || c->kind == METADATA_BARRIER)
        return rc;
    rc = store(m, commit, e);
    if (rc == 0 &&
        creates) // any thread may create, and the next one must see that the name is taken
        publish(m, commit);
    if (rc < 0 && (creates || c->kind == METADATA_TOPIC_CONFIG))
        topic_free(commit->topic);
    return rc;
}

int metadata_commit(struct metadata *m, struct bytes encoded, struct metadata_commit *out,
                    struct err *e)
{
    *out = (struct metadata_commit){.origin = ORIGIN_LOCAL};
    return metadata_commit_from(m, encoded, out, e);
}

int metadata_commit_from(struct metadata *m, struct bytes encoded, struct metadata_commit *out,
                         struct err *e)
{
    ASSERT_MAY_BLOCK();
    int rc;

    arena_init(&out->arena);
    rc = metadata_decode(encoded, &out->arena, &out->command, e);
    if (rc == 0) {
        pthread_mutex_lock(&m->db_lock);
        rc = check_and_store(m, out, e);
        pthread_mutex_unlock(&m->db_lock);
    }
    if (rc < 0)
        arena_deinit(&out->arena);
    return rc;
}

void metadata_publish(struct metadata *m, struct metadata_commit *commit)
{
    if (commit->command.kind != METADATA_TOPIC_CREATE)
        publish(m, commit);
    arena_deinit(&commit->arena);
}

int metadata_apply(struct metadata *m, const struct metadata_command *c, struct err *e)
{
    struct metadata_commit commit;
    struct buf encoded = BUF_EMPTY;
    int rc;

    metadata_encode(c, &encoded);
    rc = metadata_commit(m, buf_bytes(&encoded), &commit, e);
    if (rc == 0)
        metadata_publish(m, &commit);
    buf_deinit(&encoded);
    return rc;
}
