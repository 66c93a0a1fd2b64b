// SPDX-License-Identifier: Apache-2.0
//
// recovery-point is two slots in two sectors, written in turn, so that a torn write leaves the
// older one whole and no rename or folder sync is needed:
//
//   slot at 512 * (generation & 1), big-endian:
//    0  magic "LTRP"   uint32
//    4  version        uint32   1
//    8  generation     int64
//   16  offset         int64
//   24  base           int64
//   32  pos            int64
//   40  start offset   int64
//   48  unsynced max   int64
//   56  crc of 0..56   uint32
//   60  born           int64
//   68  appended       int64
//   76  true from      int64
//   84  crc of 0..84   uint32
//   88  aborted from   int64
//   96  crc of 0..96   uint32
//  100  rewritten      int64
//  108  crc of 0..108  uint32
//
// The fields after the first checksum were added later; slots of older versions lack them. Only a
// replicated partition writes the last two, and the witness of its epochs in a third sector:
//
//     0  magic "LTEW"                  uint32
//     4  version                       uint32
//     8  number of older entries       uint32
//    12  crc of the older entries      uint32, of their text in `leader-epoch-checkpoint`
//    16  number of entries             uint32, at most 40
//    20  entries: epoch, first offset  int32, int64
//   508  crc of 0..508                 uint32
#include "runtime/log/checkpoint.h"

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"

enum { SLOT_MAGIC = 0x4c545250, SLOT_STRIDE = 512, SLOT_BYTES = 100 };
#define SLOT_VERSION VERSION_OF(CHECKPOINT_SLOT)
enum { REPLICATED_SLOT_BYTES = 112 };
enum { EPOCHS_MAX = 100000, SMALL_FILE_MAX = 64 * 1024 * 1024 };

static bool slot_decode(const uint8_t *p, struct checkpoint *c)
{
    if (load_be32(p) != SLOT_MAGIC || load_be32(p + 4) != SLOT_VERSION ||
        load_be32(p + 56) != crc32c(bytes_of(p, 56)))
        return false;
    *c = (struct checkpoint){
        .generation = (int64_t)load_be64(p + 8),
        .offset = (int64_t)load_be64(p + 16),
        .base = (int64_t)load_be64(p + 24),
        .pos = (int64_t)load_be64(p + 32),
        .start_offset = (int64_t)load_be64(p + 40),
        .unsynced_max = (int64_t)load_be64(p + 48),
        .true_from = -1,
    };
    if (load_be32(p + 84) == crc32c(bytes_of(p, 84))) {
        c->born_ms = (int64_t)load_be64(p + 60);
        c->appended_ms = (int64_t)load_be64(p + 68);
        c->true_from = (int64_t)load_be64(p + 76);
    }
    if (load_be32(p + 96) == crc32c(bytes_of(p, 96)))
        c->aborted_from = (int64_t)load_be64(p + 88);
    c->replicated = load_be32(p + 108) == crc32c(bytes_of(p, 108));
    if (c->replicated)
        c->rewritten_below = (int64_t)load_be64(p + 100);
    return true;
}

int checkpoint_load(struct fs *fs, struct fs_file *f, struct checkpoint *c, struct err *e)
{
    uint8_t room[2 * SLOT_STRIDE] = {0};
    struct checkpoint slot;
    int64_t n = fs->read(fs, f, room, sizeof room, 0, e);
    int found = 0;

    c->true_from = -1;
    if (n < 0)
        return (int)n;
    for (int i = 0; i < 2; i++) {
        if (!slot_decode(room + i * SLOT_STRIDE, &slot) || slot.generation <= c->generation)
            continue;
        *c = slot;
        found = 1;
    }
    return found;
}

int checkpoint_write(struct fs *fs, struct fs_file *f, struct checkpoint *c, struct err *e)
{
    uint8_t p[REPLICATED_SLOT_BYTES];
    int rc;

    c->generation++;
    store_be32(p, SLOT_MAGIC);
    store_be32(p + 4, SLOT_VERSION);
    store_be64(p + 8, (uint64_t)c->generation);
    store_be64(p + 16, (uint64_t)c->offset);
    store_be64(p + 24, (uint64_t)c->base);
    store_be64(p + 32, (uint64_t)c->pos);
    store_be64(p + 40, (uint64_t)c->start_offset);
    store_be64(p + 48, (uint64_t)c->unsynced_max);
    store_be32(p + 56, crc32c(bytes_of(p, 56)));
    store_be64(p + 60, (uint64_t)c->born_ms);
    store_be64(p + 68, (uint64_t)c->appended_ms);
    store_be64(p + 76, (uint64_t)c->true_from);
    store_be32(p + 84, crc32c(bytes_of(p, 84)));
    store_be64(p + 88, (uint64_t)c->aborted_from);
    store_be32(p + 96, crc32c(bytes_of(p, 96)));
    store_be64(p + 100, (uint64_t)c->rewritten_below);
    store_be32(p + 108, crc32c(bytes_of(p, 108)));
    rc = fs->write(fs, f, p, c->replicated ? sizeof p : SLOT_BYTES,
                   SLOT_STRIDE * (c->generation & 1), e);
    if (rc != 0)
        c->generation--; // the other slot is the one that is whole
    return rc;
}

int checkpoint_store(struct fs *fs, struct fs_file *f, struct checkpoint *c, struct err *e)
{
    int rc = checkpoint_write(fs, f, c, e);

    return rc == 0 && !fail_switch("nosync") ? fs->sync(fs, f, e) : rc;
}

// --- leader epochs ---

void epochs_deinit(struct epochs *es)
{
    heap_free(es->list);
    *es = (struct epochs){0};
}

static void epochs_push(struct epochs *es, int32_t epoch, int64_t start)
{
    es->list = heap_realloc(es->list, sizeof *es->list * (es->n + 1));
    es->list[es->n++] = (struct epoch_start){epoch, start};
}

bool epochs_begin(struct epochs *es, int32_t epoch, int64_t end)
{
    size_t before = es->n;

    while (es->n > 0 && es->list[es->n - 1].start_offset > end)
        es->n--;
    if (es->n > 0 && es->list[es->n - 1].epoch >= epoch)
        return es->n != before;
    while (es->n > 0 && es->list[es->n - 1].start_offset == end) // nothing was written under it
        es->n--;
    epochs_push(es, epoch, end);
    return true;
}

struct epochs epochs_below(const struct epochs *es, int64_t offset)
{
    struct epochs copy = {0};

    for (size_t i = 0; i < es->n && es->list[i].start_offset < offset; i++)
        epochs_push(&copy, es->list[i].epoch, es->list[i].start_offset);
    return copy;
}

int32_t epochs_last(const struct epochs *es)
{
    return es->n > 0 ? es->list[es->n - 1].epoch : -1;
}

int64_t epochs_end(const struct epochs *es, int32_t epoch, int64_t end, int32_t *found)
{
    size_t after = es->n;

    *found = -1;
    if (epoch < 0 || epoch > epochs_last(es))
        return -1;
    while (after > 0 && es->list[after - 1].epoch > epoch)
        after--;
    *found = after > 0 ? es->list[after - 1].epoch : epoch;
    return after < es->n ? es->list[after].start_offset : end;
}

void epochs_encode(const struct epochs *es, struct buf *out)
{
    buf_printf(out, "0\n%zu\n", es->n);
    for (size_t i = 0; i < es->n; i++)
        buf_printf(out, "%d %lld\n", es->list[i].epoch, (long long)es->list[i].start_offset);
}

// Takes one decimal number and the byte after it.
static bool take_number(struct bytes *b, char stop, int64_t *v)
{
    size_t n = 0;

    for (*v = 0; n < b->n && b->p[n] >= '0' && b->p[n] <= '9'; n++)
        if (__builtin_mul_overflow(*v, 10, v) || __builtin_add_overflow(*v, b->p[n] - '0', v))
            return false;
    if (n == 0 || n == b->n || b->p[n] != (uint8_t)stop)
        return false;
    *b = bytes_of(b->p + n + 1, b->n - n - 1);
    return true;
}

int epochs_decode(struct epochs *es, struct bytes text, struct err *e)
{
    int64_t version, n, epoch, start;

    if (!take_number(&text, '\n', &version) || version != 0 || !take_number(&text, '\n', &n) ||
        n > EPOCHS_MAX)
        goto damaged;
    for (; n > 0; n--) {
        if (!take_number(&text, ' ', &epoch) || !take_number(&text, '\n', &start) ||
            epoch > INT32_MAX)
            goto damaged;
        if (es->n > 0 &&
            (epoch <= es->list[es->n - 1].epoch || start < es->list[es->n - 1].start_offset))
            goto damaged;
        epochs_push(es, (int32_t)epoch, start);
    }
    if (text.n == 0)
        return 0;
damaged:
    epochs_deinit(es);
    return err_set(e, LEAT_ECORRUPT, "leader-epoch-checkpoint is damaged");
}

// --- the witness of the epochs ---

enum { WITNESS_MAGIC = 0x4c544557, WITNESS_ENTRIES_AT = 20, WITNESS_ENTRY_BYTES = 12 };
enum { WITNESS_CRC_AT = WITNESS_BYTES - 4 };

_Static_assert(WITNESS_ENTRIES_AT + WITNESS_ENTRIES_MAX * WITNESS_ENTRY_BYTES <= WITNESS_CRC_AT,
               "the entries fit");

static uint32_t crc_of_first(const struct epochs *es, size_t n)
{
    struct buf text = BUF_EMPTY;

    epochs_encode(&(struct epochs){es->list, n}, &text);
    uint32_t crc = crc32c(buf_bytes(&text));
    buf_deinit(&text);
    return crc;
}

void epoch_witness_encode(const struct epochs *es, uint8_t out[WITNESS_BYTES])
{
    size_t n_older = es->n > WITNESS_ENTRIES_MAX ? es->n - WITNESS_ENTRIES_MAX : 0;
    uint8_t *at = out + WITNESS_ENTRIES_AT;

    memset(out, 0, WITNESS_BYTES);
    store_be32(out, WITNESS_MAGIC);
    store_be32(out + 4, VERSION_OF(EPOCH_WITNESS));
    store_be32(out + 8, (uint32_t)n_older);
    store_be32(out + 12, crc_of_first(es, n_older));
    store_be32(out + 16, (uint32_t)(es->n - n_older));
    for (size_t i = n_older; i < es->n; i++, at += WITNESS_ENTRY_BYTES) {
        store_be32(at, (uint32_t)es->list[i].epoch);
        store_be64(at + 4, (uint64_t)es->list[i].start_offset);
    }
    store_be32(out + WITNESS_CRC_AT, crc32c(bytes_of(out, WITNESS_CRC_AT)));
}

bool epoch_witness_decode(const uint8_t in[WITNESS_BYTES], struct epoch_witness *out)
{
    const uint8_t *at = in + WITNESS_ENTRIES_AT;

    *out = (struct epoch_witness){
        .n_older = load_be32(in + 8), .older_crc = load_be32(in + 12), .n = load_be32(in + 16)};
    if (load_be32(in) != WITNESS_MAGIC || load_be32(in + 4) != VERSION_OF(EPOCH_WITNESS) ||
        load_be32(in + WITNESS_CRC_AT) != crc32c(bytes_of(in, WITNESS_CRC_AT)) ||
        out->n > WITNESS_ENTRIES_MAX)
        return false;
    for (size_t i = 0; i < out->n; i++, at += WITNESS_ENTRY_BYTES)
        out->list[i] = (struct epoch_start){(int32_t)load_be32(at), (int64_t)load_be64(at + 4)};
    return true;
}

bool epoch_witness_covers(const struct epoch_witness *w, int64_t offset)
{
    return w->n_older == 0 || offset >= w->list[0].start_offset;
}

static size_t count_below(const struct epoch_start *list, size_t n, int64_t offset)
{
    while (n > 0 && list[n - 1].start_offset >= offset)
        n--;
    return n;
}

int32_t epochs_at(const struct epochs *es, int64_t offset)
{
    size_t n = count_below(es->list, es->n, offset + 1);

    return n > 0 ? es->list[n - 1].epoch : -1;
}

int32_t epoch_witness_at(const struct epoch_witness *w, int64_t offset)
{
    size_t n = count_below(w->list, w->n, offset + 1);

    return n > 0 ? w->list[n - 1].epoch : -1;
}

bool epoch_witness_confirms(const struct epoch_witness *w, const struct epochs *es, int64_t offset)
{
    size_t n = count_below(w->list, w->n, offset);

    if (count_below(es->list, es->n, offset) != w->n_older + n)
        return false;
    for (size_t i = 0; i < n; i++) {
        const struct epoch_start *entry = &es->list[w->n_older + i];

        if (entry->epoch != w->list[i].epoch || entry->start_offset != w->list[i].start_offset)
            return false;
    }
    return crc_of_first(es, w->n_older) == w->older_crc;
}

// --- small files ---

static int write_file(struct fs *fs, const char *path, struct bytes contents, bool sync,
                      struct err *e)
{
    struct fs_file *f;
    int rc = fs->open(fs, path, FS_WRITE, &f, e);

    if (rc != 0)
        return rc;
    rc = fs->truncate(fs, f, 0, e);
    if (rc == 0)
        rc = fs->write(fs, f, contents.p, contents.n, 0, e);
    if (rc == 0 && sync && !fail_switch("nosync"))
        rc = fs->sync(fs, f, e);
    fs->close(fs, f);
    return rc;
}

int file_write(struct fs *fs, const char *dir, const char *name, struct bytes contents,
               struct err *e)
{
    char *path = heap_printf("%s/%s", dir, name);
    int rc = write_file(fs, path, contents, false, e);

    heap_free(path);
    return rc;
}

int file_replace(struct fs *fs, const char *dir, const char *name, struct bytes contents, bool sync,
                 struct err *e)
{
    char *path = heap_printf("%s/%s", dir, name);
    char *tmp = heap_printf("%s/%s.tmp", dir, name);
    int rc = write_file(fs, tmp, contents, sync, e);

    if (rc == 0)
        rc = fs->rename(fs, tmp, path, e);
    else
        (void)!fs->unlink(fs, tmp, NULL); // room for others when the disk is full
    heap_free(path);
    heap_free(tmp);
    return rc;
}

int file_read(struct fs *fs, const char *dir, const char *name, struct buf *out, struct err *e)
{
    char *path = heap_printf("%s/%s", dir, name);
    struct fs_file *f;
    int64_t n;
    int rc = fs->open(fs, path, FS_READ, &f, e);

    heap_free(path);
    if (rc != 0)
        return rc;
    n = fs->size(fs, f, e);
    if (n > SMALL_FILE_MAX)
        n = err_set(e, LEAT_ECORRUPT, "%s/%s is larger than the maximum for such a file", dir,
                    name);
    if (n > 0) {
        buf_reserve(out, (size_t)n);
        n = fs->read(fs, f, out->p + out->n, (size_t)n, 0, e);
    }
    fs->close(fs, f);
    if (n < 0)
        return (int)n;
    out->n += (size_t)n;
    return 0;
}
