// SPDX-License-Identifier: Apache-2.0
#include "runtime/backup/segment_check.h"

#include "runtime/base/crc32c.h"
#include "runtime/record/batch.h"

enum { CRC_COVERS_FROM = 21 }; // the position in a batch of the first byte that its checksum covers

// Checks the batch at the front of `b`. Returns its size, or 0 if it is incomplete or damaged.
static size_t check_batch(struct segment_check *c, struct bytes b)
{
    struct batch_header h;

    if (b.n < BATCH_HEADER_BYTES || batch_read_header(b, &h, &c->fault) != 0)
        return 0;
    if (h.base_offset != c->offset)
        err_set(&c->fault, LEAT_ECORRUPT, "the batch has offset %lld", (long long)h.base_offset);
    else if (c->pos > 0 && h.leader_epoch < c->epoch)
        err_set(&c->fault, LEAT_ECORRUPT, "leader epoch %d follows %d", h.leader_epoch, c->epoch);
    if (c->fault.code != 0 || b.n < batch_size(&h) ||
        batch_check_crc(bytes_of(b.p, batch_size(&h)), &h, &c->fault) != 0)
        return 0;
    c->offset = batch_last_offset(&h) + 1;
    c->pos += (int64_t)batch_size(&h);
    c->epoch = h.leader_epoch;
    return batch_size(&h);
}

void segment_check_add(struct segment_check *c, struct bytes more)
{
    size_t done = 0;

    if (c->fault.code != 0)
        return;
    buf_append_bytes(&c->rest, more);
    for (size_t n = 1; n > 0; done += n)
        n = check_batch(c, bytes_of(c->rest.p + done, c->rest.n - done));
    memmove(c->rest.p, c->rest.p + done, c->rest.n - done);
    c->rest.n -= done;
}

// Tests whether a batch only seems incomplete because of its length, which its checksum does not
// cover. The checksum then matches a prefix of the bytes.
static bool has_wrong_length(struct bytes b)
{
    struct batch_header h;
    uint32_t crc = 0;

    if (batch_read_header(b, &h, NULL) != 0)
        return false;
    for (size_t i = CRC_COVERS_FROM; i < b.n; i++) {
        crc = crc32c_more(crc, bytes_of(b.p + i, 1));
        if (crc == h.crc)
            return true;
    }
    return false;
}

int segment_check_end(struct segment_check *c, int64_t durable_pos, struct err *e)
{
    if (c->fault.code == 0 && c->rest.n > 0 &&
        (c->pos < durable_pos || has_wrong_length(buf_bytes(&c->rest))))
        err_set(&c->fault, LEAT_ECORRUPT, "the batch extends beyond the end of the file");
    buf_deinit(&c->rest);
    if (c->fault.code == 0)
        return 0;
    return err_set(e, LEAT_ECORRUPT, "at position %lld, offset %lld: %.150s", (long long)c->pos,
                   (long long)c->offset, c->fault.text);
}
