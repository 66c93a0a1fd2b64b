// SPDX-License-Identifier: Apache-2.0
//
// Growable arrays of page checksums. They grow by an eighth, so that little memory is unused.
#include "runtime/db/page_checksums.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/crc32c.h"

uint32_t page_checksum(uint32_t page, const uint8_t bytes[CHANGE_PAGE_BYTES])
{
    return crc32c_more(page, bytes_of(bytes, CHANGE_PAGE_BYTES));
}

uint32_t stored_page_checksum(uint32_t page, const uint8_t *bytes, int n)
{
    static const uint8_t padding[CHANGE_PAGE_BYTES - SMALL_PAGE_BYTES];

    ASSERT(n == CHANGE_PAGE_BYTES || n == SMALL_PAGE_BYTES);
    return crc32c_more(crc32c_more(page, bytes_of(bytes, (size_t)n)),
                       bytes_of(padding, (size_t)(CHANGE_PAGE_BYTES - n)));
}

uint32_t page_checksums_get(const struct page_checksums *t, uint32_t page)
{
    ASSERT(page >= 1);
    return page <= t->pages ? t->values[page - 1] : 0;
}

void page_checksums_set(struct page_checksums *t, uint32_t page, uint32_t value)
{
    ASSERT(page >= 1);
    if (page > t->pages)
        page_checksums_resize(t, page);
    t->values[page - 1] = value;
}

void page_checksums_resize(struct page_checksums *t, uint32_t pages)
{
    if (pages > t->cap) {
        t->cap = (size_t)pages + pages / 8 + 64;
        t->values = heap_realloc(t->values, t->cap * sizeof *t->values);
    }
    if (pages > t->pages)
        memset(t->values + t->pages, 0, (pages - t->pages) * sizeof *t->values);
    t->pages = pages;
}

void page_checksums_copy(struct page_checksums *to, const struct page_checksums *from)
{
    page_checksums_resize(to, from->pages);
    to->has_small_pages = from->has_small_pages;
    if (from->pages > 0)
        memcpy(to->values, from->values, from->pages * sizeof *to->values);
}

uint64_t page_checksums_sum(const struct page_checksums *t)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < t->pages; i++)
        sum += t->values[i];
    return sum;
}

void page_checksums_deinit(struct page_checksums *t)
{
    heap_free(t->values);
    *t = (struct page_checksums){0};
}

struct page_checksums *directory_checksums_add(struct directory_checksums *d, const char *name)
{
    struct file_checksums file = {0};

    snprintf(file.name, sizeof file.name, "%s", name);
    ARRAY_PUSH(d->files, d->n, d->cap, file);
    return &d->files[d->n - 1].table;
}

const struct page_checksums *directory_checksums_find(const struct directory_checksums *d,
                                                      const char *name)
{
    for (size_t i = 0; d != NULL && i < d->n; i++)
        if (strcmp(d->files[i].name, name) == 0)
            return &d->files[i].table;
    return NULL;
}

void directory_checksums_deinit(struct directory_checksums *d)
{
    for (size_t i = 0; i < d->n; i++)
        page_checksums_deinit(&d->files[i].table);
    heap_free(d->files);
    *d = (struct directory_checksums){0};
}
