// SPDX-License-Identifier: Apache-2.0
#include "runtime/backup/repository.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/io/file.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/io/fs.h"

// Returns the path REPOSITORY/subdir/name, which is valid until the next call.
static const char *path_of(struct repository *s, const char *subdir, const char *name)
{
    buf_clear(&s->path);
    buf_printf(&s->path, "%s/%s/%s", s->dir, subdir, name);
    return buf_cstr(&s->path);
}

static const char *backup_path(struct repository *s, int64_t number, const char *suffix)
{
    return path_of(s, "backups", arena_printf(&s->arena, "%lld.%s", (long long)number, suffix));
}

// Parses "N.SUFFIX" and returns the suffix, or "" for any other name.
static const char *split_name(const char *name, int64_t *number)
{
    size_t digits = strspn(name, "0123456789");

    return name[digits] == '.' && digits < 16 &&
                   number_parse_int(bytes_of(name, digits), number) == 0
               ? name + digits + 1
               : "";
}

static int prepare(struct repository *s, enum repository_mode use, struct err *e)
{
    int rc = use == REPOSITORY_ADD ? fs_posix()->mkdir(fs_posix(), s->dir, e) : 0;

    if (rc != 0)
        return rc;
    s->lock = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s->lock < 0)
        return err_errno(e, errno, "%s", s->dir);
    if (flock(s->lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return err_set(e, LEAT_ELOCKED, "another `leat backup` is running in %s", s->dir);
    if (use == REPOSITORY_ADD)
        rc = fs_posix()->mkdir(fs_posix(), path_of(s, "pieces", ""), e);
    if (use == REPOSITORY_ADD && rc == 0)
        rc = fs_posix()->mkdir(fs_posix(), path_of(s, "backups", ""), e);
    return rc;
}

int repository_open(struct repository *s, const char *dir, enum repository_mode use, struct err *e)
{
    const char **names;

    *s = (struct repository){.dir = dir, .lock = -1};
    arena_init(&s->arena);
    hashmap_init(&s->verified, random_entropy_u64());
    int rc = digester_load(&s->digester, e);
    if (rc == 0 && use != REPOSITORY_READ)
        rc = prepare(s, use, e);
    if (rc == 0)
        rc = io_file_list(path_of(s, "backups", ""), &s->arena, &names, e);
    for (; rc == 0 && *names != NULL; names++) {
        struct repository_seal seal = {0};

        seal.digest = split_name(*names, &seal.number);
        if (digest_is_valid(seal.digest))
            ARRAY_PUSH(s->seals, s->n_seals, s->seals_cap, seal);
    }
    if (rc == 0 && s->n_seals == 0 && use != REPOSITORY_ADD)
        return err_set(e, LEAT_ENOTFOUND, "%s %s", dir,
                       access(dir, F_OK) == 0
                           ? "has no finished backup of `leat backup`"
                           : "does not exist: specify a directory written by `leat backup`");
    return rc;
}

void repository_close(struct repository *s)
{
    if (s->lock >= 0)
        (void)close(s->lock);
    heap_free(s->seals);
    hashmap_deinit(&s->verified);
    buf_deinit(&s->path);
    buf_deinit(&s->piece);
    arena_deinit(&s->arena);
}

static struct repository_seal *seal_of(const struct repository *s, int64_t number)
{
    for (size_t i = 0; i < s->n_seals; i++)
        if (s->seals[i].number == number)
            return &s->seals[i];
    return NULL;
}

static int64_t newest(const struct repository *s)
{
    return s->n_seals > 0 ? s->seals[s->n_seals - 1].number : 0;
}

int repository_find(struct repository *s, const char *number, struct repository_seal **out,
                    struct err *e)
{
    int64_t n = newest(s);

    if (number != NULL && number_parse_int(bytes_str(number), &n) != 0)
        return err_set(e, LEAT_EUSAGE, "'%s' is not the number of a backup", number);
    *out = seal_of(s, n);
    if (*out == NULL)
        return err_set(e, LEAT_ENOTFOUND, "there is no backup %lld: see `leat backup list %s`",
                       (long long)n, s->dir);
    return 0;
}

static int load(struct repository *s, const char *path, const char *digest, struct err *e)
{
    int rc = io_file_load(path, SIZE_MAX, &s->piece, e);

    if (rc == 0 && strcmp(digest_of(&s->digester, buf_bytes(&s->piece)).text, digest) != 0)
        return err_set(e, LEAT_ECORRUPT, "%s does not match its checksum", path);
    return rc;
}

int repository_manifest(struct repository *s, const struct repository_seal *seal, struct arena *a,
                        struct manifest *out, struct err *e)
{
    int rc = load(s, backup_path(s, seal->number, "json"), seal->digest, e);

    return rc == 0 ? manifest_decode(buf_bytes(&s->piece), a, out, e) : rc;
}

// --- pieces ---

static bool is_verified(const struct repository *s, const char *digest)
{
    return hashmap_get(&s->verified, bytes_str(digest)) != NULL;
}

void repository_begin(struct repository *s, const char *what, int64_t bytes)
{
    s->done_bytes = 0;
    progress_start(&s->progress, s->show_progress, what, bytes);
}

void repository_advance(struct repository *s, int64_t bytes)
{
    s->done_bytes += bytes;
    progress_step(&s->progress, s->done_bytes, -1);
}

static int load_piece(struct repository *s, const struct manifest_file *f, size_t i, struct err *e)
{
    int rc = load(s, path_of(s, "pieces", f->pieces[i]), f->pieces[i], e);

    if (rc == 0 && s->piece.n != manifest_piece_bytes(f, i))
        rc = err_set(e, LEAT_ECORRUPT, "the size in the manifest does not match the pieces");
    if (rc != 0)
        return err_wrap(e, rc, "%s", f->path);
    hashmap_put(&s->verified, bytes_str(f->pieces[i]), s);
    repository_advance(s, (int64_t)s->piece.n);
    return 0;
}

int repository_check(struct repository *s, const struct manifest_file *f, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < manifest_pieces(f) && rc == 0; i++)
        if (!is_verified(s, f->pieces[i]))
            rc = load_piece(s, f, i, e);
    return rc;
}

int repository_extract(struct repository *s, const struct manifest_file *f, const char *path,
                       struct err *e)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
                                {f->modified_ms / 1000, f->modified_ms % 1000 * 1000000}};
    int fd = io_file_create(path, e), rc = 0;

    if (fd < 0)
        return fd;
    for (size_t i = 0; i < manifest_pieces(f) && rc == 0; i++) {
        rc = load_piece(s, f, i, e);
        if (rc == 0)
            rc = io_file_append(fd, path, buf_bytes(&s->piece), e);
    }
    (void)fchmod(fd, (mode_t)f->mode); // if this fails, only the owner can read the file
    (void)futimens(fd, times);         // a newer mtime only delays log retention
    return io_file_finish(fd, path, rc, e);
}

int repository_extract_newest(struct repository *s, const char *file, int64_t *number,
                              const char *path, struct err *e)
{
    for (size_t i = s->n_seals; i-- > 0;) {
        struct manifest m;

        if (s->seals[i].number > *number)
            continue;
        int rc = repository_manifest(s, &s->seals[i], &s->arena, &m, e);
        if (rc != 0)
            return rc;
        *number = s->seals[i].number;
        if (manifest_file(&m, file) != NULL)
            return repository_extract(s, manifest_file(&m, file), path, e);
    }
    return err_set(e, LEAT_ERANGE, "%s has no backup with %s that is old enough", s->dir, file);
}

bool repository_trust(struct repository *s, const struct manifest_file *f)
{
    bool all = true;
    struct stat is;

    for (size_t i = 0; i < manifest_pieces(f); i++)
        if (stat(path_of(s, "pieces", f->pieces[i]), &is) == 0 &&
            (size_t)is.st_size == manifest_piece_bytes(f, i))
            hashmap_put(&s->verified, bytes_str(f->pieces[i]), s);
        else
            all = false;
    return all;
}

int repository_add_piece(struct repository *s, struct bytes piece, const char **digest,
                         struct err *e)
{
    *digest = arena_strdup(&s->arena, digest_of(&s->digester, piece).text);
    repository_advance(s, (int64_t)piece.n);
    if (is_verified(s, *digest))
        return 0;
    const char *path = path_of(s, "pieces", *digest);
    int rc = io_file_load(path, SIZE_MAX, &s->piece, e);
    if (rc == 0 && (bytes_eq(buf_bytes(&s->piece), piece) || fail_switch("backup_trusts_names"))) {
        rc = io_file_sync(path, e); // a crashed backup may not have synced the chunk
    } else if (rc == 0 || rc == LEAT_ENOTFOUND) {
        rc = io_file_store(path, piece, e);
        s->added_bytes += (int64_t)piece.n;
    }
    if (rc == 0)
        hashmap_put(&s->verified, bytes_str(*digest), s);
    return rc;
}

// --- backups ---

static int store_durably(struct repository *s, int64_t number, const char *suffix,
                         struct bytes content, struct err *e)
{
    int rc = io_file_store(backup_path(s, number, suffix), content, e);

    return rc == 0 ? io_file_sync(path_of(s, "backups", ""), e) : rc;
}

int repository_add_backup(struct repository *s, struct manifest *m, struct err *e)
{
    struct repository_seal seal = {.number = newest(s) + 1};

    m->number = seal.number;
    buf_clear(&s->piece);
    manifest_encode(m, &s->piece);
    seal.digest = arena_strdup(&s->arena, digest_of(&s->digester, buf_bytes(&s->piece)).text);
    // Fail now if a restore could not parse the manifest.
    int rc = manifest_decode(buf_bytes(&s->piece), &s->arena, &(struct manifest){0}, e);
    if (rc == 0)
        rc = io_file_sync(path_of(s, "pieces", ""), e);
    if (rc == 0)
        rc = io_file_sync(s->dir, e);
    if (rc == 0)
        rc = store_durably(s, seal.number, "json", buf_bytes(&s->piece), e);
    if (rc == 0)
        rc = store_durably(s, seal.number, seal.digest, BYTES_NULL, e);
    if (rc == 0)
        ARRAY_PUSH(s->seals, s->n_seals, s->seals_cap, seal);
    return rc;
}

static int mark_needed(struct repository *s, const struct repository_seal *seal,
                       struct hashmap *needed, struct err *e)
{
    struct manifest m;
    struct arena a;

    arena_init(&a);
    int rc = repository_manifest(s, seal, &a, &m, e);
    for (size_t i = 0; rc == 0 && i < m.n_files; i++)
        for (size_t k = 0; k < manifest_pieces(&m.files[i]); k++)
            hashmap_put(needed, bytes_str(m.files[i].pieces[k]), s);
    arena_deinit(&a);
    if (rc != 0)
        return err_wrap(e, rc,
                        "nothing was removed, because backup %lld is to be kept but cannot be read",
                        (long long)seal->number);
    return 0;
}

static int discard(struct repository *s, const char *path, struct err *e)
{
    struct stat is;
    int rc = failpoint("backup_discard");

    if (rc != 0)
        return err_set(e, rc, "cannot remove %s: injected", path);
    s->freed_bytes += stat(path, &is) == 0 ? is.st_size : 0;
    return fs_posix()->unlink(fs_posix(), path, e);
}

static int delete_unneeded(struct repository *s, const struct hashmap *needed, struct err *e)
{
    const char **names;
    int64_t number = 0;
    int rc = io_file_list(path_of(s, "backups", ""), &s->arena, &names, e);

    for (; rc == 0 && *names != NULL; names++)
        if (strcmp(split_name(*names, &number), "json") == 0 &&
            (seal_of(s, number) == NULL || seal_of(s, number)->to_remove))
            rc = discard(s, path_of(s, "backups", *names), e);
    if (rc == 0)
        rc = io_file_list(path_of(s, "pieces", ""), &s->arena, &names, e);
    for (; rc == 0 && *names != NULL; names++)
        if (digest_is_valid(*names) && hashmap_get(needed, bytes_str(*names)) == NULL)
            rc = discard(s, path_of(s, "pieces", *names), e);
    return rc;
}

int repository_remove(struct repository *s, struct err *e)
{
    struct hashmap needed;
    int rc = 0;

    hashmap_init(&needed, random_entropy_u64());
    for (size_t i = 0; i < s->n_seals && rc == 0; i++)
        if (!s->seals[i].to_remove)
            rc = mark_needed(s, &s->seals[i], &needed, e);
    for (size_t i = 0; i < s->n_seals && rc == 0; i++)
        if (s->seals[i].to_remove)
            rc = discard(s, backup_path(s, s->seals[i].number, s->seals[i].digest), e);
    if (rc == 0)
        rc = io_file_sync(path_of(s, "backups", ""), e);
    if (rc == 0)
        rc = delete_unneeded(s, &needed, e);
    hashmap_deinit(&needed);
    return rc;
}
