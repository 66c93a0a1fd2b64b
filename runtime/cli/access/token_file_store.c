// SPDX-License-Identifier: Apache-2.0
//
// Edits a file of token hashes by atomic replacement, so that a server never reads half of it.
// Comments, the mode and the owner are kept. A lock on the directory serializes commands.
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "runtime/base/edited_text.h"
#include "runtime/cli/access/access_client.h"
#include "runtime/io/file.h"
#include "runtime/io/file_replace.h"

struct token_file {
    const char *path;
    const char *dir;
    const char *temporary;
    struct buf text;
    struct authorizer *tokens;
};

static bool is_line_of(struct bytes line, struct bytes name)
{
    const struct bytes prefix = BYTES_LIT(TOKEN_PREVIOUS_PREFIX);

    if (bytes_starts(line, prefix))
        line = bytes_of(line.p + prefix.n, line.n - prefix.n);
    return line.n > name.n && bytes_starts(line, name) && line.p[name.n] == ' ';
}

// Appends the lines of `text`, except those of the token which `change` names. Then appends the
// change's lines, if it has any.
static void edit(struct bytes text, struct access_entry change, struct buf *out)
{
    struct bytes name = access_entry_name(change.key);

    for (size_t at = 0; at < text.n;) {
        const uint8_t *end = memchr(text.p + at, '\n', text.n - at);
        struct bytes line = bytes_of(text.p + at, end ? (size_t)(end - text.p) - at : text.n - at);

        at += line.n + 1;
        if (is_line_of(line, name))
            continue;
        buf_append_bytes(out, line);
        buf_append_byte(out, '\n');
    }
    if (!bytes_is_null(change.value))
        buf_printf(out, "%.*s\n", BYTES_FMT(change.value));
}

static int replace(const struct token_file *f, struct bytes text, struct err *e)
{
    int rc = plain_replace(f->path, f->temporary, text, REPLACE_KEEP_OWNER | REPLACE_KEEP_MODE, e);

    return rc == 0 ? io_file_sync(f->dir, e) : rc;
}

static int commit_in_file(void *store, const struct access_update *u, struct err *e)
{
    const struct token_file *f = store;
    struct access_changes changes;
    SCOPED(buf_deinit) struct buf edited = BUF_EMPTY;

    access_changes_init(&changes);
    int rc = u->plan(u->arg, f->tokens, &changes, e);

    if (rc == 0)
        rc = authorizer_check(f->tokens, changes.items, changes.n, e);
    if (rc == 0) {
        ASSERT(changes.n == 1 && access_key_kind(changes.items[0].key) == ACCESS_TOKEN);
        edit(buf_bytes(&f->text), changes.items[0], &edited);
        if (edited.n > TOKEN_FILE_BYTES_MAX)
            rc = err_set(e, LEAT_ETOOBIG, "%s would exceed %d MiB: remove unused tokens first",
                         f->path, TOKEN_FILE_BYTES_MAX >> 20);
        else
            rc = replace(f, buf_bytes(&edited), e);
    }
    access_changes_deinit(&changes);
    return rc;
}

static int load(struct token_file *f, bool may_create, struct err *e)
{
    int rc = io_file_load(f->path, (size_t)TOKEN_FILE_BYTES_MAX + 1, &f->text, e);

    if (rc != 0)
        return rc == LEAT_ENOTFOUND && may_create ? 0 : rc;
    if (f->text.n > TOKEN_FILE_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG,
                       "%s is too large for a file of tokens: check --file, or delete lines until "
                       "it is below %d MiB",
                       f->path, TOKEN_FILE_BYTES_MAX >> 20);
    f->text.n = edited_text_normalize(f->text.p, f->text.n);
    rc = authorizer_load_tokens(f->tokens, buf_bytes(&f->text), e);
    return rc == 0 ? 0 : err_wrap(e, rc, "%s", f->path);
}

int token_file_run(const char *path, const struct access_handler *handler, struct access_call *call,
                   struct err *e)
{
    char resolved[PATH_MAX];
    struct token_file f = {.path = realpath(path, resolved) != NULL ? resolved : path};

    f.dir = dirname(arena_strdup(call->arena, f.path));
    f.temporary = arena_printf(call->arena, "%s.tmp", f.path);
    int lock = open(f.dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (lock < 0)
        return err_errno(e, errno, "cannot open %s, the directory of --file", f.dir);
    (void)flock(lock, LOCK_EX); // some network file systems have no locks
    f.tokens = authorizer_new();
    call->authorizer = f.tokens;
    call->commit = commit_in_file;
    call->store = &f;
    int rc = load(&f, handler->may_create, e);

    if (rc == 0)
        rc = handler->run(call, e);
    call->store = NULL;
    authorizer_free(f.tokens);
    buf_deinit(&f.text);
    (void)close(lock);
    return rc;
}
