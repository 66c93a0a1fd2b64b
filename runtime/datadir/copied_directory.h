// SPDX-License-Identifier: Apache-2.0
//
// Notices a data directory that was copied without `leat restore`. If the original ran on, the
// copy's topics assign its offsets again, and so repeat the ids of its deliveries.
//
// The file `inode` has its own inode number and birth time, which no copy keeps. Each start and
// stop creates it anew, so that copying over an existing directory shows too. The file is advisory
// and not synced, and only a server with an embedded broker and with sinks has it.
#ifndef LEAT_DATADIR_COPIED_DIRECTORY_H
#define LEAT_DATADIR_COPIED_DIRECTORY_H

// At a start: warns if the directory is a copy, and marks it.
void copied_directory_check(const char *data_dir);
// Makes the directory the original.
void copied_directory_mark(const char *data_dir);

#endif
