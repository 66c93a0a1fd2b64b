// SPDX-License-Identifier: Apache-2.0
//
// File system sandboxing with Linux's Landlock: the process irrevocably limits itself to a list of
// paths. It can execute no file afterwards. Sockets are not restricted.
#ifndef LEAT_IO_LANDLOCK_H
#define LEAT_IO_LANDLOCK_H

#include <stddef.h>

#include "runtime/base/err.h"

// A file, or a directory with everything below it.
struct landlock_path {
    const char *path;
    bool writable;
    bool has_links; // whether symbolic links may be created there
};

// Confines the calling thread and the threads that it starts later, so call it while there are no
// others, and only once. Paths that do not exist are left out. Returns LEAT_EUNSUPPORTED, and
// restricts nothing, if the kernel does not offer Landlock.
int landlock_confine(const struct landlock_path *paths, size_t n, struct err *e) LEAT_CHECKED;
// Returns whether the process may read, or write, the path. It is true unless the process is
// confined. The kernel decides about the access itself; this allows a clear error beforehand.
bool landlock_allows(const char *path, bool write);

#endif
