// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/path_resolve.h"

#include <limits.h>
#include <stdlib.h>

#include "runtime/base/buf.h"

// Replaces the path by its real one if it exists. The root is the empty string.
static void follow_links(struct buf *path)
{
    char real[PATH_MAX];

    if (realpath(buf_cstr(path), real) == NULL)
        return;
    buf_clear(path);
    if (strcmp(real, "/") != 0)
        buf_append_str(path, real);
}

const char *path_resolve(struct arena *a, const char *path)
{
    struct buf done = BUF_EMPTY;

    if (path[0] != '/') {
        buf_append_byte(&done, '.');
        follow_links(&done);
    }
    while (*path != 0) {
        struct bytes name = bytes_of(path, strcspn(path, "/"));

        path += name.n + (path[name.n] == '/');
        if (bytes_eq_str(name, "..")) {
            const char *slash = strrchr(buf_cstr(&done), '/');
            done.n = slash != NULL ? (size_t)(slash - (const char *)done.p) : 0;
        } else if (name.n > 0 && !bytes_eq_str(name, ".")) {
            buf_printf(&done, "/%.*s", BYTES_FMT(name));
            follow_links(&done);
        }
    }
    const char *resolved = done.n > 0 ? arena_strdup(a, buf_cstr(&done)) : "/";
    buf_deinit(&done);
    return resolved;
}

const char *path_directory(struct arena *a, const char *path)
{
    const char *slash = strrchr(path, '/');

    if (slash == NULL)
        return ".";
    return slash == path ? "/" : arena_printf(a, "%.*s", (int)(slash - path), path);
}

bool path_is_within(const char *path, const char *dir)
{
    size_t n = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

    return strncmp(path, dir, n) == 0 && (path[n] == 0 || path[n] == '/');
}
