// SPDX-License-Identifier: Apache-2.0
//
// The state that db_capture.c (a directory) and db_captured_file.c (one database) share.
//
// Locks are taken in this order: `opening` of the capture, its `lock`, then `reading` of a file.
// A page guard's locks and `reporting` come after all of them.
#ifndef LEAT_DB_DB_CAPTURE_INTERNAL_H
#define LEAT_DB_DB_CAPTURE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "runtime/base/buf.h"
#include "runtime/base/list.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_internal.h"
#include "runtime/db/db_page_guard.h"

// The newest frame of each of some pages, as two arrays in the order of the pages.
struct frame_map {
    uint32_t *pages, *frames;
    size_t n;
};

struct captured_file {
    struct db_capture *capture;
    atomic_int references;
    char name[CHANGE_NAME_SIZE];
    int64_t id;           // the number of the commit that added the file; 0: it was there at first
    struct stat identity; // the device and inode
    struct page_guard *guard;
    int page_bytes;
    uint32_t scrubbed; // the pages that the current pass has read; the shipper's own
    // A connection that keeps the file open and holds the checkpoint lock. Only the shipper uses
    // it, and reads pages through its two handles.
    struct db *keeper;
    sqlite3_file *database, *wal;
    const volatile uint8_t *index; // the first region of the WAL index

    // Guarded by the capture's lock. Frames count from the WAL's last restart, and
    // clean <= offered <= confirmed <= cut <= committed.
    uint32_t committed, cut, confirmed;
    uint32_t clean;       // the frames that the synced database file contains
    uint32_t offered;     // the frames at the last checkpoint, which readers may have held back
    uint32_t pages;       // the length at `committed`
    int64_t checkpointed; // the newest trailer whose frames are all clean, or -1
    int connections;      // the attached writers
    int writing;          // the connections that hold the WAL's write lock
    const struct db_vfs *checkpointer;

    pthread_mutex_t reading; // held to read a page, and to change `salt` or `before`
    uint8_t salt[8];         // the value that identifies the frames since the last restart
    struct frame_map before; // the confirmed frames that are not clean
    struct frame_map after;  // the frames of the cut that are not confirmed; the shipper's own
};

struct db_capture {
    struct change_source source;
    atomic_int references; // one for the shipper, and one for each file and each caller
    struct link in_registry;
    char *directory;
    char *real_directory; // the path as SQLite spells it, or NULL
    struct stat identity;
    int64_t wait_ms;
    _Atomic int64_t pages_read; // the shipper's progress

    pthread_mutex_t opening; // held to add or remove a file
    pthread_mutex_t lock;
    pthread_cond_t changed; // broadcast after a confirmation and after a checkpoint
    struct captured_file **files;
    size_t n_files, cap_files;
    struct buf versions;
    void (*wake)(void *arg); // NULL after db_capture_stop, which also holds `reporting`
    void *arg;
    bool is_awaited;
    // The times of the oldest unconfirmed commit, and of the oldest after the cut; 0: none.
    int64_t unconfirmed_since_ns, uncut_since_ns;
    int64_t last_trailer;
    int64_t complete_commit; // the newest commit at which the log held all files whole, or -1

    pthread_mutex_t reporting; // guards `damage`
    struct err damage;

    // The current cut, which only the shipper uses.
    struct captured_file **cut_files; // a reference to each of its files
    struct change_file *cut_entries;
    size_t n_cut;
    struct buf cut_versions;
    int64_t cut_commit;
};

// Numbers a commit and wakes the shipper. The caller holds the capture's lock.
int64_t capture_note_commit(struct db_capture *c);
void capture_release(struct db_capture *c);
// Returns a reference to the capture that a database at `path` belongs to, or NULL.
struct db_capture *capture_of_database(const char *path);
// Notes damage, fails the gate and wakes the shipper. The caller may hold any other lock.
void capture_report_damage(struct db_capture *c, const char *what);

// Opens a file's keeper, and returns the file with one reference. `known` is for page_guard_claim.
int captured_file_open(struct db_capture *c, const char *name, const struct page_checksums *known,
                       struct captured_file **out, struct err *e) LEAT_CHECKED;
void captured_file_release(struct captured_file *f);
// Fills `after` from the frames in (from, to].
int captured_file_list_changes(struct captured_file *f, uint32_t from, uint32_t to,
                               struct err *e) LEAT_CHECKED;
int captured_file_read(struct captured_file *f, uint32_t page, enum change_side side, uint8_t *out,
                       struct err *e) LEAT_CHECKED;
// Makes the cut the confirmed state. The caller holds the capture's lock.
void captured_file_confirm(struct captured_file *f);
// Checkpoints through the keeper, if that is allowed now.
void captured_file_checkpoint(struct captured_file *f);
// Reads up to `pages` further pages of the database file, and returns how many of them are left.
uint32_t captured_file_scrub(struct captured_file *f, uint32_t pages);

#endif
