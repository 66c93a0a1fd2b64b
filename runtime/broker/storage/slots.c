// SPDX-License-Identifier: Apache-2.0
//
// Opening: the directories and partition.metadata are made if they are missing and synced before
// the first append can happen (the topic's row in meta.db is durable already). Deleting: the
// tombstone is durable first, then the holders let go, then a sweep removes the files, then the
// tombstone goes. A crash anywhere in between is picked up by the next sweep.
//
//   closed ──somebody wants it──► in transit ──recovered──► open
//      ▲                            │    ▲                   │
//      └──────failed, or closed─────┘    └─unused or deleted─┘
//
// One thread works on a partition in transit, without the lock. The topic may be changed or deleted
// meanwhile, so that thread works from a copy and looks the topic up again at the end.
#include "runtime/broker/storage/slots.h"

#include <stdatomic.h>
#include <stdio.h>

#include "runtime/base/blocking_assert.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/stored_redactions.h"
#include "runtime/broker/storage/partition_ends.h"
#include "runtime/broker/storage/replicated_slots.h"
#include "runtime/datadir/layout.h"
#include "runtime/log/disk_space.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/log/redaction/partition_redaction.h"

#define OPENING_THREADS 8
#define OPENING_BYTES 4096

void slots_init(struct slots *s)
{
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->settled, NULL);
    thread_pool_init(&s->crew, OPENING_THREADS);
    list_init(&s->open);
    list_init(&s->in_transit);
    pthread_rwlock_init(&s->replica.watch_lock, NULL);
    s->replica.epoch = -1;
    s->replica.damaged_dir = heap_printf(PATH_DAMAGED, s->data_dir);
    clock_jump_init(&s->jump, s->clock);
}

// The count matches the list, and a slot loses its last reference only after its topic's deletion.
static bool slots_are_sound(const struct slots *s)
{
    int n = 0;

    ASSERT_LOCKED(&s->lock);
    for (struct link *i = s->open.next; i != &s->open; i = i->next, n++) {
        const struct slot *slot = container_of(i, struct slot, link);
        if (slot->slots != s || slot->partition == NULL || (slot->refs < 1 && !slot->deleted))
            return false;
    }
    return n == s->n_open;
}

// NULL when there is no such topic or partition.
static struct topic_partition *partition_of(struct topic *t, int32_t index)
{
    return t != NULL && index >= 0 && index < t->n_partitions ? &t->partitions[index] : NULL;
}

static void end_transit(struct slots *s, struct slot *slot, struct topic_partition *tp)
{
    ASSERT_LOCKED(&s->lock);
    list_remove(&slot->link);
    if (tp != NULL)
        tp->in_transit = false;
    pthread_cond_broadcast(&s->settled);
    if (s->watch != NULL)
        s->watch->moved(s->watch, slot->partition);
}

static void begin_closing(struct slots *s, struct slot *slot)
{
    list_remove(&slot->link);
    list_push(&s->in_transit, &slot->link);
    s->n_open--;
    DEBUG_ASSERT(slots_are_sound(s));
}

static void slot_close(struct thread_pool_task *closing)
{
    struct slot *slot = container_of(closing, struct slot, closing);
    struct slots *s = slot->slots;
    int32_t index = partition_index(slot->partition);

    partition_close(slot->partition);
    slot->partition = NULL;
    pthread_mutex_lock(&s->lock);
    end_transit(s, slot, partition_of(metadata_topic_by_id(s->metadata, slot->topic_id), index));
    pthread_mutex_unlock(&s->lock);
    heap_free(slot);
}

void slots_deinit(struct slots *s)
{
    struct link *i;

    thread_pool_deinit(&s->crew);
    ASSERT(list_empty(&s->in_transit));
    while ((i = list_pop(&s->open)) != NULL) {
        struct slot *slot = container_of(i, struct slot, link);
        ASSERT(atomic_load(&slot->refs) == 1);
        partition_close(slot->partition);
        heap_free(slot);
    }
    heap_free(s->replica.damaged_dir);
    pthread_rwlock_destroy(&s->replica.watch_lock);
    pthread_cond_destroy(&s->settled);
    pthread_mutex_destroy(&s->lock);
}

void slot_unref(struct slot *slot)
{
    struct slots *s = slot->slots;

    if (atomic_fetch_sub(&slot->refs, 1) > 1)
        return;
    ASSERT(atomic_load(&slot->deleted)); // the topic's own reference goes with the topic
    pthread_mutex_lock(&s->lock);
    begin_closing(s, slot);
    pthread_mutex_unlock(&s->lock);
    thread_pool_submit(&s->crew, &slot->closing);
}

// --- opening ---
struct opening {
    struct thread_pool_task task;
    struct slot *slot;
    bool for_try; // slot_try_get has asked for the opening, and will ask for its result
    char name[TOPIC_NAME_MAX + 1];
    struct partition_config config;
};

struct dirs {
    const char *topics, *topic, *partition;
};

// The file is written after the topic's folder is synced, so a folder that has it is durable.
static int write_partition_metadata(struct slots *s, const struct partition_config *c,
                                    const struct dirs *d, struct err *e)
{
    char *path = heap_printf("%s/partition.metadata", d->topic), id[UUID_BASE64_SIZE], text[512];
    struct fs_file *f;
    int64_t size;
    int n, rc = s->fs->open(s->fs, path, FS_WRITE, &f, e);

    heap_free(path);
    if (rc < 0)
        return rc;
    size = s->fs->size(s->fs, f, e);
    if (size == 0) {
        uuid_base64(c->topic_id, id);
        n = snprintf(text, sizeof text, "version: 0\ntopic_id: %s\nname: %s\n", id, c->topic);
        rc = s->fs->sync_dir(s->fs, d->topics, e);
        if (rc == 0)
            rc = s->fs->write(s->fs, f, text, (size_t)n, 0, e);
        if (rc == 0)
            rc = s->fs->sync(s->fs, f, e);
    }
    s->fs->close(s->fs, f);
    return size < 0 ? (int)size : rc;
}

// A partition writes its recovery point only after its folders are durable.
static bool was_opened(struct slots *s, const char *dir)
{
    char *path = heap_printf("%s/recovery-point", dir);
    struct fs_file *f;
    bool is = s->fs->open(s->fs, path, FS_READ, &f, NULL) == 0;

    heap_free(path);
    if (is)
        s->fs->close(s->fs, f);
    return is;
}

static int make_durable(struct slots *s, const struct partition_config *c, const struct dirs *d,
                        struct err *e)
{
    int rc = s->fs->mkdir(s->fs, d->topic, e);

    if (rc == 0)
        rc = write_partition_metadata(s, c, d, e);
    if (rc == 0)
        rc = s->fs->mkdir(s->fs, d->partition, e);
    return rc == 0 ? s->fs->sync_dir(s->fs, d->topic, e) : rc;
}

static char *make_dirs(struct slots *s, const struct partition_config *c, struct err *e)
{
    char id[UUID_TEXT_SIZE];
    char *topics, *dir, *sub;
    int rc;

    uuid_text(c->topic_id, id);
    topics = heap_printf(PATH_TOPICS, s->data_dir);
    dir = heap_printf("%s/%s", topics, id);
    sub = heap_printf("%s/%d", dir, c->partition);
    rc = was_opened(s, sub) ? 0 : make_durable(s, c, &(struct dirs){topics, dir, sub}, e);
    heap_free(topics);
    heap_free(dir);
    if (rc == 0)
        return sub;
    heap_free(sub);
    return NULL;
}

int slot_restore_dir(struct slot *slot, struct err *e)
{
    struct partition_config c = {.topic = partition_topic(slot->partition),
                                 .partition = partition_index(slot->partition),
                                 .topic_id = slot->topic_id};
    char *dir = make_dirs(slot->slots, &c, e);
    int rc = dir != NULL ? 0 : e->code;

    heap_free(dir);
    return rc;
}

static void say_recovery(const struct partition_config *c, const struct partition_recovery *r)
{
    if (r->cut_bytes > 0)
        trace_about(TRACE_INFO, trace_partition("broker", c->topic, c->partition),
                    "topic %s/%d: torn tail cut, %lld bytes", c->topic, c->partition,
                    (long long)r->cut_bytes);
}

// Copies the settings that the log acts on.
static void take_limits(const struct slots *s, const struct topic *t, struct partition_config *c)
{
    bool deletes = (t->config.cleanup_policy & CLEANUP_DELETE) && !s->metadata->is_suspect;

    c->rolled = t->config.cleanup_policy & CLEANUP_COMPACT ? s->keeper : NULL;
    c->segment_bytes = t->config.segment_bytes;
    c->log_append_time = t->config.timestamp_type == TIMESTAMP_LOG_APPEND;
    c->segment_ms = t->config.segment_ms;
    c->retention_bytes = deletes ? t->config.retention_bytes : -1;
    c->retention_ms = deletes ? t->config.retention_ms : -1;
    c->retention_waits = !t->config.has_chosen_age;
}

void slots_configure(struct slots *s, struct topic *t)
{
    ASSERT_LOCKED(&s->lock);
    struct partition_config c = {0};

    take_limits(s, t, &c);
    for (int32_t i = 0; i < t->n_partitions; i++) {
        t->partitions[i].retain_at = t->partitions[i].compact_at = 0;
        if (t->partitions[i].slot != NULL)
            partition_configure(t->partitions[i].slot->partition, &c);
    }
    nudge(c.rolled);
}

// Who is refused tries again at once: said once, until it works.
static int not_opened(struct slots *s, const struct topic *t, int32_t index, const struct err *e)
{
    struct topic_partition *tp = &t->partitions[index];

    if (e->code == LEAT_ENOSPC && s->storage != NULL)
        disk_space_refused(s->storage, 0, OPENING_BYTES, e);
    else if (!tp->said)
        trace_about(TRACE_ERROR, trace_partition("broker", t->name, index),
                    "topic %s/%d cannot be opened: %s", t->name, index, e->text);
    tp->said = true;
    tp->unopened = e->code != LEAT_ENOSPC;
    s->unopened.topic = t->id;
    s->unopened.partition = index;
    return err_set(&s->unopened.why, e->code != 0 ? e->code : LEAT_EIO, "%s/%d: %s", t->name, index,
                   e->text);
}

int slots_unopened(struct slots *s, struct err *why)
{
    size_t n_topics = 0;
    int n = 0;

    pthread_mutex_lock(&s->lock);
    struct topic **all = s->unopened.why.code != 0 ? metadata_topics(s->metadata, &n_topics) : NULL;
    for (size_t i = 0; i < n_topics; i++)
        for (int32_t k = 0; k < all[i]->n_partitions; k++) {
            if (!all[i]->partitions[k].unopened)
                continue;
            if (n++ == 0)
                err_set(why, LEAT_EIO, "%s/%d: see the server's log for the reason", all[i]->name,
                        k);
            if (uuid_eq(all[i]->id, s->unopened.topic) && k == s->unopened.partition)
                *why = s->unopened.why;
        }
    if (n == 0)
        s->unopened.why.code = 0;
    pthread_mutex_unlock(&s->lock);
    heap_free(all);
    return n;
}

static struct opening *begin_opening(struct slots *s, const struct topic *t, int32_t index)
{
    ASSERT_LOCKED(&s->lock);
    struct topic_partition *tp = &t->partitions[index];
    struct opening *o = heap_zalloc(sizeof *o);

    memcpy(o->name, t->name, sizeof o->name);
    o->config = (struct partition_config){
        .fs = s->fs,
        .clock = s->clock,
        .jump = &s->jump,
        .flusher = s->flusher,
        .storage = s->storage,
        .topic = o->name,
        .partition = index,
        .topic_id = t->id,
        .leader_epoch = tp->leader_epoch,
        .durable = s->durable,
        .start_offset = s->metadata->is_suspect ? 0 : tp->start, // the checkpoint has a start too
        .durable_end = tp->durable_end,
        .replicated = s->replicated,
        .damaged_dir = s->replica.damaged_dir,
        .level = &s->metadata->cluster_level,
    };
    take_limits(s, t, &o->config);
    o->slot = heap_alloc(sizeof *o->slot);
    *o->slot = (struct slot){.slots = s, .closing.run = slot_close, .refs = 1, .topic_id = t->id};
    o->slot->changed.call = slot_changed;
    o->config.changed = s->replicated ? &o->slot->changed : NULL;
    list_push(&s->in_transit, &o->slot->link);
    tp->in_transit = true;
    tp->failure = 0;
    return o;
}

static int recover(struct slots *s, struct opening *o, struct err *e)
{
    struct partition_recovery recovery = {0};
    char *dir = make_dirs(s, &o->config, e);
    int rc;

    if (dir == NULL)
        return LEAT_EIO;
    o->config.dir = dir;
    rc = partition_open(&o->slot->partition, &o->config, &recovery, e);
    heap_free(dir);
    if (rc == 0)
        say_recovery(&o->config, &recovery);
    return rc;
}

static void install(struct slots *s, struct topic *t, struct opening *o)
{
    struct topic_partition *tp = &t->partitions[o->config.partition];

    take_limits(s, t, &o->config); // they may have changed during the recovery
    partition_configure(o->slot->partition, &o->config);
    if (!fail_switch("redaction_forgotten"))
        partition_set_redactions(o->slot->partition,
                                 stored_redactions_load(s->metadata, t->id, o->config.partition));
    end_transit(s, o->slot, tp);
    tp->said = tp->unopened = false;
    tp->slot = o->slot;
    list_push(&s->open, &o->slot->link);
    s->n_open++;
    if (s->replicated)
        slot_join_replicas(s, t, o->slot);
    DEBUG_ASSERT(slots_are_sound(s));
}

// Does the disk's part of an opening, and frees `o`.
static int finish_opening(struct opening *o, struct err *e)
{
    struct slots *s = o->slot->slots;
    int32_t index = o->config.partition;
    int rc = recover(s, o, e);
    struct topic *t;

    pthread_mutex_lock(&s->lock);
    t = metadata_topic_by_id(s->metadata, o->config.topic_id);
    if (rc < 0 && t != NULL) {
        rc = not_opened(s, t, index, e);
        t->partitions[index].failure = o->for_try ? rc : 0;
    }
    if (rc < 0)
        end_transit(s, o->slot, partition_of(t, index));
    else if (t != NULL)
        install(s, t, o);
    pthread_mutex_unlock(&s->lock);
    if (rc < 0)
        heap_free(o->slot);
    else if (t == NULL)
        slot_close(&o->slot->closing);
    heap_free(o);
    return rc;
}

static void open_for_try(struct thread_pool_task *task)
{
    struct err e = {0};

    finish_opening(container_of(task, struct opening, task), &e);
}

// --- for retention ---

char *slot_dir(const struct slots *s, struct uuid topic, int32_t partition)
{
    char id[UUID_TEXT_SIZE];

    uuid_text(topic, id);
    return heap_printf(PATH_PARTITION, s->data_dir, id, partition);
}

bool slot_has_files(struct slots *s, struct uuid topic, int32_t partition)
{
    char *dir = slot_dir(s, topic, partition);
    bool has = was_opened(s, dir);

    heap_free(dir);
    pthread_mutex_lock(&s->lock);
    struct topic_partition *tp = partition_of(metadata_topic_by_id(s->metadata, topic), partition);
    has = has || (tp != NULL && tp->durable_end > 0);
    pthread_mutex_unlock(&s->lock);
    return has;
}

bool slot_is_unused(struct slots *s, struct uuid topic, int32_t partition, int32_t *leader_epoch)
{
    ASSERT_MAY_BLOCK();
    struct fs_stat stat;

    pthread_mutex_lock(&s->lock);
    struct topic_partition *tp = partition_of(metadata_topic_by_id(s->metadata, topic), partition);
    bool closed = tp != NULL && tp->slot == NULL && !tp->in_transit && tp->start == 0 &&
                  tp->durable_end == 0;
    *leader_epoch = !closed ? -1 : s->replicated ? s->replica.epoch : tp->leader_epoch;
    pthread_mutex_unlock(&s->lock);
    if (!closed)
        return false;
    char *dir = slot_dir(s, topic, partition);
    int rc = s->fs->look(s->fs, dir, &stat, NULL);

    heap_free(dir);
    return rc == LEAT_ENOTFOUND;
}

bool slot_is_closed(struct slots *s, struct bytes topic, int32_t partition)
{
    pthread_mutex_lock(&s->lock);
    struct topic_partition *tp = partition_of(metadata_topic(s->metadata, topic), partition);
    bool closed = tp != NULL && tp->slot == NULL;
    pthread_mutex_unlock(&s->lock);
    return closed;
}

void slot_close_unused(struct slots *s, struct uuid topic, int32_t partition)
{
    struct topic_partition *tp;
    struct slot *slot = NULL;

    pthread_mutex_lock(&s->lock);
    struct topic *t = metadata_topic_by_id(s->metadata, topic);
    tp = partition_of(t, partition);
    if (!s->replicated && tp != NULL && tp->slot != NULL &&
        atomic_load(&tp->slot->refs) == 1 && !partition_has_grown(tp->slot->partition) &&
        partition_state(tp->slot->partition, NULL) != PARTITION_READ_ONLY) {
        struct partition_tally tally = partition_tally(tp->slot->partition);

        partition_ends_note(s, tp->slot);
        tp->closed_bytes = tally.bytes;
        t->closed_removed += tally.removed_records;
        slot = tp->slot;
        tp->slot = NULL;
        tp->in_transit = true;
        begin_closing(s, slot);
    }
    pthread_mutex_unlock(&s->lock);
    if (slot != NULL)
        slot_close(&slot->closing);
}

// --- holding ---
struct wish {
    const struct bytes *name; // NULL: the topic is known by `id`
    struct uuid id;
    int32_t partition;
    bool may_wait;
};

// Holds the partition if it is open. With LEAT_EBUSY, *begun may be an opening for the caller to
// finish.
static int look(struct slots *s, const struct wish *w, struct slot **out, struct opening **begun,
                struct err *e)
{
    ASSERT_LOCKED(&s->lock);
    struct topic *t = w->name != NULL ? metadata_topic(s->metadata, *w->name)
                                      : metadata_topic_by_id(s->metadata, w->id);
    struct topic_partition *tp = partition_of(t, w->partition);

    *begun = NULL;
    if (tp == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no such topic or partition");
    if (tp->slot != NULL) {
        *out = tp->slot;
        atomic_fetch_add(&(*out)->refs, 1);
        DEBUG_ASSERT(uuid_eq((*out)->topic_id, t->id) &&
                     partition_index((*out)->partition) == w->partition);
        return 0;
    }
    if (tp->failure != 0 && !w->may_wait) {
        int rc = tp->failure;

        tp->failure = 0;
        return err_set(e, rc, "topic %s/%d cannot be opened: %s", t->name, w->partition,
                       err_name(rc));
    }
    if (!tp->in_transit)
        *begun = begin_opening(s, t, w->partition);
    return LEAT_EBUSY;
}

static int get(struct slots *s, const struct wish *w, struct slot **out, struct err *e)
{
    struct opening *o;
    int rc;

    for (;;) {
        pthread_mutex_lock(&s->lock);
        while ((rc = look(s, w, out, &o, e)) == LEAT_EBUSY && o == NULL && w->may_wait)
            pthread_cond_wait(&s->settled, &s->lock);
        pthread_mutex_unlock(&s->lock);
        if (rc != LEAT_EBUSY)
            return rc;
        if (!w->may_wait)
            break;
        struct err why = {0};
        rc = finish_opening(o, &why);
        if (rc < 0)
            return err_set(e, rc, "%s", why.text);
    }
    if (o != NULL) {
        o->for_try = true;
        o->task.run = open_for_try;
        thread_pool_submit(&s->crew, &o->task);
    }
    return err_set(e, LEAT_EBUSY, "the partition is being opened");
}

int slot_get(struct slots *s, struct bytes topic, int32_t partition, struct slot **out,
             struct err *e)
{
    ASSERT_MAY_BLOCK();
    return get(s, &(struct wish){.name = &topic, .partition = partition, .may_wait = true}, out, e);
}

int slot_get_by_id(struct slots *s, struct uuid topic, int32_t partition, struct slot **out,
                   struct err *e)
{
    ASSERT_MAY_BLOCK();
    return get(s, &(struct wish){.id = topic, .partition = partition, .may_wait = true}, out, e);
}

int slot_try_get(struct slots *s, struct bytes topic, int32_t partition, struct slot **out,
                 struct err *e)
{
    return get(s, &(struct wish){.name = &topic, .partition = partition}, out, e);
}

int slot_try_get_by_id(struct slots *s, struct uuid topic, int32_t partition, struct slot **out,
                       struct err *e)
{
    return get(s, &(struct wish){.id = topic, .partition = partition}, out, e);
}

// --- deleting ---
void slots_topic_deleted(struct slots *s, struct topic *t)
{
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct slot *slot;

        pthread_mutex_lock(&s->lock);
        slot = t->partitions[i].slot;
        t->partitions[i].slot = NULL;
        pthread_mutex_unlock(&s->lock);
        if (slot == NULL)
            continue;
        atomic_store(&slot->deleted, true);
        slot_end_watching(slot);
        slot_unref(slot);
    }
    pthread_mutex_lock(&s->metadata->lock);
    t->in_use = false;
    pthread_mutex_unlock(&s->metadata->lock);
}

static void add_topic_ids(struct hashmap *ids, const struct link *slots)
{
    for (struct link *i = slots->next; i != slots; i = i->next) {
        struct slot *slot = container_of(i, struct slot, link);
        hashmap_put(ids, bytes_of(slot->topic_id.b, sizeof slot->topic_id.b), ids);
    }
}

struct removal {
    struct fs *fs;
    const char *dir;
    int depth;
};

static int remove_tree(struct fs *fs, const char *dir, int depth, struct err *e);

static int remove_entry(void *arg, const char *name)
{
    struct removal *r = arg;
    char *path = heap_printf("%s/%s", r->dir, name);
    int rc;

    // Directories hold partitions, and partitions hold files: nothing is deeper.
    if (r->depth > 0 && name[0] >= '0' && name[0] <= '9')
        rc = remove_tree(r->fs, path, r->depth - 1, NULL);
    else
        rc = r->fs->unlink(r->fs, path, NULL);
    heap_free(path);
    return rc;
}

static int remove_tree(struct fs *fs, const char *dir, int depth, struct err *e)
{
    struct removal r = {fs, dir, depth};
    int rc = fs->list(fs, dir, remove_entry, &r, e);

    if (rc == LEAT_ENOTFOUND)
        return 0;
    return rc < 0 ? rc : fs->rmdir(fs, dir, e);
}

static int remove_topic(struct slots *s, struct uuid id, struct err *e)
{
    char text[UUID_TEXT_SIZE], *dir;
    int rc;

    uuid_text(id, text);
    dir = heap_printf(PATH_TOPIC, s->data_dir, text);
    rc = remove_tree(s->fs, dir, 1, e);
    heap_free(dir);
    dir = heap_printf(PATH_TOPICS, s->data_dir);
    if (rc == 0 && !fail_switch("nosync")) // or a power cut could leave files without a tombstone
        rc = s->fs->sync_dir(s->fs, dir, e);
    heap_free(dir);
    return rc == LEAT_ENOTFOUND ? 0 : rc; // topics/ is created with the first partition
}

// Only the sweep takes topics out of the list of graves, so the one returned stays valid.
static struct topic *grave_after(struct metadata *m, const struct link *l)
{
    pthread_mutex_lock(&m->lock);
    struct topic *t = l->next != &m->graves ? container_of(l->next, struct topic, grave) : NULL;
    if (t != NULL && t->in_use)
        t = NULL;
    pthread_mutex_unlock(&m->lock);
    return t;
}

void slots_sweep(struct slots *s)
{
    ASSERT_MAY_BLOCK();
    struct topic *first = grave_after(s->metadata, &s->metadata->graves);
    struct hashmap held; // the ids of the topics that have a slot
    size_t n = 0;

    // The graves are counted first: a topic that is deleted later may get a slot before that.
    for (struct topic *t = first; t != NULL; t = grave_after(s->metadata, &t->grave))
        n++;
    if (n == 0 || s->metadata->is_suspect)
        return;
    hashmap_init(&held, 0); // seed 0 is safe: clients cannot choose topic ids
    pthread_mutex_lock(&s->lock);
    add_topic_ids(&held, &s->open);
    add_topic_ids(&held, &s->in_transit);
    pthread_mutex_unlock(&s->lock);
    for (struct topic *t = first, *next; n > 0; t = next, n--) {
        struct metadata_command c = {.kind = METADATA_TOPIC_GONE, .id = t->id};
        struct err e = {0};

        next = grave_after(s->metadata, &t->grave);
        if (hashmap_get(&held, bytes_of(t->id.b, sizeof t->id.b)) != NULL)
            continue;
        if (remove_topic(s, t->id, &e) == 0 && metadata_apply(s->metadata, &c, &e) == 0)
            continue;
        if (!t->grave_said)
            warn_server(CODE("operation-failed"), "broker",
                        "cannot yet remove the files of the deleted topic %s: %s", t->name, e.text);
        t->grave_said = true;
    }
    hashmap_deinit(&held);
}
