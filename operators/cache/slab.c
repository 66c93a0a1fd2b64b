// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/slab.h"

#include "operators/cache/prefetch.h"
#include "runtime/base/heap.h"

// AddressSanitizer finds a use after free only in heap blocks.
#ifdef __SANITIZE_ADDRESS__
#define ALWAYS_PLAIN true
#else
#define ALWAYS_PLAIN false
#endif

enum { SLAB_BYTES = 16 * 1024, FIRST_CELL = 56 };

// The word before an object.
union cell {
    struct slab *slab; // the slab of an allocated object
    union cell *next;  // the next free cell of the slab
};

struct slab {
    struct slab *prev, *next; // the neighbours in the list of slabs with room
    union cell *free;         // the cells that have been used and freed
    size_t unused;            // offset of the first cell that has never been used
    size_t n;                 // number of allocated objects
    struct slabs *home;       // whose lists it is in
};

static_assert(sizeof(struct slab) <= FIRST_CELL && (FIRST_CELL + sizeof(union cell)) % 16 == 0,
              "objects are aligned");

static size_t class_of(size_t n)
{
    return (n + sizeof(union cell) - 1) / SLAB_CLASS_BYTES;
}

static size_t cell_bytes(size_t size_class)
{
    return (size_class + 1) * SLAB_CLASS_BYTES;
}

static bool is_from_heap(const struct slabs *all, size_t n)
{
    return ALWAYS_PLAIN || all->plain || class_of(n) >= SLAB_CLASSES;
}

static bool is_full(const struct slab *s, size_t size_class)
{
    return s->free == NULL && s->unused + cell_bytes(size_class) > SLAB_BYTES;
}

static void list_add(struct slab **head, struct slab *s)
{
    s->prev = NULL;
    s->next = *head;
    if (*head != NULL)
        (*head)->prev = s;
    *head = s;
}

static void list_remove(struct slab **head, const struct slab *s)
{
    *(s->prev != NULL ? &s->prev->next : head) = s->next;
    if (s->next != NULL)
        s->next->prev = s->prev;
}

void *slab_alloc(struct slabs *all, size_t n)
{
    size_t size_class = class_of(n);
    struct slab *s;
    union cell *cell;

    if (is_from_heap(all, n))
        return heap_alloc(n);
    s = all->room[size_class];
    if (s == NULL) {
        s = heap_alloc(SLAB_BYTES);
        *s = (struct slab){.unused = FIRST_CELL, .home = all};
        all->room[size_class] = s;
    }
    if (s->free != NULL) {
        cell = s->free;
        s->free = cell->next;
    } else {
        cell = (union cell *)(void *)((char *)s + s->unused);
        s->unused += cell_bytes(size_class);
    }
    s->n++;
    if (is_full(s, size_class))
        list_remove(&all->room[size_class], s);
    else // the next object is written whole as soon as it is allocated
        prefetch_bytes(s->free != NULL ? (char *)s->free : (char *)s + s->unused,
                       cell_bytes(size_class));
    cell->slab = s;
    return cell + 1;
}

void slab_free(struct slabs *all, void *object, size_t n)
{
    size_t size_class = class_of(n);
    union cell *cell;
    struct slab *s;

    if (is_from_heap(all, n)) {
        heap_free(object);
        return;
    }
    cell = (union cell *)object - 1;
    s = cell->slab;
    all = s->home;
    DEBUG_ASSERT(s->n > 0);
    if (is_full(s, size_class))
        list_add(&all->room[size_class], s);
    cell->next = s->free;
    s->free = cell;
    if (--s->n > 0)
        return;
    list_remove(&all->room[size_class], s);
    heap_free(s);
}
