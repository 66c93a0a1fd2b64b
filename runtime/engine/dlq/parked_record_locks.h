// SPDX-License-Identifier: Apache-2.0
//
// A lock table for parked (failed or blocked) records, with FIFO queues: which keys and rows each
// record has locked, and which earlier record blocks a given one. See jobs/dlq/dlq.h.
//
// The table is a copy of the column `holds` of _leat_parked, and does no I/O.
#ifndef LEAT_ENGINE_DLQ_PARKED_RECORD_LOCKS_H
#define LEAT_ENGINE_DLQ_PARKED_RECORD_LOCKS_H

#include "runtime/base/hashmap.h"
#include "runtime/base/ordered_set.h"
#include "runtime/engine/store.h"

// Limit RECORD_LOCKS_MAX (Jobs, count): Rows and keys that one parked record locks, besides its own
// key. Later records can overtake it on any others.
enum { RECORD_LOCKS_MAX = 128 };

// Whether a use of an entity takes a lock. This is not stored.
enum touch_lock {
    LOCK_TAKEN,
    LOCK_AWAITED, // the record takes the lock only if an earlier record has it
    LOCK_NONE,    // the record neither takes the lock nor waits for it
};

// One record's use of one entity: a key of an operator, a row of a table or a key of a changelog.
struct touch {
    uint64_t entity; // a hash of the operator's id or the table's or topic's name, and the key
    unsigned modes;  // enum touch_mode
    enum touch_lock lock;
    uint64_t maybe_drawn; // the key's hash, if its lock is not settled yet (run_lock_policy.h)
    uint64_t table_bit;   // for such a row: 1 << its table's index, modulo 64
    bool is_repeated;     // whether a second run of the record has used that key too
    uint64_t written;     // the columns that the record writes, as bits; all bits for other state
    uint64_t overwritten; // the written columns whose previous value is lost
    // The remaining fields are set if the operator postpones a locked key's timers or windows.
    uint64_t op;       // a hash of the operator's id; 0: the operator postpones nothing
    int64_t watermark; // the operator's watermark when the record first reached it
    int64_t time;      // the record's event time at that operator; INT64_MIN: unknown
    struct bytes key;  // the key in FORMAT_STATE; empty: the operator's whole watermark is delayed
};

// Tests whether a row with a ttl existed on a record's first run (`was`), but not on its retry.
static inline bool touch_has_lost_row(const struct touch *was, const struct touch *now)
{
    return was->entity == now->entity && (was->modes & TOUCH_READ) &&
           !(was->modes & (TOUCH_ABSENT | TOUCH_CREATES)) && (now->modes & TOUCH_MORTAL) &&
           (now->modes & (TOUCH_ABSENT | TOUCH_CREATES));
}

struct touches {
    struct touch *items;
    size_t n, cap;
};

// A position in the order of arrival. A failed record's rank is twice its id. Timers and windows
// that waited for the record get the next odd rank, so they run before those that it blocks.
struct rank {
    int64_t major, id; // the position in arrival order; the record id breaks ties
};

#define RANK_LAST ((struct rank){INT64_MAX, INT64_MAX})

static inline bool rank_is_before(struct rank a, struct rank b)
{
    return a.major != b.major ? a.major < b.major : a.id < b.id;
}

struct queued_lock;

// A parked record: one that failed, or is blocked by a failed record.
struct lock_owner {
    struct rank rank;
    enum parked_state state;
    bool is_blocking;          // whether it blocks later records
    bool is_complete;          // whether it has its locks, and the last is COMPLETE_MARK
    int64_t waits_for;         // the id of the blocking record, as stored in the row
    uint64_t own;              // a hash of the record's entry node and key; 0: it has no key
    struct touches touches;    // the other locked entities; their keys point into `encoded`
    struct buf encoded;        // the locks as stored in _leat_parked.holds
    struct queued_lock *locks; // the record's entries in the lock queues
    size_t n_locks;            // the length of `locks`; 0 once the locks are released
    struct lock_owner *cause;  // for record_locks_worst_blocker: the failed record that blocks it
    int64_t blocked_keys;      // for record_locks_worst_blocker: how many keys this record blocks
    struct lock_owner *prev, *next; // the neighbouring parked records, in arrival order
    struct ordered_set waiters;     // the records whose waits_for names this one
    struct ordered_set *set;        // its blocker's `waiters`, lock_table.awake, or NULL
    struct ordered_node node;       // its place in `set`
    uint8_t order[16];              // the key of `node`: the rank, big-endian
};

// Returns a special lock that lets newer versions of a changelog row overtake a failed version. It
// must be the failed record's first lock. Its hash is even; ordinary hashes such as `row` are odd.
static inline struct touch record_locks_bypass_mark(uint64_t row)
{
    return (struct touch){.entity = row & ~UINT64_C(1), .modes = TOUCH_ABSENT | TOUCH_NEEDED};
}

static inline bool lock_owner_is_bypassed(const struct lock_owner *x)
{
    return x->touches.n > 0 && x->touches.items[0].entity % 2 == 0;
}

// A special lock that blocks nothing. The locks before it are all that the record's first run would
// have used, and it has kept them ever since (dlq_conflict_check.c).
#define COMPLETE_MARK ((struct touch){.entity = 1, .modes = TOUCH_ABSENT})
// Another one: the record was skipped for a while, and the writes of that time were not noted.
#define UNTRACKED_MARK ((struct touch){.entity = 3, .modes = TOUCH_ABSENT})

// Returns a mark for the locks that a kept record gets from another version: it takes no lock of
// its own on the keys of the operator with this hash. The mark is journaled, but is no lock.
static inline struct touch record_locks_exemption(uint64_t op)
{
    return (struct touch){.entity = op, .modes = TOUCH_ABSENT};
}

struct lock_table {
    struct hashmap entities; // the lock queues, by entity hash
    struct hashmap by_id;    // struct lock_owner, by parked record id
    struct lock_owner *first, *last;
    struct lock_owner *recent; // where the search for a place inside the list starts, or NULL
    struct ordered_set awake;  // the skipped records, and the blocked ones that may be free now
    size_t n_complete;         // the lock owners with is_complete
};

void record_locks_init(struct lock_table *lt);
void record_locks_deinit(struct lock_table *lt);

uint64_t record_locks_operator(struct bytes id);
// Returns the lock hash for a record's key at the node `entry`, or 0 if the key is BYTES_NULL.
uint64_t record_locks_own(struct bytes entry, struct bytes key);
// Serializes a parked record's rank and locks. Appends nothing for rank 0 without locks.
void record_locks_encode(int64_t rank, const struct touches *t, struct buf *out);
// Decodes a parked record's stored locks, appends them to `out`, and returns the record's rank.
int64_t record_locks_decode(struct bytes encoded, struct touches *out);
// Adds the stored locks that a record has in another version. For a key that both have, the later
// watermark counts, since an idle period may have advanced only one of them.
void record_locks_unite(struct touches *own, struct bytes encoded);

// Adds a parked record and its locks. record_locks_find then returns it, not an older one with
// its id.
struct lock_owner *record_locks_add(struct lock_table *lt, const struct parked_row *row,
                                    bool is_blocking);
// Releases the parked record's locks and wakes its waiters, but keeps it in the list.
void record_locks_release(struct lock_table *lt, struct lock_owner *x);
// Releases the parked record's locks, and frees `x`.
void record_locks_remove(struct lock_table *lt, struct lock_owner *x);
struct lock_owner *record_locks_find(const struct lock_table *lt, int64_t id);
// Adds the record to lock_table.awake.
void record_locks_wake(struct lock_table *lt, struct lock_owner *x);
// Takes the record out of lock_table.awake. A blocked one wakes when its `waits_for` is released.
void record_locks_sleep(struct lock_table *lt, struct lock_owner *x);
// Returns the earliest record of lock_table.awake, or NULL.
struct lock_owner *record_locks_first_awake(const struct lock_table *lt);

// Tests whether any parked record has a lock of any kind on the key or row with this hash.
bool record_locks_have(const struct lock_table *lt, uint64_t entity);
// Tests whether a parked record waits for this row to be created.
bool record_locks_want(const struct lock_table *lt, uint64_t entity);

// A lock request: a record that is checked for conflicts.
struct lock_request {
    uint64_t own; // the lock hash of the record's key, from record_locks_own
    const struct touches *touches;
    struct rank rank;
};

// Returns the record's effective rank: its own, or that of an earlier record that failed for lack
// of a row that this one creates (priority inheritance).
struct rank record_locks_effective_rank(const struct lock_table *lt, const struct lock_request *q);
// Tests whether an earlier parked record blocks the request. Only the heads of queues are read.
bool record_locks_block(const struct lock_table *lt, const struct lock_request *q);
// Returns the most recent of the earlier parked records that block the request, or NULL.
struct lock_owner *record_locks_blocker(const struct lock_table *lt, const struct lock_request *q);
// Tests whether a parked record conflicts with this use of a row, and may have arrived before the
// watermark reached `time`. Only the heads of queues are read.
bool record_locks_may_precede(const struct lock_table *lt, const struct touch *use, int64_t time);
// Returns the id of the failed record that blocks the most other keys, directly or not,
// and sets *keys to their number. A record without a key counts as one. Returns 0 if there is none.
int64_t record_locks_worst_blocker(struct lock_table *lt, int64_t *keys);
// Returns the first parked record of the key `own` with an id above `after` that has failed, rather
// than being blocked by another; NULL if there is none.
struct lock_owner *record_locks_next_failed(const struct lock_table *lt, uint64_t own,
                                            int64_t after);
// Tests whether a failed record delays the key's timer or window: the record arrived before the
// watermark reached `due`, and its event time is before `end`.
bool record_locks_defer(const struct lock_table *lt, uint64_t entity, int64_t due, int64_t end);
// Tests whether later records wait for the row, under this error policy.
bool record_locks_apply(const struct plan_errors *s, const struct parked_row *row);

#endif
