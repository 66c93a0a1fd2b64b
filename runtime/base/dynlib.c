// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/dynlib.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "runtime/base/err.h"

// By default OpenSSL frees its locks at exit, which crashes a thread that still uses it, such as
// one that waits for a slow peer (github.com/openssl/openssl/issues/6214). Turning that off works
// only before OpenSSL's first use, which may come from librdkafka, libpq or libcurl.
static void keep_openssl_at_exit(void *library)
{
    enum { OPENSSL_INIT_NO_ATEXIT = 0x00080000 };
    int (*init)(uint64_t options, const void *settings);

    if (dynlib_bind(library, "OPENSSL_init_crypto", (void *)&init))
        (void)init(OPENSSL_INIT_NO_ATEXIT, NULL);
    else
        (void)dlerror(); // clears the error
}

void *dynlib_open(const char *variable, const char *soname)
{
    const char *path = variable != NULL ? getenv(variable) : NULL;
    void *library = dlopen(path != NULL && path[0] != 0 ? path : soname, RTLD_NOW | RTLD_LOCAL);

    if (library != NULL)
        keep_openssl_at_exit(library);
    return library;
}

// The mapping is never writable and executable at once, so systemd's MemoryDenyWriteExecute allows
// it. The descriptor stays open, because the dynamic linker knows the library by its path.
void *dynlib_open_image(const char *name, const void *image, size_t n, struct err *e)
{
    int fd = memfd_create(name, MFD_CLOEXEC);
    void *library = NULL;
    char path[40];

    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (fd < 0 || write(fd, image, n) != (ssize_t)n)
        err_errno(e, errno, "cannot create the memory file %s", name);
    else if ((library = dlopen(path, RTLD_NOW | RTLD_LOCAL)) == NULL)
        err_set(e, LEAT_EIO, "%s", dlerror());
    if (library == NULL && fd >= 0)
        close(fd);
    return library;
}

bool dynlib_bind(void *library, const char *name, void *slot)
{
    void *function = library != NULL ? dlsym(library, name) : NULL;

    memcpy(slot, &function, sizeof function);
    return function != NULL;
}

const char *dynlib_error(void)
{
    return dlerror();
}
