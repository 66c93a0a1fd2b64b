// SPDX-License-Identifier: Apache-2.0
#include "runtime/app/schemas/reach.h"

#include <stdlib.h>

#include "runtime/registry/remote_catalog.h"

int reach_open(struct reach *r, const struct args *a, struct err *e)
{
    struct remote_access access = {.url = args_get(a, "--registry", getenv("LEAT_REGISTRY"))};

    *r = (struct reach){0};
    if (access.url == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no schema registry is known: name one with --registry");
    int rc = remote_open(&r->remote, &access, e);
    if (rc == 0)
        r->catalog = remote_catalog_new(r->remote, REMOTE_WAITING, clock_system());
    return rc;
}

void reach_close(struct reach *r)
{
    remote_catalog_free(r->catalog);
    remote_close(r->remote);
    *r = (struct reach){0};
}
