// SPDX-License-Identifier: Apache-2.0
//
// Passes a request for a scrub to each replica, and collects the results as JSON.
#include "runtime/server/failover/copy_scrubs.h"

#include <limits.h>
#include <stdlib.h>

#include "runtime/base/base64.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_capture.h"
#include "runtime/record/json_put.h"
#include "runtime/server/failover/failover_internal.h"

void copy_scrubs_start(struct server *s)
{
    for (struct replicated_shard *shard = failover_first(s); shard != NULL;
         shard = failover_next(shard))
        replica_scrub(shard->replica);
}

static const char *state_name(int rc)
{
    if (rc == LEAT_EAGAIN)
        return "running";
    return rc == 0 ? "sound" : rc == LEAT_ECORRUPT ? "damaged" : "unchecked";
}

void copy_scrubs_write(struct server *s, struct buf *out)
{
    char resolved[PATH_MAX];
    const char *data_dir = realpath(s->config.data_dir, resolved);

    json_put_open(out, NULL, '{');
    json_put_text(out, "data", data_dir != NULL ? data_dir : s->config.data_dir);
    json_put_open(out, "copies", '[');
    for (struct replicated_shard *shard = failover_first(s); shard != NULL;
         shard = failover_next(shard)) {
        struct err e = {0};
        int rc = replica_scrub_result(shard->replica, &e);

        json_put_open(out, NULL, '{');
        json_put_text(out, "instance", shard->instance);
        json_put_text(out, "state", state_name(rc));
        json_put_text(out, "why", e.text);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

// Appends the checksums of a database or of `versions`. Returns false if the file is not captured.
static bool append_checksums(const char *path, const char *file, uint32_t page, struct buf *out)
{
    struct buf text = BUF_EMPTY;
    uint8_t checksum[sizeof(uint32_t)];

    if (db_capture_is_file_name(file))
        return db_capture_page_checksums(path, page, COPY_CHECKSUMS_MAX, out);
    bool is_captured = strcmp(file, CAPTURE_VERSIONS) == 0 && db_capture_read_versions(path, &text);

    store_be32(checksum, crc32c(buf_bytes(&text)));
    if (is_captured && page == 1)
        buf_append(out, checksum, sizeof checksum);
    buf_deinit(&text);
    return is_captured;
}

void copy_scrubs_write_checksums(struct server *s, const char *instance, const char *file,
                                 uint32_t page, struct buf *out)
{
    struct replicated_shard *shard = failover_first(s);
    struct buf values = BUF_EMPTY, text = BUF_EMPTY;

    while (shard != NULL && strcmp(shard->instance, instance) != 0)
        shard = failover_next(shard);
    char *path = heap_printf(PATH_JOB "/%s", s->config.data_dir, instance, file);
    bool is_owned = shard != NULL && append_checksums(path, file, page, &values);

    base64_append(&text, buf_bytes(&values));
    json_put_open(out, NULL, '{');
    json_put_text(out, "checksums", is_owned ? buf_cstr(&text) : NULL);
    json_put_close(out, '}');
    heap_free(path);
    buf_deinit(&text);
    buf_deinit(&values);
}
