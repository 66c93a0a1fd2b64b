// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/dlq/parked_set.h"

#include <stdio.h>
#include <stdlib.h>

#include "projections/dlq/inherited_actions.h"
#include "projections/jobfile.h"
#include "projections/upgrade/file_provenance.h"
#include "runtime/engine/entities/failed_requests.h"
#include "runtime/jobs/dlq/error_cause.h"
#include "runtime/jobs/dlq/parked_transfer.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/engine/class.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/batch.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"
#include "runtime/schema/debezium/debezium.h"
#include "runtime/base/array.h"

// --- one record ---

size_t parked_row_headers(const struct parked_row *row, struct arena *a, struct header **out)
{
    struct batch_record r = {.headers = row->headers, .n_headers = row->n_headers};

    *out = NULL;
    if (row->n_headers == 0 || batch_record_headers(&r, a, out, NULL) != 0)
        return 0;
    return (size_t)row->n_headers;
}

// Returns `raw`, a key or value of the row, with what a deserializer needs to decode it.
static struct deserializer_part parked_row_part(const struct parked_row *row, struct bytes raw,
                                                bool is_key)
{
    bool is_of_source = row->class != LEAT_ESINK && (!is_key || bytes_eq(raw, row->record_key));

    return (struct deserializer_part){raw, .is_key = is_key,
                                      .topic = is_of_source ? row->topic : BYTES_NULL};
}

struct decoded_part parked_set_decode(const struct parked_set *l, struct parked_row *row,
                                      struct arena *a)
{
    struct header *headers;
    size_t n = parked_row_headers(row, a, &headers);
    struct deserializer_part part = parked_row_part(row, row->value, false);
    struct decoded_part value;

    if (row->class != LEAT_ESINK) // the value of a delivery is decoded already
        part.header = framing_header(headers, n, FRAMING_VALUE_HEADER);
    (void)deserializer_read(l->deserializer, part, a, &value, NULL);
    row->value = decoded_part_or(&value, row->value);
    row->edited = deserializer_text(l->deserializer, parked_row_part(row, row->edited, false), a);
    return value;
}

bool parked_row_is_derived(const struct parked_set *l, const struct parked_row *row,
                           struct arena *a)
{
    const char *entry = arena_printf(a, "\n%.*s\n", BYTES_FMT(row->entry));

    return (l->sources != NULL && strstr(l->sources, entry) == NULL) ||
           debezium_is_own_record(row->value);
}

struct bytes parked_row_type(const struct parked_row *row, struct arena *a)
{
    struct bytes value = bytes_is_null(row->edited) ? row->value : row->edited;
    struct value v, type;
    struct header *headers;

    if (value_decode(FORMAT_JSON, value, a, &v, NULL) == 0 && value_is_object(&v) &&
        value_member(&v, BYTES_LIT("type"), a, &type, NULL) == 0 && type.type == VALUE_TEXT)
        return type.s;
    for (size_t i = 0, n = parked_row_headers(row, a, &headers); i < n; i++)
        if (bytes_eq_str(headers[i].name, "eventType"))
            return headers[i].value;
    return BYTES_NULL;
}

struct bytes parked_row_decode_key(const struct parked_set *l, const struct parked_row *row,
                                   struct bytes raw, struct arena *a)
{
    const struct parked_record *r = l->remote != NULL ? parked_set_find(l, row->id, NULL) : NULL;

    if (r != NULL && !bytes_is_null(raw))
        return !bytes_is_null(row->key) && bytes_eq(raw, row->key) ? r->decoded_key
                                                                   : r->decoded_record_key;
    return deserializer_text(l->deserializer, parked_row_part(row, raw, true), a);
}

struct bytes parked_row_key(const struct parked_set *l, const struct parked_row *row,
                            struct arena *a)
{
    struct value key = value_of_key(parked_row_decode_key(l, row, row->key, a));
    struct buf b = BUF_EMPTY;

    if (bytes_is_null(row->key))
        return BYTES_LIT("");
    if (key.type == VALUE_TEXT)
        return key.s;
    if (value_write_json(&key, &b, NULL) != 0)
        buf_append_str(&b, "?");
    return arena_move(a, &b);
}

// --- reading ---

static void qualify_ids(struct parked_row *row, int shard)
{
    row->id = parked_id_of(shard, row->id);
    row->waits_for = parked_id_of(shard, row->waits_for);
}

const struct parked_record *parked_set_add(struct parked_set *l, const struct parked_row *row)
{
    ARRAY_PUSH(l->rows, l->n, l->cap, (struct parked_record){.row = *row});
    struct parked_record *r = &l->rows[l->n - 1];
    struct bytes *all[] = {&r->row.entry,  &r->row.key,        &r->row.message, &r->row.where,
                           &r->row.topic,  &r->row.record_key, &r->row.value,   &r->row.headers,
                           &r->row.edited, &r->row.reason};

    r->row.locks = BYTES_NULL;
    qualify_ids(&r->row, parked_set_shard(l));
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (!bytes_is_null(*all[i]))
            *all[i] = arena_copy(&l->arena, *all[i]);
    if (!l->whole)
        return r;
    r->stored = r->row.value;
    r->decoded = parked_set_decode(l, &r->row, &l->arena);
    r->type = parked_row_type(&r->row, &l->arena);
    return r;
}

static int take(void *l, const struct parked_row *row)
{
    (void)parked_set_add(l, row);
    return 0;
}

static int take_remote(struct parked_set *l, struct err *e)
{
    int rc = 0;

    for (int64_t first = 0; rc == 0 && first != INT64_MAX;) {
        struct parked_transfer page = {.shard = parked_set_shard(l), .first = first};

        rc = parked_transfer_fetch(l->remote, l->whole, &l->arena, &page, e);
        for (size_t i = 0; i < page.n && rc == 0; i++)
            ARRAY_PUSH(l->rows, l->n, l->cap, page.rows[i]);
        first = page.next;
        l->edition = page.edition;
        l->sources = page.sources;
    }
    return rc;
}

// Tests whether the record is parked for its own sake, and not blocked by another.
static bool has_failed(const struct parked_row *row)
{
    return row->state != PARKED_SEQUENCE && row->state != PARKED_SKIPPED &&
           row->state != PARKED_EDITED;
}

static struct bytes sequence_of(const struct parked_row *row, struct buf *b)
{
    buf_clear(b);
    buf_append_be32(b, (uint32_t)parked_id_shard(row->id));
    buf_append_bytes(b, row->entry);
    buf_append_byte(b, 0);
    buf_append_bytes(b, row->key);
    return buf_bytes(b);
}

// Follows `waits_for` to the record that actually failed. Returns NULL if the chain is broken.
static struct parked_record *chain_head(const struct parked_set *l, struct parked_record *r)
{
    for (size_t steps = 0; r != NULL && r->row.state == PARKED_SEQUENCE; steps++) {
        if (r->head != NULL || steps == l->n)
            return r->head;
        r = parked_set_find(l, r->row.waits_for, NULL);
    }
    return r != NULL && r->row.state != PARKED_SKIPPED ? r : NULL;
}

// Links each blocked record to the failed record that blocks it. Rows written by earlier releases
// lack `waits_for`, so they are linked to an earlier failed record with the same key. An
// undecodable record may not block its key, so it is chosen only as a last resort.
static void link_sequences(struct parked_set *l)
{
    struct buf b = BUF_EMPTY;
    struct hashmap heads;
    struct parked_record *head;

    hashmap_init(&heads, random_entropy_u64());
    for (size_t i = 0; i < l->n; i++) { // adding another shard may have moved the rows
        l->rows[i].head = l->rows[i].next = NULL;
        l->rows[i].n_blocked = 0;
    }
    for (size_t i = 0; i < l->n; i++) {
        struct parked_record *r = &l->rows[i];
        if (has_failed(&r->row) && !bytes_is_null(r->row.key) &&
            (!class_is_unreadable(r->row.class) ||
             hashmap_get(&heads, sequence_of(&r->row, &b)) == NULL))
            (void)hashmap_put(&heads, sequence_of(&r->row, &b), r);
        if (r->row.state != PARKED_SEQUENCE)
            continue;
        head = chain_head(l, r);
        if (head == NULL && !bytes_is_null(r->row.key))
            head = hashmap_get(&heads, sequence_of(&r->row, &b));
        if (head == NULL)
            continue;
        head->n_blocked++;
        r->head = head;
    }
    for (size_t i = l->n; i-- > 0;) {
        head = l->rows[i].head;
        if (head != NULL) {
            l->rows[i].next = head->next;
            head->next = &l->rows[i];
        }
    }
    hashmap_deinit(&heads);
    buf_deinit(&b);
}

struct parked_set parked_set_new(const char *job, bool whole, struct deserializer *deserializer)
{
    return (struct parked_set){.job = job, .deserializer = deserializer, .whole = whole};
}

void parked_set_use(struct parked_set *l, int shard, const char *path)
{
    ASSERT(l->path == NULL || (l->shard_paths != NULL && shard > l->shard));
    l->path = path;
    if (shard == PARKED_NO_SHARD)
        return;
    if (l->shard_paths == NULL)
        l->shard_paths = arena_zalloc(&l->arena, SHARDS_MAX * sizeof *l->shard_paths);
    l->shard_paths[shard] = path;
    l->shard = shard;
}

int parked_set_shard(const struct parked_set *l)
{
    return l->shard_paths != NULL ? l->shard : PARKED_NO_SHARD;
}

int parked_set_read_edition(struct parked_set *l, struct err *e)
{
    struct provenance found;
    struct parked_file *f = NULL;
    int rc = provenance_of_file(l->path, &found, e);

    l->edition = rc == 0 ? found.edition : 0;
    if (rc == 0 && l->whole && (rc = parked_file_open(&f, l->path, e)) == 0)
        rc = parked_file_sources(f, &l->arena, &l->sources, e);
    parked_file_close(f);
    return rc;
}

static int take_file(struct parked_set *l, struct err *e)
{
    int rc =
        l->whole ? jobfile_parked(l->path, take, l, e) : parked_file_outline(l->path, take, l, e);

    return rc == 0 && l->n > 0 ? parked_set_read_edition(l, e) : rc;
}

int parked_set_load(struct parked_set *l, struct err *e)
{
    int rc = l->remote != NULL ? take_remote(l, e) : take_file(l, e);

    if (rc == 0)
        link_sequences(l);
    return rc;
}

// Compares two ids, or records, which begin with their id.
static int compare_ids(const void *a, const void *b)
{
    static_assert(offsetof(struct parked_record, row.id) == 0, "a record begins with its id");
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

int parked_set_load_actions(struct parked_set *l, struct err *e)
{
    size_t first = l->n;

    if (l->remote != NULL)
        l->remote->of_actions = true;
    int rc = l->remote != NULL ? take_remote(l, e) : inherited_actions_list(l->path, take, l, e);

    if (l->remote != NULL)
        l->remote->of_actions = false;
    for (size_t i = first; i < l->n; i++)
        l->rows[i].is_action = true;
    if (l->n > first)
        qsort(l->rows, l->n, sizeof *l->rows, compare_ids);
    link_sequences(l);
    return rc;
}

static void set_queued(void *arg, int64_t id, int64_t n)
{
    const struct parked_set *l = arg;
    struct parked_record *r = parked_set_find(l, parked_id_of(parked_set_shard(l), id), NULL);

    if (r != NULL) // otherwise it was parked after the set was loaded
        r->n_queued = (size_t)n;
}

int parked_set_count_queued(struct parked_set *l, struct err *e)
{
    struct parked_file *f;
    bool has_deliveries = false;

    for (size_t i = 0; i < l->n && !has_deliveries; i++)
        has_deliveries = l->rows[i].row.class == LEAT_ESINK &&
                         parked_id_shard(l->rows[i].row.id) == parked_set_shard(l);
    if (!has_deliveries || l->remote != NULL) // a server has counted them
        return 0;
    int rc = parked_file_open(&f, l->path, e);
    if (rc == 0)
        rc = parked_file_count_queued(f, set_queued, l, e);
    for (struct parked_record *r = l->rows; l->whole && r < l->rows + l->n && rc == 0; r++)
        if (r->row.class == LEAT_ESINK && parked_id_shard(r->row.id) == parked_set_shard(l))
            rc = parked_file_request(f, parked_id_number(r->row.id), &l->arena, &r->request, e);
    parked_file_close(f);
    return rc;
}

static const struct parked_transfer *page_of(const struct parked_reader *r, int64_t id)
{
    const struct parked_transfer *p = r->pages;
    int64_t number = parked_id_number(id);

    while (p != NULL && (p->shard != parked_id_shard(id) || number < p->first || number >= p->next))
        p = p->older;
    return p;
}

static int get_remote(struct parked_reader *r, int64_t id, struct parked_row *out, struct err *e)
{
    const struct parked_transfer *known = page_of(r, id);

    if (known == NULL) {
        struct parked_transfer *page = arena_alloc(&r->arena, sizeof *page);

        *page = (struct parked_transfer){
            .older = r->pages, .shard = parked_id_shard(id), .first = parked_id_number(id)};
        int rc = parked_transfer_fetch(r->set->remote, false, &r->arena, page, e);
        if (rc != 0)
            return rc;
        known = r->pages = page;
    }
    const struct parked_record *found = parked_set_find(
        &(struct parked_set){.job = "", .rows = known->rows, .n = known->n}, id, NULL);
    if (found != NULL)
        *out = found->row;
    return found != NULL;
}

int parked_reader_get(struct parked_reader *r, int64_t id, struct parked_row *out, struct err *e)
{
    const struct parked_set *l = r->set;
    int shard = l->shard_paths != NULL ? parked_id_shard(id) : PARKED_NO_SHARD, rc = 0;

    if (l->shard_paths != NULL && (shard == PARKED_NO_SHARD || l->shard_paths[shard] == NULL))
        return 0;
    if (l->remote != NULL)
        return id != 0 ? get_remote(r, id, out, e) : 0;
    if (r->file == NULL || r->shard != shard) {
        parked_reader_close(r);
        r->shard = shard;
        rc = parked_file_open(&r->file, l->shard_paths ? l->shard_paths[shard] : l->path, e);
    }
    if (rc == 0)
        rc = parked_file_get(r->file, l->shard_paths ? parked_id_number(id) : id, out, e);
    if (rc == 1)
        qualify_ids(out, shard);
    return rc;
}

int parked_reader_is_late(struct parked_reader *r, const struct parked_row *row, struct err *e)
{
    if (r->set->remote == NULL)
        return parked_file_is_late(r->file, row, e);
    const struct parked_transfer *page = page_of(r, row->id);

    return page != NULL && parked_transfer_is_late(page, row, &r->arena);
}

int parked_reader_count_late(struct parked_reader *r, int64_t id, int64_t *n, struct err *e)
{
    if (r->set->remote == NULL)
        return parked_file_count_late(r->file, n, e);
    const struct parked_transfer *page = page_of(r, id);

    *n = page != NULL ? page->n_late : 0;
    return 0;
}

void parked_reader_close(struct parked_reader *r)
{
    arena_deinit(&r->arena);
    r->pages = NULL;
    parked_file_close(r->file);
    r->file = NULL;
}

void parked_set_deinit(struct parked_set *l)
{
    deserializer_free(l->deserializer);
    heap_free(l->rows);
    arena_deinit(&l->arena);
}

// --- selecting ---

struct parked_record *parked_set_find(const struct parked_set *l, int64_t id, struct err *e)
{
    struct parked_record *r =
        l->n > 0 ? bsearch(&id, l->rows, l->n, sizeof *l->rows, compare_ids) : NULL;

    if (r == NULL)
        (void)err_set(e, LEAT_ENOTFOUND, "no parked record of %s has the id %s", l->job,
                      parked_id_format(id).text);
    return r;
}

static int check_class(const char *name, struct err *e)
{
    struct buf names = BUF_EMPTY;

    if (class_named(bytes_str(name)) <= LEAT_EDECODE)
        return 0;
    for (int class = LEAT_EDECODE; class >= LEAT_ECRASH; class--)
        buf_printf(&names, " %s", err_name(class));
    int rc =
        err_set(e, LEAT_EUSAGE, "unknown class \"%s\"; valid classes:%s", name, buf_cstr(&names));
    buf_deinit(&names);
    return rc;
}

// Returns whether `name` names this state. "blocked" and "failed" are accepted as aliases.
static bool names_state(const char *name, enum parked_state state)
{
    return strcmp(name, parked_state_name(state)) == 0 ||
           (state == PARKED_SEQUENCE && strcmp(name, "blocked") == 0) ||
           (state == PARKED_FINAL && strcmp(name, "failed") == 0);
}

int parked_filter_check(const struct parked_filter *f, struct err *e)
{
    for (enum parked_state state = PARKED_RETRY; state <= PARKED_EDITED; state++)
        if (f->state == NULL || names_state(f->state, state))
            return f->class != NULL ? check_class(f->class, e) : 0;
    return err_set(e, LEAT_EUSAGE,
                   "unknown state \"%s\"; valid states: retry, final (or failed), sequence (or "
                   "blocked), skipped, overtaken, edited",
                   f->state);
}

bool parked_filter_has_actions(const struct parked_filter *f)
{
    return f->state != NULL &&
           (names_state(f->state, PARKED_SKIPPED) || names_state(f->state, PARKED_EDITED));
}

static bool is_in_state(const struct parked_row *row, const char *name)
{
    if (name == NULL)
        return has_failed(row);
    if (names_state(name, PARKED_EDITED))
        return row->state != PARKED_SKIPPED && !bytes_is_null(row->edited);
    return names_state(name, row->state);
}

bool parked_row_may_be_mirrored(const struct parked_row *row)
{
    return row->class == LEAT_ESINK && row->topic.n > 0 && row->partition < 0 && row->key.n >= 2 &&
           row->key.p[0] == '[';
}

// The key of a mirror's row is a JSON array. If it has one part, that part matches too.
static bool has_key(struct parked_set *l, const struct parked_row *row, const char *key)
{
    struct buf as_string = BUF_EMPTY;

    if (bytes_is_null(row->key))
        return false;
    if (bytes_eq_str(row->key, key) || bytes_eq_str(parked_row_key(l, row, &l->arena), key))
        return true;
    if (!parked_row_may_be_mirrored(row))
        return false;
    struct bytes part = bytes_of(row->key.p + 1, row->key.n - 2);
    json_write_text(bytes_str(key), &as_string);
    bool is_equal = bytes_eq_str(part, key) || bytes_eq(part, buf_bytes(&as_string));
    buf_deinit(&as_string);
    return is_equal;
}

static bool matches(struct parked_set *l, const struct parked_row *row,
                    const struct parked_filter *f)
{
    if (!is_in_state(row, f->state))
        return false;
    if (f->key != NULL && !has_key(l, row, f->key))
        return false;
    if (f->class != NULL && strcmp(f->class, err_name(row->class)) != 0)
        return false;
    return f->cause == NULL || strcmp(f->cause, cause_of(row).text) == 0;
}

void parked_set_choose(struct parked_set *l, const struct parked_filter *f)
{
    for (size_t i = 0; i < l->n; i++)
        l->rows[i].chosen = matches(l, &l->rows[i].row, f);
}

void parked_set_leave_out_requests(struct parked_set *l)
{
    for (size_t i = 0; i < l->n; i++) {
        if (l->rows[i].chosen && parked_is_failed_request(&l->rows[i].row, l->edition)) {
            l->rows[i].chosen = false;
            l->n_left_out++;
        }
    }
}

struct page_search {
    struct parked_set *set;
    const struct parked_filter *filter;
    size_t left;  // how many more matching records the page needs
    int64_t last; // the id at which the page ends
};

static int count_match(void *arg, const struct parked_row *row)
{
    struct page_search *s = arg;

    if (s->filter != NULL && !matches(s->set, row, s->filter))
        return 0;
    if (--s->left == 0)
        s->last = row->id;
    return s->left == 0;
}

int parked_set_load_page(struct parked_set *l, struct parked_file *f, struct parked_page page,
                         struct err *e)
{
    struct page_search s = {l, page.filter, page.n, INT64_MAX};
    int rc = parked_file_outline_range(f, (struct parked_range){page.first, INT64_MAX, false},
                                       count_match, &s, e);

    ASSERT(page.n > 0 && l->n == 0 && !l->whole);
    if (rc == 0)
        rc = parked_file_outline_range(f, (struct parked_range){page.first, s.last, true}, take, l,
                                       e);
    else if (rc == LEAT_ESQL)
        rc = parked_file_outline(l->path, take, l, e);
    if (rc == 0)
        link_sequences(l);
    return rc;
}

int parked_set_check_filter(struct parked_set *l, const struct parked_filter *f, struct err *e)
{
    for (size_t i = 0; i < l->n; i++) {
        const struct parked_row *row = &l->rows[i].row;
        struct parked_filter own = *f;

        own.state = f->state != NULL ? f->state : parked_state_name(row->state);
        if (l->rows[i].chosen && !matches(l, row, &own))
            return err_set(
                e, LEAT_EINVAL,
                "record %s does not match the filter: select either by ids or by a filter",
                parked_id_format(row->id).text);
    }
    return 0;
}

int parked_set_check_unblocked(const struct parked_set *l, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < l->n && rc == 0; i++) {
        struct parked_row row = l->rows[i].row;
        int shard = parked_id_shard(row.id);

        row.id = parked_id_number(row.id);
        if (l->rows[i].chosen)
            rc = decision_may_retry(&row, e);
        if (shard != PARKED_NO_SHARD)
            rc = err_wrap(e, rc, "shard %d", shard);
    }
    return rc;
}

// --- counting ---

struct parked_set_count parked_set_count(const struct parked_set *l)
{
    struct parked_set_count n = {.left_out = l->n_left_out};
    struct hashmap keys;
    uint64_t hash = 0;
    int64_t last = 0;

    hashmap_init(&keys, random_entropy_u64());
    for (size_t i = 0; i < l->n; i++) {
        struct parked_record *r = &l->rows[i];

        if (!r->chosen)
            continue;
        n.records++;
        n.keys += !bytes_is_null(r->row.key) && hashmap_put(&keys, r->row.key, r) == NULL;
        n.blocked += (int64_t)(r->n_blocked + r->n_queued);
        last = r->row.id;
        hash = bytes_hash(bytes_of(&last, sizeof last), hash);
    }
    hashmap_deinit(&keys);
    snprintf(n.selection, sizeof n.selection, "%lld-%llx", (long long)last,
             (unsigned long long)hash);
    return n;
}

void parked_set_count_json(const struct parked_set_count *n, struct buf *out)
{
    json_put_int(out, "records", n->records);
    json_put_int(out, "keys", n->keys);
    json_put_int(out, "behind", n->blocked);
    if (n->left_out > 0)
        json_put_int(out, "left_out", n->left_out);
    json_put_text(out, "selection", n->selection);
}

int parked_set_restrict(struct parked_set *l, const char *selection, struct err *e)
{
    int64_t last;

    if (number_parse_int(bytes_of(selection, strcspn(selection, "-")), &last) != 0)
        return err_set(e, LEAT_EUSAGE, "\"%s\" is not the selection of a dry run", selection);
    for (size_t i = 0; i < l->n; i++)
        l->rows[i].chosen = l->rows[i].chosen && l->rows[i].row.id <= last;
    struct parked_set_count now = parked_set_count(l);
    if (strcmp(now.selection, selection) == 0)
        return 0;
    return err_set(e, LEAT_EEXISTS,
                   "the matching records have changed since they were counted, so nothing was "
                   "done: count them again");
}
