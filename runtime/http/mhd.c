// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/mhd.h"

#include <dlfcn.h>
#include <string.h>

int mhd_load(struct mhd *m, struct err *e)
{
    void *library = dlopen("libmicrohttpd.so.12", RTLD_NOW), *f = library;

#define X(name)                                                                                    \
    f = f != NULL ? dlsym(library, "MHD_" #name) : NULL;                                           \
    memcpy(&m->name, &f, sizeof f);
    MHD_FUNCTIONS(X)
#undef X
    if (f == NULL)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "cannot load libmicrohttpd (%s); on Debian: apt-get install libmicrohttpd12",
                       dlerror());
    return 0;
}
