// SPDX-License-Identifier: Apache-2.0
//
// Raft's stable storage in SQLite: the file raft.db of a node's data directory.
//
//   state(name, value)                   format, node, disk_id, term, vote
//   entries(log_index, term, type, data) the log since shortly before the snapshot
//   snapshot(log_index, term, members, members_index, data)      at most one row
//   checksums(log_index, term, crc)      one row per entry, and one at the snapshot's negated index
//   history(log_index, term, crc, sum)   the last 100,000 compacted entries, and before those the
//                                        first of each term; `sum` adds up the other columns
//
// Releases up to 0.2.0 do not know `checksums`, so a row there counts only for the term that it
// names, which with the index identifies an entry. `history` has only committed entries, so it
// stays true under those releases, and merely gets a gap.
//
// The file and its WAL keep spare room, so that elections and changes of the in-sync set still
// succeed on a full disk. One thread at a time may use it.
//
// The spare room is 512 KiB in each, and does not help on a copy-on-write file system.
//
// Every read checks the CRC-32C of its entry or snapshot. After a mismatch the node refuses to
// start, and advises emptying its directory. The term and the vote have no checksum.
#ifndef LEAT_CLUSTER_RAFT_DB_H
#define LEAT_CLUSTER_RAFT_DB_H

#include "runtime/base/uuid.h"
#include "runtime/cluster/raft_driver.h"

#define RAFT_DB_NAME "raft.db"

struct raft_db;

extern const struct raft_storage_ops raft_db_ops; // the storage is a struct raft_db

struct raft_db_config {
    const char *data_dir;
    int32_t node; // the directory's number and id, which a new file records
    struct uuid disk;
    bool create; // false: a missing file is LEAT_ENOTFOUND
};

// Opens the file. Fails with LEAT_EUNSUPPORTED for a newer format, and with LEAT_EFENCED if it
// belongs to another node or directory.
int raft_db_open(struct raft_db **out, const struct raft_db_config *config,
                 struct err *e) LEAT_CHECKED;
void raft_db_close(struct raft_db *db); // `db` may be NULL

#endif
