// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/state_image.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"

// The estimated memory of a subject, version or schema, apart from its strings.
enum { OVERHEAD_BYTES = 256 };

static struct bytes id_key(const int32_t *id)
{
    return bytes_of(id, sizeof *id);
}

static struct bytes guid_key(const struct uuid *guid)
{
    return bytes_of(guid->b, sizeof guid->b);
}

void image_init(struct image *m)
{
    uint64_t seed = random_entropy_u64();

    *m = (struct image){0};
    hashmap_init(&m->subjects, seed);
    hashmap_init(&m->by_id, seed);
    hashmap_init(&m->by_guid, seed);
    hashmap_init(&m->deleted, seed);
    hashmap_init(&m->key_variants, seed);
}

void image_deinit(struct image *m)
{
    void *value;

    for (size_t i = 0; hashmap_next(&m->subjects, &i, NULL, &value);) {
        struct image_subject *s = value;
        for (size_t k = 0; k < s->versions.n; k++)
            heap_free(s->versions.items[k]);
        heap_free(s->versions.items);
        heap_free(s);
    }
    for (size_t i = 0; hashmap_next(&m->by_id, &i, NULL, &value);) {
        heap_free(((struct image_schema *)value)->users.items);
        heap_free(value);
    }
    for (size_t i = 0; hashmap_next(&m->key_variants, &i, NULL, &value);) {
        buf_deinit(value);
        heap_free(value);
    }
    for (size_t i = 0; hashmap_next(&m->deleted, &i, NULL, &value);)
        heap_free(value);
    hashmap_deinit(&m->deleted);
    hashmap_deinit(&m->subjects);
    hashmap_deinit(&m->by_id);
    hashmap_deinit(&m->by_guid);
    hashmap_deinit(&m->key_variants);
}

// --- looking up ---

struct image_subject *image_subject(const struct image *m, struct bytes name)
{
    return hashmap_get(&m->subjects, name);
}

struct image_schema *image_schema(const struct image *m, int32_t id)
{
    return hashmap_get(&m->by_id, id_key(&id));
}

struct image_schema *image_by_guid(const struct image *m, struct uuid guid)
{
    return hashmap_get(&m->by_guid, guid_key(&guid));
}

const struct uuid *image_deleted_guid(const struct image *m, int32_t id)
{
    return hashmap_get(&m->deleted, id_key(&id));
}

static size_t count_up_to(const struct image_versions *list, int32_t number)
{
    size_t low = 0, high = list->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (list->items[middle]->number <= number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct image_version *image_version(const struct image_subject *s, int32_t number, bool deleted_too)
{
    if (s == NULL)
        return NULL;
    for (size_t i = count_up_to(&s->versions, number == IMAGE_LATEST ? INT32_MAX : number);
         i-- > 0;) {
        struct image_version *v = s->versions.items[i];
        if (number != IMAGE_LATEST && v->number != number)
            break;
        if (deleted_too || !v->deleted)
            return v;
    }
    return NULL;
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(struct image_subject *const *)a)->name,
                  (*(struct image_subject *const *)b)->name);
}

struct image_subject **image_subjects(const struct image *m, struct arena *a)
{
    struct image_subject **all = arena_zalloc(a, (m->subjects.n + 1) * sizeof(void *));
    size_t n = 0;
    void *value;

    for (size_t i = 0; hashmap_next(&m->subjects, &i, NULL, &value);)
        all[n++] = value;
    qsort(all, n, sizeof(void *), by_name);
    return all;
}

// --- references ---

// The transitive closure of a schema's references. If several have the same name, the first wins.
struct closure {
    const struct image *image;
    struct schema_part *parts;
    size_t n_parts;
    const struct contents *path[SCHEMA_PARTS_MAX + 1]; // schemas being expanded, to detect cycles
    size_t depth;
};

static bool closure_has(const struct closure *x, struct bytes name)
{
    for (size_t i = 0; i < x->n_parts; i++)
        if (bytes_eq(x->parts[i].name, name))
            return true;
    return false;
}

// Returns why a reference cannot be followed, or NULL.
static const char *closure_problem(const struct closure *x, const struct image_version *v)
{
    if (v == NULL)
        return "does not exist";
    if (v->schema->contents.kind != x->path[0]->kind)
        return "has a different schema type";
    for (size_t i = 0; i < x->depth; i++)
        if (x->path[i] == &v->schema->contents)
            return "refers back to itself";
    return NULL;
}

static int closure_add(struct closure *x, const struct contents *c, struct err *e)
{
    x->path[x->depth++] = c;
    for (size_t i = 0; i < c->n_references; i++) {
        const struct contents_reference *r = &c->references[i];
        const struct image_version *v =
            image_version(image_subject(x->image, r->subject), r->version, true);
        const char *problem = closure_problem(x, v);

        if (problem != NULL)
            return err_set(e, LEAT_EINVAL, "the reference %.*s: version %d of subject %.*s %s",
                           BYTES_FMT(r->name), r->version, BYTES_FMT(r->subject), problem);
        if (closure_has(x, r->name))
            continue;
        if (x->n_parts + x->depth > SCHEMA_PARTS_MAX)
            return err_set(e, LEAT_EINVAL, "the schema refers to more than %d others",
                           SCHEMA_PARTS_MAX);
        if (closure_add(x, &v->schema->contents, e) != 0)
            return LEAT_EINVAL;
        x->parts[x->n_parts++] = (struct schema_part){r->name, v->schema->contents.text};
    }
    x->depth--;
    return 0;
}

int image_text(const struct image *m, const struct contents *c, struct arena *a,
               struct schema_text *out, struct err *e)
{
    struct closure x = {.image = m};

    if (c->n_references > 0)
        x.parts = arena_alloc(a, SCHEMA_PARTS_MAX * sizeof *x.parts);
    int rc = closure_add(&x, c, e);
    *out = (struct schema_text){c->kind, c->text, x.parts, x.n_parts};
    return rc;
}

int image_parse(const struct image *m, const struct image_schema *s, struct arena *a,
                const struct schema **out, struct err *e)
{
    struct schema_text text;
    int rc = image_text(m, &s->contents, a, &text, e);

    return rc != 0 ? rc : schema_parse(&text, SCHEMA_AS_STORED, a, out, e);
}

// --- changing ---

static void versions_insert(struct image_versions *list, size_t at, struct image_version *v)
{
    ARRAY_RESERVE(list->items, list->cap, list->n + 1);
    memmove(list->items + at + 1, list->items + at, (list->n++ - at) * sizeof(void *));
    list->items[at] = v;
}

static void versions_remove(struct image_versions *list, const struct image_version *v)
{
    size_t at = list->n - 1;

    while (list->items[at] != v)
        at--;
    memmove(list->items + at, list->items + at + 1, (--list->n - at) * sizeof(void *));
}

static struct image_subject *subject_ensure(struct image *m, struct bytes name)
{
    struct image_subject *s = image_subject(m, name);

    if (s != NULL)
        return s;
    s = heap_zalloc(sizeof *s + name.n + 1);
    memcpy(s->name, name.p, name.n);
    hashmap_put(&m->subjects, name, s);
    m->bytes += OVERHEAD_BYTES + 2 * name.n;
    return s;
}

static void subject_drop_if_empty(struct image *m, struct image_subject *s)
{
    if (s->versions.n > 0 || memcmp(&s->rules, &(struct registry_rules){0}, sizeof s->rules) != 0)
        return;
    hashmap_remove(&m->subjects, bytes_str(s->name));
    m->bytes -= OVERHEAD_BYTES + 2 * strlen(s->name);
    heap_free(s->versions.items);
    heap_free(s);
}

// Creates a schema. Schemas with the same guid form a linked list, always sorted by id.
static struct image_schema *schema_create(struct image *m, const struct image_entry *entry)
{
    size_t bytes = contents_bytes(&entry->contents);
    struct image_schema *s = heap_alloc(sizeof *s + bytes);

    *s = (struct image_schema){
        .id = entry->id, .guid = entry->guid, .contents = contents_copy(&entry->contents, s + 1)};
    if (uuid_is_zero(s->guid))
        s->guid = contents_guid(&s->contents);

    struct image_schema *first = image_by_guid(m, s->guid), **at = &first;
    while (*at != NULL && (*at)->id < s->id)
        at = &(*at)->next_of_guid;
    s->next_of_guid = *at;
    *at = s;
    hashmap_put(&m->by_guid, guid_key(&s->guid), first);
    hashmap_put(&m->by_id, id_key(&s->id), s);
    heap_free(hashmap_remove(&m->deleted, id_key(&s->id)));
    m->bytes += OVERHEAD_BYTES + bytes;
    return s;
}

static void schema_drop(struct image *m, struct image_schema *s)
{
    struct image_schema *first = hashmap_remove(&m->by_guid, guid_key(&s->guid)), **at = &first;

    while (*at != s)
        at = &(*at)->next_of_guid;
    *at = s->next_of_guid;
    if (first != NULL)
        hashmap_put(&m->by_guid, guid_key(&s->guid), first);
    hashmap_remove(&m->by_id, id_key(&s->id));
    hashmap_put(&m->deleted, id_key(&s->id),
                memcpy(heap_alloc(sizeof s->guid), &s->guid, sizeof s->guid));
    m->bytes -= OVERHEAD_BYTES + contents_bytes(&s->contents);
    heap_free(s->users.items);
    heap_free(s);
}

void image_remove(struct image *m, struct bytes subject, int32_t version)
{
    struct image_version *v = image_version(image_subject(m, subject), version, true);

    if (v == NULL)
        return;
    versions_remove(&v->schema->users, v);
    if (v->schema->users.n == 0)
        schema_drop(m, v->schema);
    versions_remove(&v->subject->versions, v);
    subject_drop_if_empty(m, v->subject);
    m->bytes -= OVERHEAD_BYTES;
    heap_free(v);
}

int image_put(struct image *m, const struct image_entry *entry, struct err *e)
{
    struct image_schema *s = image_schema(m, entry->id);
    struct image_version *v = image_version(image_subject(m, entry->subject), entry->version, true);

    ASSERT(entry->id > 0 && entry->version > 0);
    if (s != NULL && !contents_eq(&s->contents, &entry->contents) &&
        (s->users.n > 1 || s->users.items[0] != v))
        return err_set(e, LEAT_EEXISTS, "the id %d belongs to another schema, in subject %s",
                       entry->id, s->users.items[0]->subject->name);
    image_remove(m, entry->subject, entry->version);
    s = image_schema(m, entry->id);
    v = heap_alloc(sizeof *v);
    *v = (struct image_version){.subject = subject_ensure(m, entry->subject),
                                .schema = s != NULL ? s : schema_create(m, entry),
                                .number = entry->version,
                                .deleted = entry->deleted};
    versions_insert(&v->subject->versions, count_up_to(&v->subject->versions, v->number), v);
    versions_insert(&v->schema->users, v->schema->users.n, v);
    m->bytes += OVERHEAD_BYTES;
    return 0;
}

void image_delete_up_to(struct image *m, struct bytes subject, int32_t version)
{
    const struct image_subject *s = image_subject(m, subject);

    for (size_t i = s != NULL ? count_up_to(&s->versions, version) : 0; i-- > 0;)
        s->versions.items[i]->deleted = true;
}

struct registry_rules image_rules(const struct image *m, struct bytes subject)
{
    if (bytes_is_null(subject))
        return m->rules;

    const struct image_subject *s = image_subject(m, subject);
    return s != NULL ? s->rules : (struct registry_rules){0};
}

void image_set_rules(struct image *m, struct bytes subject, struct registry_rules rules)
{
    if (bytes_is_null(subject)) {
        m->rules = rules;
        return;
    }
    struct image_subject *s = subject_ensure(m, subject);
    s->rules = rules;
    subject_drop_if_empty(m, s);
}
