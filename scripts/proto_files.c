// SPDX-License-Identifier: Apache-2.0
//
// Collects the imports depth first, so that each comes before the files that import it.
#include "scripts/proto_files.h"

#include "runtime/base/limits.h"
#include "runtime/schema/protobuf/protobuf.h"
#include "scripts/local_schema_files.h"

struct imports {
    const char *path; // the file that is being read
    size_t root_length;
    const char *references;
    struct arena *arena;
    const char *begun[SCHEMA_PARTS_MAX]; // the imports seen so far, even if not yet in `parts`
    size_t n_begun;
    struct schema_part *parts;
    size_t n_parts;
};

bool proto_files_is_inside(const char *path)
{
    for (const char *part = path;; part++) {
        size_t n = strcspn(part, "/");

        if (n == 0 || (n == 2 && part[0] == '.' && part[1] == '.'))
            return false;
        part += n;
        if (*part == 0)
            return true;
    }
}

// Reads the import `name` and sets *path to where it is. Fails if it could be either of two files.
static int find(struct imports *x, const char *name, const char **path, struct bytes *text,
                struct err *e)
{
    *path = NULL;
    if (x->references != NULL) {
        const char *own = schema_files_path(x->references, name, CATALOG_LATEST, "", x->arena);
        int rc = schema_files_read_text(own, SCHEMA_PROTOBUF, x->arena, text, e);

        if (rc != LEAT_ENOTFOUND) {
            *path = own;
            return rc;
        }
    }
    for (size_t n = x->root_length; x->path[n] != 0; n++) {
        if (n > x->root_length && x->path[n - 1] != '/')
            continue;

        const char *place = arena_printf(x->arena, "%.*s%s", (int)n, x->path, name);
        struct bytes found;
        int rc = schema_files_read_text(place, SCHEMA_PROTOBUF, x->arena, &found, e);

        if (rc == LEAT_ENOTFOUND)
            continue;
        if (rc != 0)
            return rc;
        if (*path != NULL && !bytes_eq(found, *text))
            return err_set(e, LEAT_EINVAL,
                           "the import \"%s\" could be %s or %s, which differ: rename one of them",
                           name, *path, place);
        *path = place;
        *text = found;
    }
    return *path != NULL ? 0 : LEAT_ENOTFOUND;
}

static bool has_begun(const struct imports *x, const char *name)
{
    for (size_t i = 0; i < x->n_begun; i++)
        if (strcmp(x->begun[i], name) == 0)
            return true;
    return false;
}

// Adds what the file at `path` imports. The parser reports a cycle later.
static int add_imports(struct imports *x, const char *path, struct bytes text, struct err *e)
{
    const char *const *names;
    size_t n;

    if (pb_imports(text, x->arena, &names, &n, e) != 0)
        return err_wrap(e, LEAT_EINVAL, "%s", path);
    for (size_t i = 0; i < n; i++) {
        struct schema_part part = {.name = bytes_str(names[i])};
        const char *found;

        if (pb_import_is_builtin(names[i]) || has_begun(x, names[i]))
            continue;
        if (!proto_files_is_inside(names[i]))
            return err_set(e, LEAT_EINVAL,
                           "%s: the import \"%s\" must be a relative path without \"..\"", path,
                           names[i]);
        if (x->n_begun == SCHEMA_PARTS_MAX)
            return err_set(e, LEAT_EINVAL, "%s imports more than %d files", x->path,
                           SCHEMA_PARTS_MAX);
        x->begun[x->n_begun++] = names[i];

        int rc = find(x, names[i], &found, &part.text, e);
        if (rc == LEAT_ENOTFOUND)
            return err_set(e, LEAT_EINVAL, "%s imports \"%s\", and there is no %.*s%s", path,
                           names[i], (int)x->root_length, x->path, names[i]);
        if (rc == 0)
            rc = add_imports(x, found, part.text, e);
        if (rc != 0)
            return rc;
        x->parts[x->n_parts++] = part;
    }
    return 0;
}

int proto_files_read(const char *path, size_t root_length, const char *references, struct arena *a,
                     struct schema_text *out, struct err *e)
{
    struct imports x = {
        .path = path, .root_length = root_length, .references = references, .arena = a};

    *out = (struct schema_text){.kind = SCHEMA_PROTOBUF};
    int rc = schema_files_read_text(path, SCHEMA_PROTOBUF, a, &out->text, e);
    if (rc != 0)
        return rc;
    out->parts = x.parts = arena_alloc(a, SCHEMA_PARTS_MAX * sizeof *x.parts);
    rc = add_imports(&x, path, out->text, e);
    out->n_parts = x.n_parts;
    return rc;
}
