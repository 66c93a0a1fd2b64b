// SPDX-License-Identifier: Apache-2.0
//
// A purge's passes over the keys of a job's tables, in slices between steps. A trial has two
// scratch stores, with what the original and the redacted events give. For a key whose versions
// differ between those:
//
//   the stored versions, up to the last difference, are   then they are
//   the redacted ones                                     left alone
//   the original ones, and both end alike                 replaced by the redacted ones
//   others, and the row is deleted                        deleted
//   others                                                reported, cell by cell
//
// Rows that had the key earlier, and were deleted before the trial first writes it, are left out.
//
// A deleted row keeps a zero-length version while a late write could bring it back, unless its key
// depends on an erased field. The write log has only keys, so it changes only with a deletion.
#ifndef LEAT_PROJECTIONS_ERASURE_HISTORY_PURGE_H
#define LEAT_PROJECTIONS_ERASURE_HISTORY_PURGE_H

#include "runtime/engine/store.h"

enum history_pass {
    HISTORY_PASS_ROWS,     // gives `cell` the live cells that depend on erased fields
    HISTORY_PASS_VERSIONS, // follows the table above
    HISTORY_PASS_DELETED,  // needs no trial; deletes the versions of deleted rows
};

struct history_purge {
    enum history_pass pass;
    int table;
    struct store *stored, *original, *redacted;
    // Whether some original events were redacted already. The stored versions then stand in for the
    // original ones if the trial has written the key at the time of each.
    bool lacks_originals;
    // Whether each write depends on its event alone. A stored cell that is not the original one
    // has then been overwritten by someone else.
    bool has_blind_writes;
    bool writes; // whether a transaction is open; otherwise the slice only counts
    // Gets a key and a value as SQL literals. In HISTORY_PASS_DELETED it selects the rows that
    // lose their versions, and NULL selects all.
    bool (*cell)(void *arg, const char *table, const char *column, struct bytes key,
                 struct bytes value);
    void *arg;
    const struct value *after; // the last key of the previous slice, or NULL
};

struct history_slice {
    const struct value *last;  // NULL after the table's last key
    int64_t replaced, deleted; // versions
    int64_t deleted_keys;      // the deleted rows whose keys stay
    // Whether a row of the trial depends on erased fields, and no key identifies it in the job.
    bool has_unmatched;
};

// Runs a slice on the job's thread. `out->last` is in the arena.
int history_purge_slice(const struct history_purge *p, struct arena *a, struct history_slice *out,
                        struct err *e) LEAT_CHECKED;

#endif
