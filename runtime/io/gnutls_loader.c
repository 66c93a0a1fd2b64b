// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/gnutls_loader.h"

#include <pthread.h>

#include "runtime/base/dynlib.h"

struct gnu_functions gnu;
static struct err load_error; // its code is 0 if the library was loaded

static void load(void)
{
    static const struct {
        const char *name;
        void *slot;
    } functions[] = {
#define X(name) {"gnutls_" #name, &gnu.name},
        GNU_FUNCTIONS(X)
#undef X
            {"gnutls_free", &gnu.free},
    };
    void *library = dynlib_open(NULL, "libgnutls.so.30");

    for (size_t i = 0; i < ARRAY_LEN(functions) && load_error.code == 0; i++)
        if (!dynlib_bind(library, functions[i].name, functions[i].slot))
            err_set(&load_error, LEAT_EUNSUPPORTED,
                    "cannot load GnuTLS (%s); on Debian: apt-get install libgnutls30",
                    dynlib_error());
}

int gnu_load(struct err *e)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, load);
    return load_error.code == 0 ? 0 : err_set(e, load_error.code, "%s", load_error.text);
}
