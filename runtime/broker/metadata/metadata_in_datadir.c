// SPDX-License-Identifier: Apache-2.0
//
// Opens the meta.db of a data directory, and detects that it was lost or left readable to others.
#include <errno.h>
#include <sys/stat.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/broker/metadata/access_table.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/broker/metadata/rows_checksum.h"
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
        warn_server(CODE("operation-failed"), "metadata", "%s", e.text);
}

// Warns of suspect rows, unless they are about to become a cluster's, which nothing could undo.
static int report_suspect(const struct datadir *dir, struct err *e)
{
    if (dir->format == DATADIR_NODE)
        return err_set(e, LEAT_ECORRUPT,
                       PATH_META ": its rows do not match their checksum (`leat verify "
                                 "--accept-metadata` accepts them as they are)",
                       dir->path);
    warn_server(CODE("partition-damaged"), "metadata", "%s/" METADATA_SUSPECT, dir->path);
    return 0;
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
        if (rc == 0 && m->is_suspect)
            rc = report_suspect(dir, e);
        if (rc == 0)
            protect_credentials(m);
        else
            metadata_close(m);
    }
    heap_free(path);
    return rc;
}

static int accept_rows(struct db *db, struct err *e)
{
    int rc = rows_checksum_is_of_node(db, e);

    if (rc == 1)
        return err_set(e, LEAT_EINVAL,
                       "it belongs to a node of a cluster. If it is damaged, empty the node's data "
                       "directory, and the other nodes fill it again");
    if (rc == 0)
        rc = rows_checksum_verify(db, e);
    if (rc != LEAT_ECORRUPT)
        return rc;
    rc = rows_checksum_accept(db, e);
    return rc == 0 ? 1 : rc;
}

int metadata_accept_in(const char *data_dir, struct err *e)
{
    int rc = datadir_check(fs_posix(), data_dir, e);
    struct db *db = NULL;
    struct datadir dir;

    if (rc < 0)
        return rc;
    char *path = heap_printf(PATH_META, data_dir);
    rc = datadir_open(&dir, fs_posix(), data_dir, (enum datadir_format)rc, e);
    if (rc == 0 && is_missing_or_empty(path))
        rc = err_set(e, LEAT_ENOTFOUND, "%s is missing or empty", path);
    if (rc == 0)
        rc = db_open(&db, path, &(struct db_options){.mode = DB_WRITER}, e);
    if (rc == 0 && (rc = accept_rows(db, e)) < 0)
        err_wrap(e, rc, "%s", path);
    db_close(db);
    datadir_close(&dir);
    heap_free(path);
    return rc;
}
