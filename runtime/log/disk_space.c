// SPDX-License-Identifier: Apache-2.0
#include "runtime/log/disk_space.h"

#include "runtime/base/blocking_assert.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/base/lock_assertions.h"

enum { REPEAT_MS = 60 * 1000, PROBE_BYTES_MAX = 1024 * 1024, RESERVE_BYTES = 1024 * 1024 };

void disk_space_init(struct disk_space *s, struct clock *c, struct fs *fs, const char *dir)
{
    *s = (struct disk_space){.clock = c,
                             .fs = fs,
                             .probe = heap_printf("%s/space.tmp", dir),
                             .reserve = heap_printf("%s/reserve", dir)};
    atomic_init(&s->full, false);
    pthread_mutex_init(&s->lock, NULL);
    (void)!fs->unlink(fs, s->probe, NULL); // removes a probe file left by a crash
}

void disk_space_deinit(struct disk_space *s)
{
    pthread_mutex_destroy(&s->lock);
    heap_free(s->probe);
    heap_free(s->reserve);
}

// Checks the invariant that the disk counts as full only after a rejected append.
static bool counters_are_valid(struct disk_space *s)
{
    ASSERT_LOCKED(&s->lock);
    return atomic_load(&s->full) ? s->since < s->refused : s->since <= s->refused;
}

void disk_space_refused(struct disk_space *s, int64_t pos, size_t n, const struct err *why)
{
    int64_t now = clock_mono_ms(s->clock);

    pthread_mutex_lock(&s->lock);
    if (!atomic_load(&s->full)) {
        s->since = s->refused;
        s->why = *why;
    }
    if (!s->logged && (s->logged_ms == 0 || now - s->logged_ms >= REPEAT_MS)) {
        trace(TRACE_ERROR, "log", "records are refused until there is space: %s", why->text);
        s->logged_ms = now;
        s->logged = true;
    }
    s->refused++;
    s->wanted = n;
    s->wanted_end = pos + (int64_t)n;
    s->refused_ms = now;
    atomic_store(&s->full, true);
    DEBUG_ASSERT(counters_are_valid(s));
    pthread_mutex_unlock(&s->lock);
}

void disk_space_written(struct disk_space *s, int64_t pos, size_t n)
{
    if (!atomic_load_explicit(&s->full, memory_order_relaxed))
        return;
    pthread_mutex_lock(&s->lock);
    if (atomic_load(&s->full) && n >= s->wanted && pos + (int64_t)n >= s->wanted_end) {
        atomic_store(&s->full, false);
        if (s->logged)
            trace(TRACE_INFO, "log", "there is space again (%lld refused)",
                  (long long)(s->refused - s->since));
        s->logged = false;
    }
    DEBUG_ASSERT(counters_are_valid(s));
    pthread_mutex_unlock(&s->lock);
}

static int write_zeros(struct fs *fs, const char *path, int64_t pos, size_t n)
{
    struct fs_file *f;
    int rc = fs->open(fs, path, FS_WRITE, &f, NULL);

    if (rc != 0)
        return rc;
    uint8_t *zeros = heap_zalloc(n);
    rc = fs->write(fs, f, zeros, n, pos, NULL);
    fs->close(fs, f);
    heap_free(zeros);
    return rc;
}

static void probe(struct disk_space *s)
{
    pthread_mutex_lock(&s->lock);
    if (clock_mono_ms(s->clock) - s->refused_ms >= REPEAT_MS)
        s->wanted_end = (int64_t)s->wanted;
    size_t wanted = s->wanted;
    int64_t end = s->wanted_end;
    size_t n = s->wanted < PROBE_BYTES_MAX ? s->wanted : PROBE_BYTES_MAX;
    pthread_mutex_unlock(&s->lock);
    int rc = write_zeros(s->fs, s->probe, end - (int64_t)n, n);
    (void)!s->fs->unlink(s->fs, s->probe, NULL);
    if (rc == 0)
        disk_space_written(s, end - (int64_t)wanted, wanted);
}

static void write_reserve(struct disk_space *s)
{
    int64_t now = clock_mono_ms(s->clock);

    pthread_mutex_lock(&s->lock);
    bool is_due = !s->has_reserve && (s->reserve_ms == 0 || now - s->reserve_ms >= REPEAT_MS);
    if (is_due)
        s->reserve_ms = now;
    pthread_mutex_unlock(&s->lock); // the status needs the lock while the disk hangs
    if (!is_due)
        return;
    bool is_written = write_zeros(s->fs, s->reserve, 0, RESERVE_BYTES) == 0;
    if (!is_written)
        (void)!s->fs->unlink(s->fs, s->reserve, NULL);
    pthread_mutex_lock(&s->lock);
    s->has_reserve = is_written;
    pthread_mutex_unlock(&s->lock);
}

void disk_space_maintain(struct disk_space *s)
{
    ASSERT_MAY_BLOCK();
    if (atomic_load(&s->full))
        probe(s);
    else
        write_reserve(s);
}

bool disk_space_free_reserve(struct disk_space *s)
{
    pthread_mutex_lock(&s->lock);
    bool any = s->has_reserve && s->fs->unlink(s->fs, s->reserve, NULL) == 0;
    s->has_reserve = s->has_reserve && !any;
    pthread_mutex_unlock(&s->lock);
    return any;
}

bool disk_space_is_full(struct disk_space *s, int64_t *refused, struct err *why)
{
    pthread_mutex_lock(&s->lock);
    bool full = atomic_load(&s->full);
    *refused = s->refused;
    *why = s->why;
    pthread_mutex_unlock(&s->lock);
    return full;
}
