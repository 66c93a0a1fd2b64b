// SPDX-License-Identifier: Apache-2.0
//
// The shell around lease_step. A probe may hang like any write, so it has a thread of its own.
#include "runtime/io/lease.h"

#include <stdatomic.h>

#include "runtime/base/assert.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/thread.h"
#include "runtime/base/thread_start.h"
#include "runtime/io/fs.h"

enum {
    TICK_MS = 100,
    TICK_MS_MAX = 500, // a longer gap means that the process has not run
    SLOW_MS = 500,
    TOUCH_MS = 2000,
    PROBE_BYTES = 256 * 1024,
};

struct lease {
    struct lease_config config;
    bool never_lapses; // negative control
    struct thread watcher, prober;

    _Atomic int64_t until_ms;
    _Atomic enum disk_health disk;
    atomic_bool is_expired, is_slow;
    atomic_bool wants_probe, has_probed;

    // The fields below belong to the watcher.
    struct lease_machine machine;
    struct disk_observer observer;
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static bool is_lapsed(const struct lease *l)
{
    int64_t until_ms = l->until_ms;

    return until_ms != LEASE_FOREVER && now_ms() >= until_ms && !l->never_lapses;
}

// --- probing ---

// Opens a file that has no name any more, so that nothing is left behind.
static int open_probe(const struct lease *l, struct fs_file **out)
{
    struct fs *fs = fs_posix();
    char *path = heap_printf("%s/probe.tmp", l->config.data_dir);
    int call = disk_call_begin();
    int rc = fs->open(fs, path, FS_WRITE, out, NULL);

    if (rc == 0) {
        rc = fs->unlink(fs, path, NULL);
    }
    disk_call_end(call,
                  rc == LEAT_ENOSPC ? rc : 0); // a lack of descriptors is not the disk's fault
    heap_free(path);
    return rc;
}

// Returns whether the disk has space, and stores what is written. The seam reports any failure.
static bool probe(struct fs_file *file)
{
    struct fs *fs = fs_posix();
    void *zeros = heap_zalloc(PROBE_BYTES);
    int rc = fs->write(fs, file, zeros, PROBE_BYTES, 0, NULL);

    if (rc == 0) {
        rc = fs->sync(fs, file, NULL);
    }
    heap_free(zeros);
    return fs->truncate(fs, file, 1, NULL) == 0 && rc == 0;
}

// Probes on request. In between it rewrites one byte without a sync, since a frozen file system
// also blocks what nobody watches, such as a store to a mapped page.
static void *run_prober(void *arg)
{
    struct lease *l = arg;
    struct fs *fs = fs_posix();
    struct fs_file *file = NULL;

    do {
        if (file == NULL && open_probe(l, &file) != 0) {
            continue;
        }
        if (!atomic_exchange(&l->wants_probe, false)) {
            (void)!fs->write(fs, file, "", 1, 0, NULL);
        } else if (probe(file)) {
            l->has_probed = true;
        }
    } while (wakeup_wait(&l->prober.wakeup, TOUCH_MS));
    fs->close(fs, file);
    return NULL;
}

// --- the watcher ---

// Publishes the machine's state. Others log it, since the log may be on the disk that hangs.
static void publish(struct lease *l)
{
    const struct lease_machine *m = &l->machine;
    enum disk_health disk = atomic_exchange(&l->disk, m->disk);
    bool was_expired = atomic_exchange(&l->is_expired, m->is_expired);

    if (l->config.changed != NULL && (disk != m->disk || was_expired != m->is_expired)) {
        l->config.changed(l->config.arg);
    }
}

static void tick(struct lease *l, int64_t elapsed_ms)
{
    struct lease_facts facts = {.elapsed_ms = elapsed_ms,
                                .is_lapsed = is_lapsed(l),
                                .disk = disk_observer_look(&l->observer, elapsed_ms),
                                .has_probed = atomic_exchange(&l->has_probed, false)};

    facts.disk.was_full &= !l->config.ignores_full && !l->config.ignores_errors;
    facts.disk.has_failed &= !l->config.ignores_errors;
    l->is_slow = facts.disk.waited_ms >= SLOW_MS;
    if (lease_step(&l->machine, &facts)) {
        l->wants_probe = true;
        wakeup_signal(&l->prober.wakeup);
    }
    publish(l);
}

static void *run_watcher(void *arg)
{
    struct lease *l = arg;
    int64_t ticked_ms = now_ms();

    while (wakeup_wait(&l->watcher.wakeup, TICK_MS)) {
        int64_t now = now_ms();

        tick(l, min_i64(now - ticked_ms, TICK_MS_MAX));
        ticked_ms = now;
    }
    return NULL;
}

// --- life cycle ---

struct lease *lease_new(const struct lease_config *config)
{
    struct lease *l = heap_zalloc(sizeof *l);

    ASSERT(config->data_dir != NULL || config->ignores_errors); // only a probe ends an error
    l->config = *config;
    l->never_lapses = fail_switch("lease_never_lapses");
    l->until_ms = LEASE_FOREVER;
    l->machine.overdue_ms = max_i64(config->overdue_ms, LEASE_OVERDUE_MS);
    disk_observer_init(&l->observer);
    wakeup_init(&l->watcher.wakeup);
    wakeup_init(&l->prober.wakeup);
    return l;
}

static int start_thread(struct lease *l, struct thread *t, const char *name, void *(*run)(void *),
                        struct err *e)
{
    int rc = thread_start(&t->id, name, run, l);

    t->started = rc == 0;
    return rc == 0 ? 0 : err_errno(e, rc, "cannot start a thread for the lease");
}

static void join_thread(struct thread *t)
{
    if (t->started) {
        wakeup_end(&t->wakeup);
        pthread_join(t->id, NULL);
        t->started = false;
    }
}

int lease_start(struct lease *l, struct err *e)
{
    int rc = start_thread(l, &l->watcher, "lease", run_watcher, e);

    return rc == 0 && l->config.data_dir != NULL
               ? start_thread(l, &l->prober, "disk-probe", run_prober, e)
               : rc;
}

void lease_stop(struct lease *l)
{
    if (l != NULL) {
        join_thread(&l->watcher);
        join_thread(&l->prober);
    }
}

void lease_free(struct lease *l)
{
    if (l != NULL) {
        lease_stop(l);
        wakeup_deinit(&l->watcher.wakeup);
        wakeup_deinit(&l->prober.wakeup);
        heap_free(l);
    }
}

// --- any thread ---

void lease_renew(struct lease *l, int64_t until_ms)
{
    l->until_ms = until_ms;
}

bool lease_is_held(const struct lease *l)
{
    return l == NULL || !(l->is_expired || is_lapsed(l));
}

bool lease_is_expired(const struct lease *l)
{
    return l != NULL && l->is_expired;
}

enum disk_health lease_disk(const struct lease *l)
{
    return l != NULL ? l->disk : DISK_HEALTHY;
}

bool lease_disk_is_slow(const struct lease *l)
{
    return l != NULL && l->is_slow;
}

const char *lease_disk_fault(enum disk_health health)
{
    switch (health) {
    case DISK_FULL:
        return "the disk is full";
    case DISK_FAILING:
        return "a write to the disk has failed";
    case DISK_HANGING:
        return "a write to the disk hangs";
    case DISK_HEALTHY:
    case DISK_RECOVERING:
        break;
    }
    return NULL;
}
