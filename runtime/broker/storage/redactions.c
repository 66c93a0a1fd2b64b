// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/redactions.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/stored_redactions.h"
#include "runtime/log/redaction/partition_redaction.h"
#include "runtime/log/transactions.h"

enum {
    LIST_BYTES = 32768 * REDACTION_ENTRY_BYTES,
    // The limit for all lists, which is about a million records. A short list counts as a longer
    // one, since reads search each list.
    TOTAL_BYTES_MAX = 16 * 1024 * 1024,
    COUNTED_BYTES_MIN = 4096,
    GROWTH_FACTOR_MAX = 8, // of a batch; the smallest record grows from 8 to 22 bytes
};

static int submit(struct broker *b, struct redactions_key key, const struct topic_setting *settings,
                  int n, struct err *e)
{
    if (feature_level() < LEVEL_OF(REDACTIONS))
        return err_set(e, LEAT_EUNSUPPORTED, "redactions need feature level %d: upgrade all nodes",
                       LEVEL_OF(REDACTIONS));
    int rc = broker_submit_and_wait(b,
                                    &(struct metadata_command){.kind = METADATA_SETTINGS,
                                                               .resource = RESOURCE_REDACTIONS,
                                                               .name = bytes_of(&key, sizeof key),
                                                               .settings = settings,
                                                               .n_settings = n,
                                                               .keep = true},
                                    e);
    if (rc == 0 && (rc = failpoint("purge_redaction_stored")) != 0)
        err_set(e, rc, "storing a redaction: injected");
    return rc;
}

// Holds a partition whose records below `end` are decided and on disk.
static int hold(struct broker *b, const char *topic, int32_t partition, int64_t end,
                struct slot **out, struct err *e)
{
    int rc = slot_get(&b->slots, bytes_str(topic), partition, out, e);

    if (rc != 0)
        return rc;
    if (end > partition_lso((*out)->partition))
        rc = err_set(e, LEAT_ERANGE, "offset %lld is not committed", (long long)end - 1);
    else if (end > partition_flushed((*out)->partition))
        rc = partition_sync((*out)->partition, e);
    if (rc != 0)
        slot_unref(*out);
    return rc;
}

// --- the limit ---

struct stored_list {
    struct bytes name; // first, for bytes_sort_cmp
    struct redactions_key key;
    int64_t bytes;
};

struct stored_lists {
    struct stored_list *lists;
    size_t n, cap;
    struct arena arena;
};

// Lists what may be forgotten, oldest first: all lists, and the ranges of deleted topics.
static int64_t list_stored(struct metadata *m, struct stored_lists *out)
{
    const struct resource *r;
    int64_t total = 0;

    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; (r = resources_next(&m->resources, RESOURCE_REDACTIONS, &i)) != NULL;) {
        struct redacted_partition p = redacted_partition_of(r->name);
        bool exists = hashmap_get(&m->by_id, bytes_of(&p.topic_id, sizeof p.topic_id)) != NULL;

        for (const struct topic_setting *s = r->settings; s < r->settings + r->n_settings; s++) {
            if (bytes_eq_str(s->name, REDACTIONS_HELD) ||
                (exists && bytes_eq_str(s->name, REDACTIONS_RANGE)))
                continue;
            struct stored_list l = {arena_copy(&out->arena, s->name),
                                    redactions_key(p.topic_id, p.index),
                                    max_i64((int64_t)s->value.n, COUNTED_BYTES_MIN)};

            ARRAY_PUSH(out->lists, out->n, out->cap, l);
            total += l.bytes;
        }
    }
    pthread_mutex_unlock(&m->lock);
    if (out->n > 0)
        qsort(out->lists, out->n, sizeof *out->lists, bytes_sort_cmp);
    return total;
}

static int64_t total_bytes_max(void)
{
    return fail_switch("few_redactions") ? COUNTED_BYTES_MIN : TOTAL_BYTES_MAX;
}

static bool is_full(struct broker *b)
{
    struct stored_lists all = {0};
    int64_t total = list_stored(&b->metadata, &all);

    heap_free(all.lists);
    arena_deinit(&all.arena);
    return total >= total_bytes_max();
}

// Forgets one partition's lists by one command, since each command makes the nodes decode the rest.
static int forget_some(struct broker *b, struct stored_lists *old, struct err *e)
{
    struct topic_setting *removals = heap_alloc(old->n * sizeof *removals);
    struct redactions_key key = old->lists[0].key;
    size_t n = 0;

    for (size_t i = 0; i < old->n; i++) {
        if (memcmp(&old->lists[i].key, &key, sizeof key) == 0)
            removals[n++] = (struct topic_setting){old->lists[i].name, BYTES_NULL};
        else
            old->lists[i - n] = old->lists[i];
    }
    old->n -= n;
    int rc = submit(b, key, removals, (int)n, e);
    heap_free(removals);
    return rc;
}

int broker_redactions_make_room(struct broker *b, int (*await_all)(void *arg, struct err *e),
                                void *arg, struct err *e)
{
    struct stored_lists all = {0};

    if (!is_full(b))
        return 0;
    int64_t total = list_stored(&b->metadata, &all);
    int rc = await_all(arg, e);
    for (all.n = 0; total > total_bytes_max() / 2; all.n++)
        total -= all.lists[all.n].bytes;
    while (rc == 0 && all.n > 0)
        rc = forget_some(b, &all, e);
    heap_free(all.lists);
    arena_deinit(&all.arena);
    return rc == 0 ? 1 : rc;
}

// --- lists ---

struct listing {
    const struct redaction_order *order;
    size_t next; // the first of its offsets that has not been looked up
    struct buf batches, entries;
    struct arena arena;
};

int32_t redaction_check(const struct redaction *how, struct batch_record r, int32_t epoch,
                        size_t batch_bytes, struct arena *a)
{
    int rc = redact_record(how, &r, a, NULL);

    if (rc < 0 || epoch < 0 || batch_bytes > BATCH_BYTES_MAX_HARD / GROWTH_FACTOR_MAX)
        return REDACTION_UNCHECKED;
    return rc == 1 ? epoch : REDACTION_NEEDLESS;
}

static int add_entry(struct listing *l, struct partition *p, int64_t offset, int32_t epoch,
                     struct err *e)
{
    buf_append_be64(&l->entries, (uint64_t)offset);
    buf_append_be32(&l->entries, (uint32_t)epoch);
    return partition_check_epoch(p, offset, epoch, e);
}

static bool skip_below(struct listing *l, int64_t offset)
{
    while (l->next < l->order->n_offsets && l->order->offsets[l->next] < offset)
        l->next++;
    return l->next < l->order->n_offsets;
}

// Lists the ordered records of the next batch that would change. It tries each, because a stored
// redaction that fails would make its batch unreadable.
static int list_batch(struct listing *l, struct partition *p, struct err *e)
{
    struct batch_record r;
    struct batch_iter it;
    size_t growth = 0;

    buf_clear(&l->batches);
    arena_reset(&l->arena);
    int rc =
        partition_read(p, l->order->offsets[l->next], INT64_MAX, 0, &l->batches, &(int64_t){0}, e);
    if (rc == 0)
        rc = batch_iter_init(&it, buf_bytes(&l->batches), BATCH_INFLATED_MAX, &l->arena, e);
    if (rc != 0)
        return rc;
    size_t size = it.rest.n + BATCH_HEADER_BYTES;
    while (rc >= 0 && (rc = batch_iter_next(&it, &r, e)) == 1 && skip_below(l, r.offset)) {
        size_t before = r.value.n;

        if (l->order->offsets[l->next] != r.offset ||
            (rc = redact_record(&l->order->how, &r, &l->arena, e)) != 1)
            continue;
        growth += (r.value.n > before ? r.value.n - before : 0) + 2 * sizeof REDACTED_HEADER;
        rc = add_entry(l, p, r.offset, it.header.leader_epoch, e);
    }
    if (rc >= 0 && growth > 0 && size + growth > BATCH_BYTES_MAX_HARD)
        rc = err_set(e, LEAT_ETOOBIG, "it would become too large");
    skip_below(l, batch_last_offset(&it.header) + 1);
    return rc < 0 ? err_wrap(e, rc, "the batch at offset %lld", (long long)it.header.base_offset)
                  : 0;
}

static int list_next(struct listing *l, struct partition *p, struct err *e)
{
    int32_t epoch = l->order->epochs != NULL ? l->order->epochs[l->next] : REDACTION_UNCHECKED;
    int64_t offset = l->order->offsets[l->next];

    if (epoch == REDACTION_UNCHECKED)
        return list_batch(l, p, e);
    skip_below(l, offset + 1);
    return epoch == REDACTION_NEEDLESS ? 0 : add_entry(l, p, offset, epoch, e);
}

static int submit_list(struct broker *b, struct listing *l, struct uuid topic, struct err *e)
{
    struct buf value = BUF_EMPTY;

    if (is_full(b))
        return err_set(e, LEAT_ELIMIT, "earlier redactions must first be applied on all nodes");
    redaction_encode_list(&l->order->how, buf_bytes(&l->entries), &value);
    buf_clear(&l->entries);
    const char *now = arena_printf(&l->arena, "%013lld", (long long)clock_wall_ms(b->slots.clock));
    const char *name = arena_printf(&l->arena, "%s-%016llx", now,
                                    (unsigned long long)bytes_hash(buf_bytes(&value), 0));
    struct topic_setting settings[] = {{bytes_str(name), arena_move(&l->arena, &value)},
                                       {BYTES_LIT(REDACTIONS_HELD), bytes_str(now)}};

    return submit(b, redactions_key(topic, l->order->partition), settings, ARRAY_LEN(settings), e);
}

int broker_redact(struct broker *b, const struct redaction_order *o, struct err *e)
{
    size_t list_bytes = fail_switch("few_redactions") ? 1 : LIST_BYTES;
    struct listing l = {.order = o};
    struct slot *slot;

    if (o->n_offsets == 0)
        return 0;
    for (size_t i = 1; i < o->n_offsets; i++)
        ASSERT(o->offsets[i - 1] <= o->offsets[i]);
    int rc = hold(b, o->topic, o->partition, o->offsets[o->n_offsets - 1] + 1, &slot, e);
    if (rc == 0) {
        while (rc == 0 && skip_below(&l, partition_start(slot->partition)))
            rc = l.entries.n < list_bytes ? list_next(&l, slot->partition, e)
                                          : submit_list(b, &l, slot->topic_id, e);
        if (rc == 0 && l.entries.n > 0)
            rc = submit_list(b, &l, slot->topic_id, e);
        slot_unref(slot);
    }
    buf_deinit(&l.batches);
    buf_deinit(&l.entries);
    arena_deinit(&l.arena);
    return rc == 0 ? 0 : err_wrap(e, rc, "cannot redact %s/%d", o->topic, o->partition);
}

// --- aborted transactions ---

struct aborted_records {
    struct stable_read read;
    struct buf batches;
    struct arena arena;
    int64_t *offsets;
    size_t n, cap;
};

// Reads one run of batches, and adds the aborted records that still have a value.
static int collect_aborted(struct aborted_records *x, struct partition *p, struct err *e)
{
    struct batch_record r;
    struct batch_iter it;

    buf_clear(&x->batches);
    int rc = partition_read_stable(p, &x->read, &x->batches, e);
    for (size_t at = 0; rc == 0 && at < x->batches.n; at += batch_size(&it.header)) {
        arena_reset(&x->arena);
        rc = batch_iter_init(&it, bytes_of(x->batches.p + at, x->batches.n - at),
                             BATCH_INFLATED_MAX, &x->arena, e);
        if (rc != 0 || (it.header.attributes & BATCH_CONTROL) ||
            !aborted_list_covers(&x->read.aborted, &it.header))
            continue;
        while ((rc = batch_iter_next(&it, &r, e)) == 1)
            if (r.value.n > 0)
                ARRAY_PUSH(x->offsets, x->n, x->cap, r.offset);
    }
    x->read.offset = x->read.next;
    return rc;
}

int broker_redact_aborted(struct broker *b, const char *topic, bool only_counts, int64_t *n,
                          struct err *e)
{
    struct aborted_records x = {.read = {.offset = INT64_MAX, .bytes_max = LIST_BYTES}};
    struct slot *slot;
    int rc = slot_get(&b->slots, bytes_str(topic), 0, &slot, e);

    *n = 0;
    if (rc != 0)
        return rc;
    int64_t start = partition_start(slot->partition), stable = partition_lso(slot->partition);
    rc = partition_aborted(slot->partition, start, stable, &x.read.aborted, e);
    for (size_t i = 0; i < x.read.aborted.n; i++) {
        const struct aborted_txn *t = &x.read.aborted.items[i];

        x.read.offset = min_i64(x.read.offset, max_i64(t->first_offset, start));
        x.read.limit = max_i64(x.read.limit, min_i64(t->last_offset, stable));
    }
    while (rc == 0 && x.read.offset < x.read.limit) {
        rc = collect_aborted(&x, slot->partition, e);
        if (rc != 0 || (x.read.offset < x.read.limit && x.n < LIST_BYTES / REDACTION_ENTRY_BYTES))
            continue;
        if (!only_counts)
            rc = broker_redact(
                b, &(struct redaction_order){topic, 0, {.blanks = true}, x.offsets, x.n, NULL}, e);
        *n += (int64_t)x.n;
        x.n = 0;
    }
    aborted_list_deinit(&x.read.aborted);
    buf_deinit(&x.batches);
    arena_deinit(&x.arena);
    heap_free(x.offsets);
    slot_unref(slot);
    return rc;
}

// --- ranges ---

int broker_redact_before(struct broker *b, const char *topic, int32_t partition, int64_t offset,
                         struct err *e)
{
    struct buf value = BUF_EMPTY;
    struct slot *slot;

    if (offset <= 0)
        return 0;
    int rc = hold(b, topic, partition, offset, &slot, e);
    if (rc == 0) {
        redaction_encode_range(offset, partition_leader_epoch(slot->partition), &value);
        if (offset > partition_purged_end(slot->partition))
            rc = submit(b, redactions_key(slot->topic_id, partition),
                        &(struct topic_setting){BYTES_LIT(REDACTIONS_RANGE), buf_bytes(&value)}, 1,
                        e);
        if (rc == 0)
            rc = partition_delete_before(slot->partition, offset, e);
        slot_unref(slot);
    }
    buf_deinit(&value);
    return rc == 0 ? 0 : err_wrap(e, rc, "cannot remove records of %s/%d", topic, partition);
}

int broker_redactions_release(struct broker *b, const char *topic, int64_t *version, struct err *e)
{
    const struct topic_setting release = {BYTES_LIT(REDACTIONS_HELD), BYTES_NULL};
    struct arena a = {0};
    size_t n;
    const struct redacted_partition *all = stored_redactions_list(&b->metadata, &a, &n);
    int rc = 0;

    *version = 0;
    for (size_t i = 0; rc == 0 && i < n; i++) {
        // The first one is submitted in any case, so that no earlier report has this version.
        if ((topic != NULL && strcmp(all[i].topic, topic) != 0) ||
            (*version > 0 && all[i].held_ms == 0))
            continue;
        rc = submit(b, redactions_key(all[i].topic_id, all[i].index), &release, 1, e);
        *version = redaction_version(b);
    }
    arena_deinit(&a);
    return rc;
}
