// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/dynlib.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "runtime/base/err.h"

void *dynlib_open(const char *variable, const char *soname)
{
    const char *path = variable != NULL ? getenv(variable) : NULL;

    return dlopen(path != NULL && path[0] != 0 ? path : soname, RTLD_NOW | RTLD_LOCAL);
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
