// SPDX-License-Identifier: Apache-2.0
//
// Keyed state and timers for :process: one row per key, with a write-back cache.
//
// Two more tables index keys by time (dueindex.h): `timers` by when a key's timers must next be
// checked, `ttl` by when its state may expire. Postponing a timer writes to neither. An operator
// with deadlines, which are timers in processing time, has a third index (keyed_deadlines.c).
//
//   <id>            key...            -> body
//   <id>/timers     (win, key...)     -> nothing
//   <id>/ttl        (win, key...)     -> nothing
//   <id>/deadlines  (win, key...)     -> nothing
//
// Cached entries that have timers are also in a queue, ordered by first timer and then by key.
// While all keys are cached, that queue serves alone and `timers` is not written (keyed.c).
//
// The cache and the queue have one part, until the operator is first lent to stripes
// (runtime/engine/stripes/stripes.h). From then on there is a part for each stripe.
#ifndef LEAT_OPERATORS_CACHE_KEYED_H
#define LEAT_OPERATORS_CACHE_KEYED_H

#include "operators/cache/due_queue.h"
#include "operators/cache/dueindex.h"
#include "operators/cache/key_spellings.h"
#include "operators/cache/keyblock.h"
#include "operators/cache/slab.h"
#include "operators/cache/spill_filter.h"
#include "operators/cache/state_rowcache.h"
#include "runtime/engine/operator.h"

#define KEYED_NEVER DUE_NEVER
#define KEYED_TIMERS_MAX 1000 // the maximum of timers per key; one more fails the record
#define KEYED_SMALL_BYTES 80  // the largest body that is kept inside its entry

struct keyed_timer {
    struct bytes name;
    int64_t at;
    bool deadline;   // `at` is a wall-clock time, and the watermark does not fire the timer
    uint64_t origin; // the run_origin of the record that set it; 0 in a job without sinks
};

// A key's stored state and timers, unpacked. The state and the timer names are borrowed.
struct keyed_body {
    int64_t version;            // version of the job that wrote the state
    int64_t touched;            // event time of the state's last use; maintained only with a ttl
    struct bytes state;         // the state as MessagePack; BYTES_NULL: the key has none
    struct keyed_timer *timers; // sorted by name
    size_t n_timers;
    struct bytes trailer; // the operator's own bytes, which do not count towards STATE_BYTES_MAX
};

struct keyed_entry {
    struct keyblock k;
    // A packed struct keyed_body, in `small` or on the heap; empty without a state and timers.
    struct bytes body;
    int64_t next;          // time of the first event-time timer; KEYED_NEVER: the key has none
    struct queue_link due; // the link in the timer queue, used while the key has a timer
    struct keyed_rows {
        int64_t timer_at, ttl_at; // the key's times in the timer and ttl indexes; KEYED_NEVER: none
        bool stored;              // the key has a row in the state table
        bool dirty;               // the entry has changed since it was stored
    } rows;
    struct cached cached;
    bool deferred : 1;   // timers are suspended until a failed record of this key is retried
    uint8_t part : 7;    // the index in keyed.parts
    bool unindexed;      // the entry is in keyed.unindexed
    uint32_t heap_bytes; // size of the heap block that holds the body; 0: it is in `small`
    uint8_t small[KEYED_SMALL_BYTES];
};

// An entry that has changed since its row in the index of deadlines was written.
struct keyed_unindexed {
    struct keyed_entry *entry;
    int64_t indexed_at; // the time of that row; KEYED_NEVER: there is none
};

// The cached keys of one stripe.
struct keyed_part {
    struct rowcache cache;  // holds struct keyed_entry
    struct due_queue queue; // the entries that have timers
    struct slabs slabs;     // memory for new entries
    char padding[64];       // against false sharing
};

struct keyed {
    struct operator *op;
    int64_t ttl_ms; // how long unused state is kept, in event time; 0: forever
    int n_key;      // number of parts of a key
    struct state *state;
    struct keyed_entry *fired; // the result of keyed_next, until the next lookup; or NULL
    struct dueindex timers, ttl;
    struct keyed_part first; // the only part, until the cache is split
    struct keyed_part *parts;
    int n_parts;
    struct keyed_part *own, *own_end; // all parts; in a stripe's instance, only its own
    bool is_stripe; // whether this is such an instance, which cannot reach the store
    bool fast;      // whether the fast path "keyed" is on
    bool loaded;    // whether the marker has been read, and `whole` is known
    bool whole;     // whether every stored key is in the cache
    bool marked;    // whether the marker row exists: timers may lack index rows (keyed.c)
    bool indexing;  // whether timers get index rows although the marker still exists
    bool pressed;   // whether the marker has prevented an eviction since the last commit
    bool outgrown;  // whether the keys were too many to preload; an abort keeps this
    bool filtered;  // whether every stored key is in the cache or in `evicted`
    struct spill_filter evicted;
    struct dueindex deadlines; // open only if op->has_deadlines is set
    struct keyed_unindexed *unindexed;
    size_t n_unindexed, cap_unindexed;
    size_t n_reindexed; // how many of the first items of `unindexed` have been written
    bool index_noted;   // whether the job database says that the index exists
    struct key_spellings spellings;
    struct buf scratch;
    struct arena arena;
};

int keyed_open(struct keyed *k, struct operator *o, int64_t ttl_ms, struct err *e) LEAT_CHECKED;
void keyed_close(struct keyed *k);

// Writes the key to `out` as sortable bytes. Returns LEAT_EKEY if a key part is not a scalar.
int keyed_encode(struct buf *out, const struct value *parts, int n, struct err *e) LEAT_CHECKED;
// Finds the key's cache entry, loading it if necessary. Returns LEAT_EKEY for an invalid key.
int keyed_find(struct keyed *k, const struct value *key, struct keyed_entry **out,
               struct err *e) LEAT_CHECKED;
// Replaces the contents of `out` with the packed body: nothing if it has no state and no timers.
void keyed_pack(struct buf *out, const struct keyed_body *b);
// Unpacks an entry's state and timers. The list of timers is allocated in `a`. The state and the
// timer names point into the entry and are valid until keyed_set.
int keyed_unpack(const struct keyed_entry *x, struct arena *a, struct keyed_body *out,
                 struct err *e) LEAT_CHECKED;
// Replaces an entry's state and timers. If `undo` is set, the change is rolled back when the
// current record fails. Returns LEAT_EBUDGET if the state and timers exceed STATE_BYTES_MAX.
int keyed_set(struct keyed *k, struct keyed_entry *x, const struct keyed_body *b, bool undo,
              struct err *e) LEAT_CHECKED;
// Returns LEAT_EBUDGET if a key's packed state and timers of this size exceed STATE_BYTES_MAX.
int keyed_check_size(size_t bytes, struct err *e) LEAT_CHECKED;
// Tests whether a record's time, or the watermark, is past the state's last use plus the ttl.
bool keyed_expired(const struct keyed *k, const struct keyed_body *b, int64_t time);

// Returns a lower bound for the first timer of any key; KEYED_NEVER if there is none.
int64_t keyed_due(struct keyed *k);
// Returns 1 and the entry with the first timer that is due at watermark w, or 0 when none is due.
int keyed_next(struct keyed *k, int64_t w, struct keyed_entry **out, struct err *e) LEAT_CHECKED;

// Between records: gives a lower bound for the first deadline of any key, or KEYED_NEVER.
int keyed_deadline_first(struct keyed *k, int64_t *at, struct err *e) LEAT_CHECKED;
// Returns 1 with the entry and the time of that deadline, which the caller must remove from the
// entry. Returns 0 if it has only raised the bound, as when the key waits for a parked record.
int keyed_deadline_next(struct keyed *k, struct keyed_entry **out, int64_t *at,
                        struct err *e) LEAT_CHECKED;

// Counts the deadlines that a set-back concerns, and moves them if shift->applies is set.
int keyed_deadlines_shift(struct keyed *k, struct deadline_shift *shift,
                          struct err *e) LEAT_CHECKED;

// Suspends the key's timers, and returns true, if a failed (parked) record of the key must be
// retried before the first timer fires. keyed_resume reactivates the timers.
bool keyed_defer(struct keyed *k, struct keyed_entry *x);

// These implement the hooks of the same names in struct operator_type.
uint64_t keyed_hash_key(const struct value *key, struct buf *scratch);
void keyed_prefetch(const struct keyed *k, const uint64_t *hashes, int n);
unsigned keyed_touches(const struct operator *o);
int keyed_resume(struct keyed *k, const struct value *key, struct err *e) LEAT_CHECKED;
int keyed_flush(struct keyed *k, struct err *e) LEAT_CHECKED;
void keyed_committed(struct keyed *k);
void keyed_aborted(struct keyed *k);
size_t keyed_held(const struct keyed *k);
void keyed_shrink(struct keyed *k, size_t bytes);
bool keyed_overflows(struct keyed *k);
int keyed_spill(struct keyed *k, bool first, struct err *e) LEAT_CHECKED;

// --- keyed_stripes.c ---

// Tests whether stripes can serve the keys without the store. Splits the cache into n parts if so.
bool keyed_can_lend(struct keyed *k, int n);
// Sets up `to` for a stripe's instance `o` of the operator.
void keyed_lend(const struct keyed *k, int stripe, struct keyed *to, struct operator *o);
// Ends that. Returns false if the stripe has seen a new spelling of a key, which only `k` may note.
bool keyed_reclaim(struct keyed *from);

#endif
