// SPDX-License-Identifier: Apache-2.0
#include "runtime/datadir/datadir.h"

#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/uuid.h"
#include "runtime/datadir/layout.h"

#define VERSION_PREFIX "leat data "

enum { VERSION_BYTES_MAX = 64 };

// An older number is overwritten in place: one byte changes, so no crash can tear the file.
static int version_write(struct datadir *d, const char *path, struct err *e)
{
    char text[] = VERSION_PREFIX "?\n";
    struct fs_file *f;
    int rc = d->fs->open(d->fs, path, FS_WRITE, &f, e);

    if (rc < 0)
        return rc;
    text[sizeof VERSION_PREFIX - 1] = (char)('0' + d->format);
    rc = d->fs->write(d->fs, f, text, sizeof text - 1, 0, e);
    if (rc == 0)
        rc = d->fs->sync(d->fs, f, e);
    d->fs->close(d->fs, f);
    return rc == 0 ? d->fs->sync_dir(d->fs, d->path, e) : rc;
}

// Returns the number of the format.
static int version_parse(const struct datadir *d, struct bytes text, struct err *e)
{
    int64_t v;

    if (bytes_eq_str(text, DATADIR_HELD))
        return DATADIR_EMBEDDED;
    if (text.n > 0 && text.p[text.n - 1] == '\n')
        text.n--;
    if (bytes_eq_str(text, DATADIR_RESTORING) || bytes_eq_str(text, DATADIR_RESTORING_HELD))
        return err_set(e, LEAT_ETORN,
                       "the restore into %s has not finished: run `leat restore` again", d->path);
    if (!bytes_starts(text, BYTES_LIT(VERSION_PREFIX)) ||
        number_parse_int(
            bytes_of(text.p + sizeof VERSION_PREFIX - 1, text.n - (sizeof VERSION_PREFIX - 1)),
            &v) != 0)
        return err_set(e, LEAT_ECORRUPT,
                       "%s/VERSION is not that of a leat data directory. If the path is right, the "
                       "file is damaged: restore it from a backup, or in a cluster empty the "
                       "directory, which the other nodes fill again",
                       d->path);
    if (v > VERSION_OF(DATA_DIRECTORY))
        return err_set(e, LEAT_EUNSUPPORTED,
                       "%s was written by a newer leat (format %d, this version supports %d): use "
                       "the newer leat",
                       d->path, (int)v, VERSION_OF(DATA_DIRECTORY));
    return v < 1 ? 1 : (int)v;
}

static int version_accept(struct datadir *d, const char *path, int found, struct err *e)
{
    if (found == (int)d->format)
        return 0;
    if (found == DATADIR_EXTERNAL)
        return err_set(e, LEAT_EINVAL,
                       "the jobs in %s run on an external Kafka cluster, and their offsets are not "
                       "valid for the embedded broker: name the cluster with --kafka or in "
                       "leat.lua, or give another directory with --data",
                       d->path);
    if (d->format == DATADIR_EXTERNAL)
        return err_set(
            e, LEAT_EINVAL,
            "%s belongs to the embedded broker, and the offsets of its jobs are not valid on an "
            "external Kafka cluster: give a new directory with --data, where the jobs start over",
            d->path);
    if (found == DATADIR_NODE)
        return err_set(e, LEAT_EINVAL,
                       "%s belongs to a node of a cluster: start it with its peers (nodes.peers or "
                       "--peer). If most nodes are lost for good, see `leat nodes recover`",
                       d->path);
    return version_write(d, path, e);
}

// Reads the start of the VERSION file, and returns its length.
static int version_read(struct fs *fs, const char *path, char text[VERSION_BYTES_MAX],
                        struct err *e)
{
    struct fs_file *f;
    int rc = fs->open(fs, path, FS_READ, &f, e);

    if (rc != 0)
        return rc;
    rc = (int)fs->read(fs, f, text, VERSION_BYTES_MAX, 0, e);
    fs->close(fs, f);
    return rc;
}

static int version_check(struct datadir *d, struct err *e)
{
    char *path = heap_printf("%s/VERSION", d->path), text[VERSION_BYTES_MAX];
    int rc = version_read(d->fs, path, text, e);

    // An empty file is a first start that was cut off before anything else was written.
    if (rc == LEAT_ENOTFOUND || rc == 0)
        rc = version_write(d, path, e);
    else if (rc > 0)
        rc = version_parse(d, bytes_of(text, (size_t)rc), e);
    if (rc > 0)
        rc = version_accept(d, path, rc, e);
    heap_free(path);
    return rc;
}

static int make_dir(struct datadir *d, const char *name, struct err *e)
{
    char *path = heap_printf("%s/%s", d->path, name);
    int rc = d->fs->mkdir(d->fs, path, e);

    heap_free(path);
    return rc;
}

int datadir_open(struct datadir *d, struct fs *fs, const char *path, enum datadir_format format,
                 struct err *e)
{
    char *lock;
    int rc;

    *d =
        (struct datadir){.fs = fs, .path = heap_strdup(path), .format = format, .lock = {.fd = -1}};
    rc = fs->mkdir(fs, path, e);
    if (rc < 0)
        return err_wrap(e, rc, "cannot create the data directory");
    lock = heap_printf(PATH_LOCK, path);
    rc = db_lock_acquire(&d->lock, lock, e);
    heap_free(lock);
    if (rc == LEAT_ELOCKED)
        return err_set(
            e, rc, "the data directory %s is in use by another leat: stop that one first", path);
    if (rc == 0)
        rc = version_check(d, e);
    if (rc == 0 && format != DATADIR_EXTERNAL)
        rc = make_dir(d, "topics", e);
    return rc == 0 ? fs->sync_dir(fs, path, e) : rc;
}

static int is_topic(void *arg, const char *name)
{
    struct uuid id;

    (void)arg;
    return uuid_parse(bytes_str(name), &id) == 0;
}

int datadir_expect_no_topics(const struct datadir *d, struct err *e)
{
    char *topics = heap_printf(PATH_TOPICS, d->path);
    int rc = d->fs->list(d->fs, topics, is_topic, NULL, e);

    heap_free(topics);
    if (rc <= 0)
        return rc;
    if (d->format == DATADIR_NODE) // a backup's meta.db would not fit
        return err_set(e, LEAT_ECORRUPT, "%s/meta.db is missing or empty, but topics/ has data",
                       d->path);
    return err_set(e, LEAT_ECORRUPT,
                   "%s/meta.db is missing or empty, but topics/ has data that cannot be served "
                   "without it. Restore meta.db from a backup, with meta.db-wal if the backup has "
                   "one. To start without these topics, move topics/ away",
                   d->path);
}

void datadir_close(struct datadir *d)
{
    db_lock_release(&d->lock);
    heap_free(d->path);
    d->path = NULL;
}

int datadir_stored_format(struct fs *fs, const char *path, struct err *e)
{
    struct datadir d = {.path = heap_strdup(path)};
    char *file = heap_printf("%s/VERSION", path), text[VERSION_BYTES_MAX];
    int rc = version_read(fs, file, text, e);

    if (rc >= 0)
        rc = version_parse(&d, bytes_of(text, (size_t)rc), e);
    else if (rc == LEAT_ENOTFOUND)
        err_set(e, rc, "%s is not a leat data directory: there is no %s/VERSION", path, path);
    heap_free(file);
    heap_free(d.path);
    return rc;
}

bool datadir_is_held(struct fs *fs, const char *path)
{
    char *file = heap_printf(PATH_VERSION, path), text[VERSION_BYTES_MAX];
    int n = version_read(fs, file, text, NULL);

    heap_free(file);
    return n > 0 && (bytes_eq_str(bytes_of(text, (size_t)n), DATADIR_HELD) ||
                     bytes_eq_str(bytes_of(text, (size_t)n), DATADIR_RESTORING_HELD));
}

int datadir_check(struct fs *fs, const char *path, struct err *e)
{
    int rc = datadir_stored_format(fs, path, e);

    return rc == 1 ? DATADIR_EMBEDDED : rc;
}
