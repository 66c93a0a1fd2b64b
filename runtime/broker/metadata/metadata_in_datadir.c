// SPDX-License-Identifier: Apache-2.0
//
// Opens the meta.db of a data directory, and detects that it was lost or left readable to others.
#include <errno.h>
#include <sys/stat.h>

#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/access_table.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"

static bool is_missing_or_empty(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 ? file.st_size == 0 : errno == ENOENT;
}

// Restores the mode of a file with credentials, which a copy of the directory may have lost.
static void protect_credentials(struct metadata *m)
{
    size_t n_logins = authorizer_count(m->authorizer, ACCESS_CREDENTIAL) +
                      authorizer_count(m->authorizer, ACCESS_TOKEN);
    struct err e = {0};

    if (n_logins > 0 && access_table_protect(m->path, &e) != 0)
        trace(TRACE_WARN, "metadata", "%s", e.text);
}

int metadata_open_in(struct metadata *m, const struct datadir *dir,
                     const struct topic_config *defaults, struct err *e)
{
    char *path = heap_printf(PATH_META, dir->path);
    // This comes before SQLite sees the file: it would discard the log of an empty database.
    int rc = is_missing_or_empty(path) ? datadir_expect_no_topics(dir, e) : 0;

    if (rc == 0) {
        rc = metadata_open(m, path, defaults, e);
        // A database without any command may have had all of them in a log that is lost.
        if (rc == 0 && m->applied == 0 && m->by_id.n == 0 && list_empty(&m->graves))
            rc = datadir_expect_no_topics(dir, e);
        if (rc == 0)
            protect_credentials(m);
        else
            metadata_close(m);
    }
    heap_free(path);
    return rc;
}
