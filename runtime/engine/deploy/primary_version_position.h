// SPDX-License-Identifier: Apache-2.0
//
// The position of a job's primary version, as of one of its commits. A shadow version follows it
// (shadow_job_version.h).
#ifndef LEAT_ENGINE_DEPLOY_PRIMARY_VERSION_POSITION_H
#define LEAT_ENGINE_DEPLOY_PRIMARY_VERSION_POSITION_H

#include <stdlib.h>

#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/engine/store.h"
#include "runtime/record/keys/key_text.h"

// What a callback of the store's `end_shadow_mode` may return, besides 0 and errors.
enum { UNPUBLISHED_DELETE = 1, UNPUBLISHED_STOP };
// The skip reason for a record that failed during a rebuild, but whose effect is in the migrated
// state. The text is stored and compared, so it must not change.
#define PAIR_COUNTED "the previous version has counted it in what was carried over"

// What has already been published for a failed record.
enum already_published { PUBLISHED_OUTPUTS = 1, PUBLISHED_DEAD_LETTER = 2 };

// A parked or skipped record of the primary. The fields are as in struct parked_row.
struct primary_parked {
    int64_t id;
    int class;
    int64_t timestamp;
    struct bytes entry, locks, edited; // `locks` is parked_row.holds
    uint64_t value_hash;
    struct bytes skipped, message; // the reason and the error; BYTES_NULL: it is still parked
    bool locks_keys;               // whether those locks apply
    bool is_met;                   // for the host: the shadow has parked it too
    int already_published;
    struct primary_parked *next; // another one with the same name, or NULL
};

// An operator action on a parked record, from the primary's journal.
struct primary_action {
    enum decision_kind kind;
    struct bytes subject; // the record's primary_subject()
    struct bytes text;    // the edited value, or the reason for a skip
};

// The actions of one commit, with the offsets that the primary had then.
struct primary_actions {
    int64_t commit_id;
    struct primary_action *items;
    struct store_offset *offsets; // ordered by topic and partition
    size_t n, cap, n_offsets, cap_offsets;
};

struct primary {
    int64_t commit_id;
    int64_t now;                  // the wall-clock time of the primary's last step
    struct store_offset *offsets; // the committed offsets, ordered by topic and partition
    size_t n_offsets;
    struct hashmap parked;     // the primary's parked records, keyed by primary_name()
    int64_t n_parked;          // how many of them are not skipped
    struct plan_errors errors; // its `park` and `park_all`
    struct hashmap disorders;  // each source's disorder in ms, as an int64_t, keyed by topic
    // The watermarks that do not follow from those of the sources, keyed by
    // primary_operator_name().
    struct hashmap operator_watermarks;
    struct primary_actions *actions; // ordered by commit
    size_t n_actions;
    struct hashmap resolved; // the commit of each skip or retry among them, by primary_subject()
    int64_t last_action;     // the journal's newest skip, edit or undo, or 0
    bool is_continued;       // set by the host: the shadow began with state
    // Set by a backfill, by node: any other source takes the primary's watermarks, even in a job
    // without outputs.
    const bool *keeps_own_time;
    // The first commit whose actions the shadow has yet to repeat: now, and as of its last step.
    int64_t next_actions, committed_next_actions;
    bool topics_lag; // the output topics do not match the primary's database (matching.h)
    struct arena arena;
};

// Names a record across versions: by its position, or by time and key if it is a derived record.
static inline struct bytes primary_name(const struct parked_row *r, struct buf *out)
{
    buf_clear(out);
    if (r->offset >= 0) {
        buf_printf(out, "%.*s:%d@%lld", BYTES_FMT(r->topic), r->partition, (long long)r->offset);
    } else {
        buf_printf(out, "@%lld ", (long long)r->time);
        buf_append_bytes(out, r->key);
    }
    return buf_bytes(out);
}

// Formats a result of primary_name() for a message.
static inline void primary_name_format(struct bytes name, char *out, size_t size)
{
    const uint8_t *space = memchr(name.p, ' ', name.n < size ? name.n : size - 1);
    size_t n = space != NULL ? (size_t)(space + 1 - name.p) : 0;

    memcpy(out, name.p, n);
    key_text_format(bytes_of(name.p + n, name.n - n), out + n, size - n);
}

// Names an operator by its id and fingerprint, so that it has the same inputs in both versions.
static inline struct bytes primary_operator_name(const struct plan_node *n, struct buf *out)
{
    buf_clear(out);
    buf_printf(out, "%016llx %s", (unsigned long long)n->fingerprint, n->id);
    return buf_bytes(out);
}

// Formats a parked record's name as it appears in the column `subject` of _leat_journal.
static inline struct bytes primary_subject(const struct parked_row *r, struct buf *out)
{
    buf_clear(out);
    buf_printf(out, "%.*s %d@%lld %lld ", BYTES_FMT(r->entry), r->partition, (long long)r->offset,
               (long long)r->timestamp);
    for (size_t i = 0; i < r->key.n; i++)
        buf_printf(out, "%02X", r->key.p[i]);
    return buf_bytes(out);
}

// Reads all but the key of a primary_subject(). It begins at the end: an entry may have spaces.
static inline bool primary_subject_parse(struct bytes subject, struct parked_row *out)
{
    const uint8_t *space = subject.p + subject.n;
    char *end = NULL;

    for (int i = 0; i < 3 && space != NULL; i++)
        space = memrchr(subject.p, ' ', (size_t)(space - subject.p));
    if (space == NULL)
        return false;
    out->entry = bytes_of(subject.p, (size_t)(space - subject.p));
    out->partition = (int32_t)strtol((const char *)space, &end, 10);
    out->offset = *end == '@' ? strtoll(end + 1, &end, 10) : 0;
    out->timestamp = strtoll(end, NULL, 10);
    return true;
}

#endif
