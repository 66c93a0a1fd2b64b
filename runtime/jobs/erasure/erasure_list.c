// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/erasure_list.h"

#include "runtime/base/array.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/edited_text.h"
#include "runtime/base/formats.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/log/checkpoint.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/redaction/redaction.h"
#include "runtime/plan/entities/plan_entities.h"

enum { LIST_BYTES_MAX = 256 * 1024 * 1024 };

void erasure_list_deinit(struct erasure_list *l)
{
    heap_free(l->items);
    hashmap_deinit(&l->by_uid);
    arena_deinit(&l->arena);
}

// Adds those strings of a JSON array, each after `prefix`, that `seen` lacks.
static void put_fields(struct bytes fields, const char *prefix, struct hashmap *seen,
                       struct buf *out)
{
    struct arena a = {0};
    struct value_iter it;
    struct value list, field;
    struct bytes none;
    bool is_array =
        value_decode(FORMAT_JSON, fields, &a, &list, NULL) == 0 && value_is_array(&list);

    if (is_array)
        value_iter_init(&it, &list, &a);
    while (is_array && value_iter_next(&it, &none, &field, NULL) == 1)
        if (field.type == VALUE_TEXT && (seen == NULL || hashmap_put(seen, field.s, out) == NULL))
            json_put_textf(out, NULL, "%s%.*s", prefix, BYTES_FMT(field.s));
    arena_deinit(&a);
}

bool erasure_fields_merge(struct bytes *fields, struct bytes more, struct arena *a)
{
    struct buf out = BUF_EMPTY;
    struct hashmap seen = {0};

    json_put_open(&out, NULL, '[');
    put_fields(*fields, "", &seen, &out);
    size_t n = seen.n;
    put_fields(more, "", &seen, &out);
    json_put_close(&out, ']');

    bool has_grown = seen.n > n;
    if (has_grown)
        *fields = arena_copy(a, buf_bytes(&out));
    hashmap_deinit(&seen);
    buf_deinit(&out);
    return has_grown;
}

struct listed_erasure *erasure_list_add(struct erasure_list *l, const struct listed_erasure *x)
{
    struct listed_erasure *own = hashmap_get(&l->by_uid, x->uid);
    struct arena *a = &l->arena;

    if (own != NULL) {
        own->is_purged = !erasure_fields_merge(&own->fields, x->fields, a) && own->is_purged;
        own->is_applied = own->is_applied || x->is_applied;
        return own;
    }
    own = arena_alloc(a, sizeof *own);
    *own = (struct listed_erasure){.uid = arena_copy(a, x->uid),
                                   .entity = arena_copy(a, x->entity),
                                   .id = arena_copy(a, x->id),
                                   .at = x->at,
                                   .version = x->version,
                                   .is_purged = x->is_purged,
                                   .is_applied = x->is_applied,
                                   .fields = arena_copy(a, x->fields),
                                   .events = arena_copy(a, x->events)};
    (void)hashmap_put(&l->by_uid, own->uid, own);
    ARRAY_PUSH(l->items, l->n, l->cap, own);
    return own;
}

bool erasure_list_add_declared(struct erasure_list *l, const struct plan *p)
{
    bool has_grown = false;

    for (size_t i = 0; i < l->n; i++) {
        int node = plan_entity_find(p, l->items[i]->entity);
        const char *personal = node >= 0 ? plan_node_entity(&p->nodes[node])->personal : NULL;

        if (personal != NULL &&
            erasure_fields_merge(&l->items[i]->fields, bytes_str(personal), &l->arena)) {
            l->items[i]->is_purged = false;
            has_grown = true;
        }
    }
    return has_grown;
}

// --- reading ---

// Returns the text of an array, or BYTES_NULL.
static struct bytes get_array(const struct value *object, const char *name, struct arena *a)
{
    struct value v = json_get(object, name, a);
    struct buf out = BUF_EMPTY;
    bool is_array = value_is_array(&v) && value_write_json(&v, &out, NULL) == 0;
    struct bytes text = arena_move(a, &out);

    return is_array ? text : BYTES_NULL;
}

static int read_item(struct erasure_list *l, const struct value *v, struct err *e)
{
    struct arena a = {0};
    struct listed_erasure x = {.uid = json_get_bytes(v, "uid", &a),
                               .entity = json_get_bytes(v, "entity", &a),
                               .id = json_get_bytes(v, "id", &a),
                               .at = json_get_int(v, "at", 0, &a),
                               .version = json_get_int(v, "version", 0, &a),
                               .is_applied = json_get_flag(v, "applied", &a),
                               .fields = get_array(v, "fields", &a),
                               .events = get_array(v, "events", &a)};
    bool is_whole = x.uid.n > 0 && x.entity.n > 0 && !bytes_is_null(x.id) && x.fields.n > 0 &&
                    x.events.n > strlen("[]");

    if (is_whole)
        (void)erasure_list_add(l, &x);
    arena_deinit(&a);
    return is_whole ? 0
                    : err_set(e, LEAT_EINVAL, "an erasure lacks a field: export the list again");
}

static int read_list(struct erasure_list *l, struct bytes text, struct arena *a, struct err *e)
{
    const uint8_t *comma = text.n > 0 ? memrchr(text.p, ',', text.n) : NULL;
    struct value root, item;
    struct value_iter it;
    struct bytes none;
    int rc = 0;

    if (comma == NULL || value_decode(FORMAT_JSON, text, a, &root, NULL) != 0 ||
        json_get_int(&root, "checksum", -1, a) !=
            crc32c(bytes_of(text.p, (size_t)(comma - text.p))))
        return err_set(e, LEAT_EINVAL,
                       "the list of erasures is incomplete, damaged or edited: use the unchanged "
                       "output of `leat purge JOB --export`");
    struct value items = json_get(&root, "erasures", a);
    if (json_get_int(&root, "format", 0, a) != VERSION_OF(ERASURE_LIST) || !value_is_array(&items))
        return err_set(
            e, LEAT_EUNSUPPORTED,
            "the list of erasures has an unknown format: use the release that exported it");
    if (l->job == NULL) {
        l->job = json_get_text(&root, "job", "", &l->arena);
        l->cluster = json_get_text(&root, "cluster", "", &l->arena);
    }
    l->n_lost += json_get_int(&root, "lost", 0, a);
    value_iter_init(&it, &items, a);
    while (rc == 0 && (rc = value_iter_next(&it, &none, &item, e)) == 1)
        rc = read_item(l, &item, e);
    return rc;
}

int erasure_list_read(struct erasure_list *l, struct bytes text, struct err *e)
{
    struct arena a = {0};
    int rc = read_list(l, text, &a, e);

    arena_deinit(&a);
    return rc;
}

int erasure_list_load(struct erasure_list *l, const char *path, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = io_file_load(path, LIST_BYTES_MAX, &text, e);

    text.n = edited_text_normalize(text.p, text.n); // the checksum covers the line ends
    if (rc == 0)
        rc = err_wrap(e, erasure_list_read(l, buf_bytes(&text), e), "%s", path);
    buf_deinit(&text);
    return rc;
}

// --- writing ---

int erasure_list_write_item(const struct listed_erasure *x, struct buf *out, struct err *e)
{
    struct buf paths = BUF_EMPTY;
    struct bytes events = x->events;
    struct arena a = {0};

    json_put_open(&paths, NULL, '[');
    put_fields(x->fields, "data.", NULL, &paths);
    put_fields(x->fields, "types.", NULL, &paths); // the tags repeat the keys of an object
    json_put_close(&paths, ']');
    int rc = redact_json(arena_move(&a, &paths), &events, &a, NULL, NULL, e);
    if (rc >= 0) {
        json_put_open(out, NULL, '{');
        json_put_bytes(out, "uid", x->uid);
        json_put_bytes(out, "entity", x->entity);
        json_put_bytes(out, "id", x->id);
        json_put_int(out, "at", x->at);
        json_put_int(out, "version", x->version);
        json_put_bool(out, "purged", x->is_purged);
        if (x->is_applied)
            json_put_bool(out, "applied", true);
        json_put_raw(out, "fields", x->fields);
        json_put_raw(out, "events", events);
        json_put_close(out, '}');
    }
    arena_deinit(&a);
    return rc < 0 ? rc : 0;
}

int erasure_list_write(const struct erasure_list *l, struct buf *out, struct err *e)
{
    int rc = 0;

    json_put_open(out, NULL, '{');
    json_put_int(out, "format", VERSION_OF(ERASURE_LIST));
    json_put_text(out, "job", l->job);
    json_put_text(out, "cluster", l->cluster);
    if (l->n_lost > 0)
        json_put_int(out, "lost", l->n_lost);
    json_put_open(out, "erasures", '[');
    for (size_t i = 0; i < l->n && rc == 0 && out->n < LIST_BYTES_MAX; i++) {
        json_put_newline(out, 0);
        rc = erasure_list_write_item(l->items[i], out, e);
    }
    json_put_close(out, ']');
    json_put_int(out, "checksum", crc32c(buf_bytes(out)));
    buf_append_str(out, "}\n");
    if (out->n > LIST_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG,
                       "the erasures of job %s exceed the limit of a list, %d bytes: purge, take a "
                       "backup and remove the older ones instead",
                       l->job, LIST_BYTES_MAX);
    return rc;
}

int erasure_list_store(const struct erasure_list *l, const char *data_dir, struct err *e)
{
    char *dir = heap_printf(PATH_JOB, data_dir, l->job);
    struct buf text = BUF_EMPTY;
    int rc = erasure_list_write(l, &text, e);

    ASSERT(feature_level() >= LEVEL_OF(ERASURE_LIST)); // a restore has no peers, and a purge checks
    if (rc == 0)
        rc = file_replace(fs_posix(), dir, JOB_ERASURES, buf_bytes(&text), true, e);
    if (rc == 0)
        rc = io_file_sync(dir, e);
    buf_deinit(&text);
    heap_free(dir);
    return rc;
}
