// SPDX-License-Identifier: Apache-2.0
//
// A backup repository: a directory of backups, deduplicated by content-addressed chunks (pieces):
//
//   pieces/DIGEST      up to 4 MiB of some file, named by its digest
//   backups/N.json     the manifest of backup N
//   backups/N.DIGEST   its seal (commit marker): an empty file named by the manifest's digest
//
// Each file is written once, sequentially, under its final name. Nothing is renamed or linked.
// Creating the empty marker file (the seal) is atomic, and commits a backup. Each step is durable
// before the next begins:
//
//   step                           a crash leaves                which later
//   adding    1. pieces            pieces, the last one partial  are compared before they are used
//             2. the manifest      a manifest without a seal     is ignored and rewritten
//             3. the seal          a complete backup
//   removing  1. the seals         manifests without seals       the next removal deletes
//             2. everything that no sealed manifest refers to
//
// A lock on the repository keeps two commands on one machine from changing it concurrently.
//
// A backup of another data directory is refused, so that a server on an empty disk cannot rotate
// out the good backups.
#ifndef LEAT_BACKUP_REPOSITORY_H
#define LEAT_BACKUP_REPOSITORY_H

#include "runtime/backup/chunk_digest.h"
#include "runtime/backup/manifest.h"
#include "runtime/base/progress_reporter.h"
#include "runtime/base/hashmap.h"

enum repository_mode { REPOSITORY_READ, REPOSITORY_REMOVE, REPOSITORY_ADD };

struct repository_seal {
    int64_t number;
    const char *digest;
    bool to_remove; // set by the caller to select backups for repository_remove
};

struct repository {
    const char *dir;
    struct digester digester;
    int lock;
    struct arena arena;
    struct repository_seal *seals; // the complete backups, oldest first
    size_t n_seals, seals_cap;
    struct hashmap verified; // the digests of the stored chunks known to be intact
    struct buf path, piece;
    int64_t added_bytes, freed_bytes;
    progress_fn *show_progress; // draws a progress line; may be set after opening
    struct progress progress;
    int64_t done_bytes;
};

// Only REPOSITORY_ADD creates the directory, or accepts one without backups; the other modes return
// LEAT_ENOTFOUND. Call repository_close even after a failure.
int repository_open(struct repository *s, const char *dir, enum repository_mode use,
                    struct err *e) LEAT_CHECKED;
void repository_close(struct repository *s);
// Start and advance the progress bar. Reading or adding a chunk advances the bar automatically.
void repository_begin(struct repository *s, const char *what, int64_t bytes);
void repository_advance(struct repository *s, int64_t bytes);
// Finds a backup by its number as the user typed it, or the newest if `number` is NULL.
int repository_find(struct repository *s, const char *number, struct repository_seal **out,
                    struct err *e) LEAT_CHECKED;
int repository_manifest(struct repository *s, const struct repository_seal *seal, struct arena *a,
                        struct manifest *out, struct err *e) LEAT_CHECKED;

// Reads the stored chunks of a backed-up file, and checks their digests.
int repository_check(struct repository *s, const struct manifest_file *f,
                     struct err *e) LEAT_CHECKED;
// Like repository_check, and also writes the file to `path` with its mode and mtime.
int repository_extract(struct repository *s, const struct manifest_file *f, const char *path,
                       struct err *e) LEAT_CHECKED;
// Extracts `file` to `path` from the newest backup that contains the file and whose number is at
// most *number. Sets *number to that backup. Returns LEAT_ERANGE if no backup qualifies.
int repository_extract_newest(struct repository *s, const char *file, int64_t *number,
                              const char *path, struct err *e) LEAT_CHECKED;

// Marks the stored chunks of a backed-up file as intact if their sizes are right, without reading
// them. Returns whether every chunk has the right size.
bool repository_trust(struct repository *s, const struct manifest_file *f);
// Stores a chunk of a file unless an intact copy exists. *digest is valid until repository_close.
int repository_add_piece(struct repository *s, struct bytes piece, const char **digest,
                         struct err *e) LEAT_CHECKED;
// Assigns the manifest its number, and commits the backup.
int repository_add_backup(struct repository *s, struct manifest *m, struct err *e) LEAT_CHECKED;
// Removes the backups marked `to_remove`, and all chunks that no other backup needs. If a remaining
// manifest cannot be read, nothing is removed.
int repository_remove(struct repository *s, struct err *e) LEAT_CHECKED;

#endif
