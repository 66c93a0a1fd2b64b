// SPDX-License-Identifier: Apache-2.0
//
// Encoding and decoding the file `checksums`. It is overwritten in place: its CRC reveals a torn
// one.
#include "runtime/replication/checksums_file.h"

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_capture.h"
#include "runtime/replication/base_file.h"
#include "runtime/replication/shipment.h"

enum { HEADER_BYTES = 12, ENTRY_BYTES = CHANGE_NAME_SIZE + 4, CRC_BYTES = 4 };
#define SMALL_PAGES_BIT (UINT32_C(1) << 31)

void checksums_file_store(struct fs *fs, const char *directory, uint64_t stamp,
                          const struct directory_checksums *checksums)
{
    size_t size = HEADER_BYTES + CRC_BYTES;

    if (feature_level() < LEVEL_OF(PAGE_CHECKSUMS))
        return;
    for (size_t i = 0; i < checksums->n; i++)
        size += ENTRY_BYTES + 4 * (size_t)checksums->files[i].table.pages;
    uint8_t *bytes = heap_zalloc(size), *at = bytes + HEADER_BYTES;
    char *path = heap_printf("%s/checksums", directory);

    store_be32(bytes, VERSION_OF(PAGE_CHECKSUMS));
    store_be64(bytes + 4, stamp);
    for (size_t i = 0; i < checksums->n; i++) {
        const struct file_checksums *file = &checksums->files[i];

        memcpy(at, file->name, strlen(file->name));
        store_be32(at + CHANGE_NAME_SIZE,
                   file->table.pages | (file->table.has_small_pages ? SMALL_PAGES_BIT : 0));
        at += ENTRY_BYTES;
        for (uint32_t k = 0; k < file->table.pages; k++, at += 4)
            store_be32(at, file->table.values[k]);
    }
    store_be32(at, crc32c(bytes_of(bytes, size - CRC_BYTES)));
    (void)!base_file_store(fs, path, bytes_of(bytes, size), NULL);
    heap_free(path);
    heap_free(bytes);
}

static bool decode(const uint8_t *at, size_t size, uint64_t stamp, struct directory_checksums *out)
{
    const uint8_t *end = at + size - CRC_BYTES;

    if (load_be32(end) != crc32c(bytes_of(at, size - CRC_BYTES)) ||
        load_be32(at) != VERSION_OF(PAGE_CHECKSUMS) || load_be64(at + 4) != stamp)
        return false;
    for (at += HEADER_BYTES; end - at >= ENTRY_BYTES;) {
        const char *name = (const char *)at;
        uint32_t field = load_be32(at + CHANGE_NAME_SIZE), pages = field & ~SMALL_PAGES_BIT;

        at += ENTRY_BYTES;
        if (name[CHANGE_NAME_SIZE - 1] != 0 ||
            (!shipment_is_file_name(name) && strcmp(name, CAPTURE_VERSIONS) != 0) ||
            pages > (end - at) / 4)
            return false;
        struct page_checksums *table = directory_checksums_add(out, name);

        table->has_small_pages = field != pages;
        page_checksums_resize(table, pages);
        for (uint32_t k = 0; k < pages; k++, at += 4)
            table->values[k] = load_be32(at);
    }
    return at == end;
}

bool checksums_file_load(struct fs *fs, const char *directory, uint64_t stamp,
                         struct directory_checksums *out)
{
    const int64_t bytes_max = INT64_C(1) << 30; // the checksums of 1 TiB
    char *path = heap_printf("%s/checksums", directory);
    struct fs_file *file;
    int rc = fs->open(fs, path, FS_READ, &file, NULL);

    heap_free(path);
    if (rc != 0)
        return false;
    int64_t size = fs->size(fs, file, NULL);
    bool is_intact = size >= HEADER_BYTES + CRC_BYTES && size <= bytes_max;
    uint8_t *bytes = is_intact ? heap_alloc((size_t)size) : NULL;

    is_intact = is_intact && fs->read(fs, file, bytes, (size_t)size, 0, NULL) == size &&
                decode(bytes, (size_t)size, stamp, out);
    fs->close(fs, file);
    heap_free(bytes);
    if (!is_intact)
        directory_checksums_deinit(out);
    return is_intact;
}
