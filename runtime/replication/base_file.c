// SPDX-License-Identifier: Apache-2.0
//
// Parsing `base`, and replacing it by write, sync and rename.
#include "runtime/replication/base_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/formats.h"
#include "runtime/base/heap.h"

#define BASE_FORMAT VERSION_OF(REPLICA_BASE)
enum { BASE_BYTES_MAX = 1024 };

static const char *const state_names[] = {
    [BASE_SEED] = "seed", [BASE_OWNER] = "owner", [BASE_STANDBY] = "standby"};

// Consumes the line "KEY VALUE" and returns its value, or NULL if the text continues otherwise.
static const char *take_line(char **text, const char *key)
{
    char *line = *text, *end = strchr(line, '\n');
    size_t n = strlen(key);

    if (end == NULL || strncmp(line, key, n) != 0 || line[n] != ' ')
        return NULL;
    *end = 0;
    *text = end + 1;
    return line + n + 1;
}

static bool take_number(char **text, const char *key, int64_t *out)
{
    const char *value = take_line(text, key);
    char *end;

    if (value == NULL)
        return false;
    errno = 0;
    *out = strtoll(value, &end, 10);
    return errno == 0 && end != value && *end == 0;
}

static bool take_uuid(char **text, const char *key, struct uuid *out)
{
    const char *value = take_line(text, key);

    return value != NULL && uuid_parse(bytes_str(value), out) == 0;
}

static bool take_fields(char *text, struct base_file *out)
{
    const char *state = take_line(&text, "state");
    int64_t stamp;

    for (enum base_state s = BASE_SEED; state != NULL && s <= BASE_STANDBY; s++)
        if (strcmp(state, state_names[s]) == 0)
            out->state = s;
    if (out->state == BASE_ABSENT || !take_uuid(&text, "log", &out->log_id) ||
        !take_uuid(&text, "origin", &out->origin) || !take_number(&text, "offset", &out->offset) ||
        !take_number(&text, "stamp", &stamp))
        return false;
    const char *peer = take_line(&text, "peer");
    if (peer == NULL || strlen(peer) >= sizeof out->peer || out->offset < -1 || *text != 0)
        return false;
    out->stamp = (uint64_t)stamp;
    snprintf(out->peer, sizeof out->peer, "%s", peer);
    return true;
}

static int parse(char *text, const char *path, struct base_file *out, struct err *e)
{
    int64_t format = 0;
    bool has_format = take_number(&text, "format", &format);

    if (has_format && format > BASE_FORMAT)
        return err_set(
            e, LEAT_EUNSUPPORTED,
            "%s has format %lld, and this release reads format %d; use the release that "
            "wrote it, or a newer one. If none has run here, the file is damaged: remove "
            "its directory to copy the state from the state log",
            path, (long long)format, BASE_FORMAT);
    if (!has_format || format != BASE_FORMAT || !take_fields(text, out))
        return err_set(e, LEAT_ECORRUPT, "%s" BASE_DAMAGED_ADVICE, path);
    return 0;
}

int base_file_read(struct fs *fs, const char *directory, struct base_file *out, struct err *e)
{
    char *path = heap_printf("%s/base", directory), text[BASE_BYTES_MAX];
    struct fs_file *file;
    int rc = fs->open(fs, path, FS_READ, &file, e);

    *out = (struct base_file){.offset = -1};
    if (rc == 0) {
        int64_t n = fs->read(fs, file, text, sizeof text - 1, 0, e);

        fs->close(fs, file);
        text[n > 0 ? n : 0] = 0;
        rc = n < 0 ? (int)n : parse(text, path, out, e);
    } else if (rc == LEAT_ENOTFOUND) {
        rc = 0;
    }
    heap_free(path);
    return rc;
}

int base_file_store(struct fs *fs, const char *path, struct bytes contents, struct err *e)
{
    struct fs_file *file;
    int rc = fs->open(fs, path, FS_WRITE, &file, e);

    if (rc != 0)
        return rc;
    rc = fs->write(fs, file, contents.p, contents.n, 0, e);
    if (rc == 0)
        rc = fs->truncate(fs, file, (int64_t)contents.n, e);
    if (rc == 0)
        rc = fs->sync(fs, file, e);
    fs->close(fs, file);
    return rc;
}

// Creates the missing directories of the path, from the outermost one, and syncs their parents.
static int create_directories(struct fs *fs, const char *directory, struct err *e)
{
    char *parent = heap_strdup(directory[0] == '/' ? "/" : ".");
    int rc = 0;

    for (size_t n = 1; rc == 0 && directory[n - 1] != 0; n++) {
        if (directory[n] != '/' && directory[n] != 0)
            continue;
        char *path = heap_strndup(directory, n);
        struct fs_stat stat;

        if (fs->look(fs, path, &stat, NULL) == LEAT_ENOTFOUND) {
            rc = fs->mkdir(fs, path, e);
            if (rc == 0)
                rc = fs->sync_dir(fs, parent, e);
        }
        heap_free(parent);
        parent = path;
    }
    heap_free(parent);
    return rc;
}

int base_file_write(struct fs *fs, const char *directory, const struct base_file *base,
                    struct err *e)
{
    char *path = heap_printf("%s/base", directory), *temporary = heap_printf("%s.tmp", path);
    char log_id[UUID_TEXT_SIZE], origin[UUID_TEXT_SIZE], text[BASE_BYTES_MAX];
    struct fs_stat stat;

    ASSERT(base->state != BASE_ABSENT);
    uuid_text(base->log_id, log_id);
    uuid_text(base->origin, origin);
    snprintf(text, sizeof text,
             "format %d\nstate %s\nlog %s\norigin %s\noffset %lld\nstamp %lld\npeer %.*s\n",
             BASE_FORMAT, state_names[base->state], log_id, origin, (long long)base->offset,
             (long long)base->stamp, (int)strcspn(base->peer, "\n"), base->peer);
    int rc = fs->look(fs, path, &stat, NULL) == 0 ? 0 : create_directories(fs, directory, e);
    if (rc == 0)
        rc = base_file_store(fs, temporary, bytes_str(text), e);
    if (rc == 0)
        rc = fs->rename(fs, temporary, path, e);
    if (rc == 0)
        rc = fs->sync_dir(fs, directory, e);
    heap_free(temporary);
    heap_free(path);
    return rc;
}
