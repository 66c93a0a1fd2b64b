// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "runtime/io/file.h"

int whole_file_read(const char *path, size_t max, struct buf *out, struct err *e)
{
    bool is_file = path != NULL && strcmp(path, "-") != 0;
    const char *name = path != NULL ? path : "standard input";
    int fd = is_file ? open(path, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;

    if (fd < 0)
        return err_errno(e, errno, "%s", path);
    int rc = io_file_read_all(fd, max + 1, out, NULL);
    if (is_file)
        (void)close(fd);
    if (rc != 0)
        return err_set(e, LEAT_EIO, "%s cannot be read", name);
    return out->n > max ? err_set(e, LEAT_ETOOBIG, "%s has more than %zu bytes", name, max) : 0;
}
