// SPDX-License-Identifier: Apache-2.0
//
// Decides, without I/O, whether reading can resume at the stored LSN. PostgreSQL does not report
// gaps: if the slot is past that LSN, it silently starts later. And after a restore or a failover,
// it reuses LSNs for other transactions.
#ifndef LEAT_CONNECT_POSTGRES_REPLICATION_SLOT_CONTINUITY_H
#define LEAT_CONNECT_POSTGRES_REPLICATION_SLOT_CONTINUITY_H

#include <stdint.h>

// The two printf arguments for "%X/%X", PostgreSQL's notation for an LSN.
#define LSN_FMT(lsn) (unsigned)((lsn) >> 32), (unsigned)(lsn)

struct pg_position {
    const char *database; // the system identifier and the database's oid; "" if not stored yet
    const char *slot;     // the replication slot's name; "" when polling
    uint32_t timeline;
    uint64_t lsn; // locally, the LSN read so far (or 0); for the server, the end of its WAL
};

struct pg_slot {
    bool exists;
    bool foreign; // the slot belongs to another database or output plugin
    bool active;
    bool invalid; // the server has removed WAL that the slot needs
    uint64_t confirmed;
};

struct pg_facts {
    struct pg_position spool, server;
    uint64_t newest; // the highest LSN that has been read, by streaming or by a snapshot
    uint64_t fork;   // the LSN at which the server left our timeline; 0: unknown
    bool went_back;  // an earlier session found the server restored from a backup
    bool restored;   // our files come from a backup, so they may lack deleted outbox rows
    bool other_publication;
    const char *stuck; // the error at which the stream always fails; NULL: there is none
    struct pg_slot slot;
};

enum pg_verdict {
    PG_CONTINUE,
    PG_BEGIN, // nothing has been read yet
    // With these two results, the job waits until the slot can be used.
    PG_SLOT_FOREIGN,
    PG_SLOT_IN_USE,
    // With the next three results, changes may be lost, and a saved primary key may now belong to a
    // different row.
    PG_OTHER_DATABASE,
    PG_OTHER_TIMELINE,
    PG_WENT_BACK,
    // With the remaining results, changes may be lost, but saved primary keys are still valid.
    PG_OTHER_METHOD,
    PG_RESTORED,
    PG_SLOT_UNCLAIMED,
    PG_SLOT_GONE,
    PG_SLOT_INVALID,
    PG_SLOT_AHEAD,
    PG_OTHER_PUBLICATION,
    PG_SLOT_STUCK,
};

// The last thing that is known to be in the server's WAL. The stream has had no transaction between
// this and the stored LSN.
struct pg_landmark {
    enum { LANDMARK_POSITION, LANDMARK_SLOT, LANDMARK_COMMIT } kind; // SLOT: it was created there
    uint64_t lsn;
    uint32_t xid; // xid and time_ms are those of the commit
    int64_t time_ms;
    bool with_messages; // the stream has included logical decoding messages
};

enum pg_verdict continuity_check(const struct pg_facts *f);
// Tests whether a stream that has sent nothing from `from` up to `to` lacks the landmark.
bool continuity_lacks(const struct pg_landmark *known, uint64_t from, uint64_t to);
// Tests whether the stream's next commit contradicts what has been read up to the LSN `read`.
bool continuity_contradicts(const struct pg_landmark *known, uint64_t read,
                            const struct pg_landmark *commit);
// Parses an LSN such as "16/B374D848". Returns 0 for anything else.
uint64_t continuity_lsn(const char *text);
// Returns the LSN at which `timeline` ended according to a history file; 0 if it is not listed.
uint64_t continuity_fork(const char *history, uint32_t timeline);

#endif
