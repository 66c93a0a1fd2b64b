// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/readable_references.h"

#include "runtime/base/array.h"
#include "runtime/base/heap.h"

struct search {
    struct hashmap seen; // the schemas that have been queued, by id
    struct image_version *
        *unvisited; // a stack of versions whose references are still to be followed
    size_t n, cap;
};

// Queues a version, unless it is NULL, has no references, or its schema has been queued before.
static void enqueue(struct search *s, struct image_version *v)
{
    if (v == NULL || v->schema->contents.n_references == 0)
        return;
    struct bytes id = bytes_of(&v->schema->id, sizeof v->schema->id);

    if (hashmap_get(&s->seen, id) != NULL)
        return;
    hashmap_put(&s->seen, id, v->schema);
    ARRAY_PUSH(s->unvisited, s->n, s->cap, v);
}

static bool has_references(const struct image_subject *subject)
{
    for (size_t i = 0; i < subject->versions.n; i++)
        if (subject->versions.items[i]->schema->contents.n_references > 0)
            return true;
    return false;
}

bool readable_references_reach(const struct image *m, const struct registry_viewer *viewer,
                               struct bytes subject, int32_t version)
{
    struct search s = {0};
    struct arena arena = {0};
    bool found = false;

    hashmap_init(&s.seen, m->by_id.seed);
    for (struct image_subject **root = image_subjects(m, &arena); *root != NULL; root++)
        if (has_references(*root) && registry_viewer_sees(viewer, bytes_str((*root)->name)))
            for (size_t i = 0; i < (*root)->versions.n; i++)
                enqueue(&s, (*root)->versions.items[i]);
    while (s.n > 0 && !found) {
        const struct contents *c = &s.unvisited[--s.n]->schema->contents;

        for (size_t i = 0; i < c->n_references && !found; i++) {
            const struct contents_reference *r = &c->references[i];

            found = r->version == version && bytes_eq(r->subject, subject);
            enqueue(&s, image_version(image_subject(m, r->subject), r->version, true));
        }
    }
    heap_free(s.unvisited);
    hashmap_deinit(&s.seen);
    arena_deinit(&arena);
    return found;
}
