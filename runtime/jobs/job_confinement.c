// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/job_confinement.h"

#include <stdio.h>
#include <unistd.h>

#include "runtime/base/path_resolve.h"
#include "runtime/io/landlock.h"
#include "runtime/plan/plan_errors.h"

const char *job_shared_directory(struct arena *a, const char *file, int i)
{
    static const char *const names[] = {"lib", "schemas"};
    const char *dir = path_directory(a, file);

    if (i >= 2 * (int)ARRAY_LEN(names))
        return NULL;
    // The two parents differ if the job's directory is a symbolic link.
    return i % 2 == 0 ? arena_printf(a, "%s/../%s", dir, names[i / 2])
                      : arena_printf(a, "%s/%s", path_directory(a, dir), names[i / 2]);
}

const char *job_outbox_directory(struct arena *a, const struct plan_node *n)
{
    if (n->kind != NODE_SOURCE || n->source.outbox.path == NULL)
        return NULL;
    return path_directory(a, path_resolve(a, n->source.outbox.path));
}

const char *job_address_file(const struct plan_node *n)
{
    const char *address = n->kind == NODE_SOURCE ? n->source.postgres.address : NULL;

    return bytes_starts(bytes_str(address), BYTES_LIT("file:")) ? address + strlen("file:") : NULL;
}

int job_confinement_check(const struct plan *p, struct err *e)
{
    struct arena a = {0};
    int rc = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && rc == 0; n++) {
        const char *dir = job_outbox_directory(&a, n), *file = job_address_file(n);

        if (dir != NULL && !landlock_allows(dir, true))
            rc = plan_reject(p, n->line, e,
                             "the outbox needs the directory %s, which is outside of the server's "
                             "Landlock rules: %srestart the server",
                             dir, access(dir, F_OK) == 0 ? "" : "create it and ");
        else if (file != NULL && !landlock_allows(file, false))
            rc = plan_reject(p, n->line, e,
                             "the address is in %s, which is outside of the server's Landlock "
                             "rules: restart the server",
                             file);
    }
    arena_deinit(&a);
    return rc;
}

void job_confinement_explain(const char *file, struct err *e)
{
    struct arena a = {0};
    const char *path = file;

    for (int i = 0; path != NULL && (landlock_allows(path, false) || access(path, F_OK) != 0); i++)
        path = job_shared_directory(&a, file, i);
    if (path != NULL && e != NULL) {
        size_t n = strlen(e->text);

        snprintf(e->text + n, sizeof e->text - n,
                 "; %s is outside of the server's Landlock rules until it is restarted",
                 path_resolve(&a, path));
    }
    arena_deinit(&a);
}
