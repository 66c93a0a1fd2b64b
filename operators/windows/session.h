// SPDX-License-Identifier: Apache-2.0
//
// The internals of the sessions operator, shared by its files: session.c (records, the
// watermark), session_keys.c (keys in memory), session_schedule.c (keys by time), session_rows.c
// (rows) and session_resident.c (the mode without a due index).
#ifndef LEAT_OPERATORS_WINDOWS_SESSION_H
#define LEAT_OPERATORS_WINDOWS_SESSION_H

#include "operators/cache/due_queue.h"
#include "operators/cache/dueindex.h"
#include "operators/cache/key_radix_sort.h"
#include "operators/cache/keyblock.h"
#include "operators/cache/slab.h"
#include "operators/cache/state_rowcache.h"
#include "operators/windows/results.h"

enum session_flag {
    SESSION_DIRTY = 1,  // the session differs from its row
    SESSION_STORED = 2, // the session has a row, named by its start
    SESSION_OVER = 4,   // the session was absorbed by another, or has closed
};

struct session {
    struct session_key *key;
    int64_t due_at;     // time of the session's row in the due index; DUE_NEVER: it has none
    struct bytes exact; // the key's original parts (results.h); stored after the accumulators
    struct session_bounds {
        int64_t start, end;
        uint64_t flags; // enum session_flag
    } b;                // what a record changes and undo restores, besides the accumulators
    uint64_t acc[];
};

// A key in memory, with all of its open sessions.
struct session_key {
    struct keyblock k;
    struct session **list; // sorted by start, and so by end: sessions do not overlap
    size_t n, cap;
    struct session *one; // the storage of `list` while `cap` is 1
    int64_t at;          // when to look at the key: its first deadline or earlier; else DUE_NEVER
    struct queue_link due; // the link in the schedule, used unless `at` is DUE_NEVER
    struct cached cached;
    bool deferred; // its first session waits for a parked record, outside schedule and index
};

// The bytes of a key's block to prefetch: the struct, and the parts of a short key.
#define SESSION_KEY_PREFETCH_BYTES (sizeof(struct session_key) + 64)

// A write or deletion of a session's row that waits for the flush. Of several for one row, only the
// last is carried out.
struct row_op {
    int64_t start;
    uint8_t sortable_start[8]; // `start` as bytes that memcmp orders
    struct session *s;
    struct session_key *key; // the session's key
    uint32_t order;          // position among the operations of this step
    bool leave;              // the row is deleted, not written
};

// A write or deletion in the due index, collected so that the flush can do them in row order.
struct due_op {
    int64_t at;
    const struct session *s;
    bool del;
};

struct sessions {
    struct operator op;
    const struct plan_window *window;
    struct results r;
    struct dueindex due;
    bool whole;            // all keys that have rows are in memory
    bool whole_known;      // session_keys_know has set `whole`
    bool batches;          // new rows are inserted without a search, several at a time
    struct resident {
        bool enabled;     // the fast path is on
        bool mark_known;  // the marker row has been read since the last abort
        bool marked;      // the marker row exists: open sessions may be missing from the due index
        bool crowded;     // the open sessions have outgrown the operator's share of the cache
        bool load_tried;  // the operator has tried to read all indexed sessions
    } resident;           // session_resident.c
    struct rowcache cache; // holds struct session_key; its bytes include the sessions
    struct slabs slabs;    // the memory of sessions
    struct due_queue schedule;
    struct row_op *ops;
    size_t n_ops, cap_ops;
    struct keysort_item *sorted; // the operations in row order, during the flush
    size_t cap_sorted;
    struct due_op *dues;
    size_t n_dues, cap_dues;
    struct session **absorbed; // sessions absorbed in this step, kept for undo
    size_t n_absorbed, cap_absorbed;
    struct session **graves; // sessions closed in this step, kept until the commit
    size_t n_graves, cap_graves;
    bool indexed_graves; // a session in `graves` may have a row in the due index
};

static inline struct session_key *session_key_of(struct cached *c)
{
    return container_of(c, struct session_key, cached);
}

// --- session_keys.c ---

// Sets `whole` before the first use. An empty due index means that no open session is stored.
int session_keys_know(struct sessions *x, struct err *e) LEAT_CHECKED;
// Finds the key that is encoded in x->r.key, and reads its sessions if it is not cached. `parts`
// are its parts as the record brought them.
int session_key_find(struct sessions *x, const struct value *parts, struct session_key **out,
                     struct err *e) LEAT_CHECKED;
// Implements operator_type.prefetch.
void session_keys_prefetch(struct operator *o, const uint64_t *hashes, int n);
// Like session_key_find, but adds a key that is not cached without reading its sessions.
struct session_key *session_key_cached(struct sessions *x, const struct value *parts);
// Inserts n unset entries into the key's list, at index `at`.
void session_list_insert(struct session_key *k, size_t at, size_t n);
// Returns the memory that is counted for a session, without its `exact`.
size_t session_base_bytes(const struct sessions *x);
struct session *session_new(struct sessions *x, struct session_key *k, struct bytes exact);
void session_free(struct sessions *x, struct session *s);
// The watermark at which the session closes.
int64_t session_deadline(const struct sessions *x, const struct session *s);
// The first deadline of the key's sessions; DUE_NEVER when it has none.
int64_t session_key_next(const struct sessions *x, const struct session_key *k);
// Sets when the key has to be looked at. DUE_NEVER takes it out of the schedule.
void session_key_move(struct sessions *x, struct session_key *k, int64_t at);
// Checks the key's invariants, for DEBUG_ASSERT.
bool session_key_is_sound(const struct sessions *x, const struct session_key *k);
// Evicts keys until the operator holds at most `bytes`.
void session_keys_evict(struct sessions *x, size_t bytes);
void session_keys_clear(struct sessions *x);

// --- session_schedule.c ---

void session_schedule_init(struct due_queue *s, bool with_fifo);
// Sets k->at and moves the key to its place. DUE_NEVER removes it.
void session_schedule_set(struct due_queue *s, struct session_key *k, int64_t at);
// Returns the key that has to be looked at first; NULL if there is none.
struct session_key *session_schedule_first(const struct due_queue *s);

// --- session_rows.c ---

int session_rows_load(struct sessions *x, struct session_key *k, struct err *e) LEAT_CHECKED;
// Reads all open sessions into an empty cache. Returns 1, and leaves the cache empty, if they need
// more than `bytes`.
int session_rows_load_all(struct sessions *x, size_t bytes, struct err *e) LEAT_CHECKED;
// Reads the next `bytes` of open sessions, as scan_on does. Returns 1 if there are more.
int session_rows_load_slice(struct sessions *x, bool first, size_t bytes,
                            struct err *e) LEAT_CHECKED;
// Implements key_sample_cb for a struct sessions.
int session_rows_sample(void *arg, struct err *e) LEAT_CHECKED;
// Has the flush write the row under the session's present start, or with `leave` delete it.
void session_row_op(struct sessions *x, struct session *s, bool leave);
int session_rows_flush(struct sessions *x, struct err *e) LEAT_CHECKED;

// --- session_resident.c ---

// Reads the marker row, once after a start or an abort. If it exists, reads all open sessions.
int session_resident_restore(struct sessions *x, struct err *e) LEAT_CHECKED;
// Reads all sessions of a due index that is not empty, if they are few. Tries once per start.
int session_resident_try_load(struct sessions *x, struct err *e) LEAT_CHECKED;
// Decides whether this flush may leave sessions out of the due index, and writes or deletes the
// marker row. Returns 1 if it may. Otherwise sessions that lack an index row are dirty now.
int session_resident_decide(struct sessions *x, struct err *e) LEAT_CHECKED;
// These implement the hooks `overflows` and `spill`.
bool session_resident_overflows(struct operator *o);
int session_resident_spill(struct operator *o, bool first, struct err *e) LEAT_CHECKED;

#endif
