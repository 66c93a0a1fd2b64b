// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/partition_ends.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/number.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/log/checkpoint.h"

enum { SAVE_EVERY_MS = 10000 };

// --- reading ---

static bool has_value(struct bytes line, const char *name, int64_t expected)
{
    int64_t value;

    return bytes_eq(bytes_take_until(&line, ' '), bytes_str(name)) &&
           number_parse_int(line, &value) == 0 && value == expected;
}

static bool parse_entry(struct bytes line, struct partition_end *out)
{
    int64_t partition = -1;
    bool is_valid = uuid_parse(bytes_take_until(&line, ' '), &out->topic) == 0 &&
                    number_parse_int(bytes_take_until(&line, ' '), &partition) == 0 &&
                    number_parse_int(line, &out->end) == 0;

    out->partition = (int32_t)partition;
    return is_valid && partition >= 0 && partition <= INT32_MAX && out->end >= 0;
}

static bool parse(struct bytes text, struct partition_ends *out)
{
    struct bytes rest = text;

    if (!has_value(bytes_take_until(&rest, '\n'), "format", VERSION_OF(PARTITION_ENDS)))
        return false;
    while (rest.n > 0) {
        struct bytes before = bytes_of(text.p, text.n - rest.n),
                     line = bytes_take_until(&rest, '\n');
        struct partition_end entry;

        if (rest.n == 0)
            return has_value(line, "crc", crc32c(before));
        if (!parse_entry(line, &entry))
            return false;
        ARRAY_PUSH(out->items, out->n, out->cap, entry);
    }
    return false;
}

static int read_file(struct fs *fs, const char *data_dir, struct partition_ends *out, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = file_read(fs, data_dir, DATADIR_PARTITION_ENDS, &text, e);

    *out = (struct partition_ends){0};
    if (rc == 0 && !parse(buf_bytes(&text), out)) {
        out->n = 0;
        rc = err_set(e, LEAT_ECORRUPT, PATH_PARTITION_ENDS " is damaged", data_dir);
    }
    buf_deinit(&text);
    return rc;
}

int partition_ends_read(struct fs *fs, const char *data_dir, struct partition_ends *out,
                        struct err *e)
{
    int rc = read_file(fs, data_dir, out, e);

    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

static bool is_kept(const struct slots *s)
{
    return !s->replicated && feature_level() >= LEVEL_OF(PARTITION_ENDS);
}

static struct topic_partition *find(struct slots *s, struct uuid topic, int32_t partition)
{
    ASSERT_LOCKED(&s->lock);
    struct topic *t = metadata_topic_by_id(s->metadata, topic);

    return t != NULL && partition < t->n_partitions ? &t->partitions[partition] : NULL;
}

// Raises the leader epoch, if there are topics, and only then writes a new file.
static void start_over(struct slots *s)
{
    struct metadata_command raise = {.kind = METADATA_LEADER_EPOCH,
                                     .epoch = s->metadata->leader_epoch + 1};
    struct err e = {0};

    s->ends.were_lost = s->metadata->by_id.n > 0;
    if (s->ends.were_lost && metadata_apply(s->metadata, &raise, &e) != 0) {
        warn_server(CODE("operation-failed"), "broker",
                    "cannot raise the leader epoch, so readers may not notice if a partition has "
                    "lost records: %s",
                    e.text);
        return;
    }
    s->ends.has_changed = true;
    partition_ends_save(s, true);
    (void)s->fs->sync_dir(s->fs, s->data_dir, NULL); // a lost file only raises the epoch again
}

void partition_ends_load(struct slots *s)
{
    struct partition_ends all;
    struct err e = {0};

    if (!is_kept(s) || fail_switch("forget_partition_ends"))
        return;
    int rc = read_file(s->fs, s->data_dir, &all, &e);
    if (rc != 0 && rc != LEAT_ENOTFOUND)
        warn_server(CODE("operation-failed"), "broker",
                    "%s, so partitions that are missing now go unnoticed", e.text);
    if (rc != 0)
        start_over(s);
    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < all.n; i++) {
        struct topic_partition *tp = find(s, all.items[i].topic, all.items[i].partition);

        if (tp != NULL)
            tp->durable_end = all.items[i].end;
    }
    pthread_mutex_unlock(&s->lock);
    heap_free(all.items);
}

// --- writing ---

void partition_ends_note(struct slots *s, const struct slot *slot)
{
    struct topic_partition *tp = find(s, slot->topic_id, partition_index(slot->partition));
    int64_t end = partition_flushed(slot->partition);

    if (!is_kept(s) || tp == NULL || end <= tp->durable_end)
        return;
    if (tp->durable_end == 0)
        s->ends.due_ms = 0;
    tp->durable_end = end;
    s->ends.has_changed = true;
}

static void list_ends(struct slots *s, struct partition_ends *out)
{
    size_t n;
    struct topic **topics = metadata_topics(s->metadata, &n);

    for (size_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < topics[i]->n_partitions; k++) {
            struct partition_end entry = {topics[i]->id, k, topics[i]->partitions[k].durable_end};

            if (entry.end > 0)
                ARRAY_PUSH(out->items, out->n, out->cap, entry);
        }
    }
    heap_free((void *)topics);
}

static int write_file(struct slots *s, const struct partition_ends *all, struct err *e)
{
    struct buf text = BUF_EMPTY;
    char id[UUID_TEXT_SIZE];

    buf_printf(&text, "format %d\n", VERSION_OF(PARTITION_ENDS));
    for (size_t i = 0; i < all->n; i++) {
        uuid_text(all->items[i].topic, id);
        buf_printf(&text, "%s %d %lld\n", id, all->items[i].partition,
                   (long long)all->items[i].end);
    }
    buf_printf(&text, "crc %u\n", crc32c(buf_bytes(&text)));
    int rc = file_replace(s->fs, s->data_dir, DATADIR_PARTITION_ENDS, buf_bytes(&text), true, e);
    buf_deinit(&text);
    return rc;
}

void partition_ends_save(struct slots *s, bool is_final)
{
    int64_t now_ms = clock_mono_ms(s->clock);
    struct partition_ends all = {0};
    struct err e = {0};

    if (!is_kept(s))
        return;
    pthread_mutex_lock(&s->lock);
    for (struct link *l = s->open.next; l != &s->open; l = l->next)
        partition_ends_note(s, container_of(l, struct slot, link));
    bool is_due = s->ends.has_changed && (is_final || now_ms >= s->ends.due_ms);
    if (is_due) {
        list_ends(s, &all);
        s->ends.has_changed = false;
        s->ends.due_ms = now_ms + SAVE_EVERY_MS;
    }
    pthread_mutex_unlock(&s->lock);
    if (is_due && write_file(s, &all, &e) != 0) {
        trace(TRACE_DEBUG, "broker", "%s", e.text); // the partitions report a full or failing disk
        pthread_mutex_lock(&s->lock);
        s->ends.has_changed = true;
        pthread_mutex_unlock(&s->lock);
    }
    heap_free(all.items);
}

static int by_partition(const void *left, const void *right)
{
    const struct partition_end *a = left, *b = right;
    int order = memcmp(a->topic.b, b->topic.b, sizeof a->topic.b);

    return order != 0 ? order : a->partition - b->partition;
}

void partition_ends_sort(struct partition_ends *all)
{
    if (all->n > 0)
        qsort(all->items, all->n, sizeof *all->items, by_partition);
}

int64_t partition_ends_find(const struct partition_ends *all, struct uuid topic, int32_t partition)
{
    struct partition_end key = {topic, partition, 0};
    const struct partition_end *found =
        all->n > 0 ? bsearch(&key, all->items, all->n, sizeof key, by_partition) : NULL;

    return found != NULL ? found->end : 0;
}
