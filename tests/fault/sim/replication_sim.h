// SPDX-License-Identifier: Apache-2.0
//
// Deterministic simulation of replication: what its files share. The replica, the applier and the
// shipper are the real ones. SQLite, the job, the log and the disks are simulated.
//
// replication_sim.c has the commands, the faults and the invariants. CI runs 1,000 histories, and
// `make soak` new ones. A missing rule is caught even where the checksums would repair the damage,
// because a rebuild without a known cause is a failure.
#ifndef LEAT_TESTS_REPLICATION_SIM_H
#define LEAT_TESTS_REPLICATION_SIM_H

#include "runtime/base/arena.h"
#include "runtime/base/random.h"
#include "runtime/replication/replica_simulation.h"
#include "tests/support/fs_fake.h"
#include "tests/support/state_log_memory.h"

#define SIM_DIRECTORY "job"

enum { SIM_NODES = 3, SIM_FILES = 4, SIM_PAGES = 12 };

struct sim_page {
    bool through_wal; // false for a page of a file that appeared whole
    uint8_t bytes[CHANGE_PAGE_BYTES];
};

// A committed state of one database. It never changes.
struct sim_file {
    char name[CHANGE_NAME_SIZE];
    int64_t id;
    uint32_t n_pages;
    const struct sim_page *pages[SIM_PAGES];
    int first_write; // the depth of the first commit of this term that wrote to it, or 0
};

// Returns the size of a file's pages on disk. Versions alternate between the two sizes.
static inline size_t sim_page_bytes(const struct sim_file *file)
{
    return (size_t)stored_page_bytes(file->name[0] % 2 == 1);
}

// A committed state of a directory. It never changes.
struct sim_state {
    const struct sim_state *parent;          // the state before the commit
    int depth;                               // the number of its ancestors
    const struct sim_file *files[SIM_FILES]; // NULL where there is no file
    char versions[32];
    int64_t ticket;
};

// A model of SQLite in WAL mode, on a simulated disk, with the capture of its commits.
struct sim_database {
    struct change_source source;
    const struct sim_state *current, *cut, *confirmed;
    const struct sim_file *on_disk[SIM_FILES]; // the contents of each file without its WAL
    int64_t checkpointed[SIM_FILES], last_trailer;
    struct change_file cut_files[SIM_FILES];
    int cut_slots[SIM_FILES];
    uint32_t changed[SIM_FILES][SIM_PAGES];
    bool has_read_damage; // whether a page has failed its checksum, so that no cut succeeds
};

struct sim_node {
    struct sim *sim;
    char peer[8];
    struct fs_fake *disk;
    struct state_log *log; // NULL while the process is down
    struct replica *replica;
    struct replica_simulation simulation;
    struct sim_database database;
    bool held;                // whether the host uses the directory
    bool cut_is_armed;        // whether the process ends when the disk's fault fires
    int64_t earlier_io_calls; // the I/O calls of its earlier processes
    // The state that the directory has while it is the only copy, or NULL.
    const struct sim_state *seed;
    bool is_seed; // whether it began as a seed, and its first snapshot is not complete
    // Whether something has happened that only the checksums can detect, so that a rebuild is due.
    bool may_rebuild, lacks_incomplete_file;
    bool was_damaged;   // whether the disk has ever damaged a file
    struct bytes stale; // earlier contents of a database, which a fault may put back
    char stale_name[CHANGE_NAME_SIZE];
};

// A trailer that the log has accepted.
struct sim_trailer {
    const struct sim_trailer *previous;
    int64_t offset;
    const struct sim_state *state;
};

struct sim_totals {
    int64_t takeovers, shipments, crashes, rebuilds, seeds, foreign_stops, truncations, damages;
};

struct sim {
    struct random random;
    struct arena arena;
    struct clock_fake clock;
    struct memory_log *log;
    struct sim_node nodes[SIM_NODES];
    struct sim_node *stepping;          // the node whose replica runs
    struct sim_node *first_writer;      // the node that wrote the log's first trailer
    const struct sim_trailer *trailers; // the newest
    const struct sim_state *in_log;     // the state of the last trailer
    const struct sim_state *effect;     // the newest state that has had an external effect
    bool has_snapshot;
    bool damages_files; // whether the history has faults that damage files
    int64_t next_id;
    int next_version;
    int cut_node; // the node whose power fails at the I/O call `cut_call`, or -1
    int64_t cut_call;
    struct sim_totals *totals;
    char failure[ERR_TEXT_MAX + 100];
};

int sim_below(struct sim *s, int n);

// Reads a directory as SQLite would, WALs included.
struct sim_state *sim_database_read(struct sim_node *n);
// Starts to capture a directory that has this state.
void sim_database_open(struct sim_node *n, const struct sim_state *state);
void sim_database_close(struct sim_node *n);
// These change the open directory at random, and return false if the disk has failed.
bool sim_database_commit(struct sim_node *n);
bool sim_database_add_file(struct sim_node *n);
bool sim_database_switch_version(struct sim_node *n);
bool sim_database_delete_file(struct sim_node *n);
bool sim_database_checkpoint(struct sim_node *n);
// Returns the offset of the newest trailer up to which the files lack nothing without their WALs.
int64_t sim_database_checkpointed(void *node);
// Does what an SQLite tool does to a closed directory: it checkpoints, and may change a page.
// Returns whether any file was changed.
bool sim_database_open_with_tool(struct sim_node *n, bool writes);

// Flips a bit of one file, shortens or removes it, or puts back earlier contents. Returns whether
// it did. A running owner may notice, as if it had read the page.
bool sim_damage_file(struct sim_node *n);
// Tests whether the page guard would accept every page of a directory with this state.
bool sim_damage_passes_guard(const struct sim_state *found,
                             const struct directory_checksums *checksums);
// Returns the name of a standby's file that differs from the state, or NULL.
const char *sim_damage_find_in_standby(struct sim_node *n, const struct sim_state *state);

#endif
