// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/file_replace.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/io/file.h"
#include "runtime/io/fs.h"

static int keep_attributes(int fd, const char *path, int keep, struct err *e)
{
    struct stat old;

    if (stat(path, &old) != 0)
        return 0;
    if ((keep & REPLACE_KEEP_OWNER) && fchown(fd, old.st_uid, old.st_gid) != 0)
        return err_errno(e, errno, "cannot keep the owner of %s", path);
    if ((keep & REPLACE_KEEP_MODE) && fchmod(fd, old.st_mode & ACCESSPERMS) != 0)
        return err_errno(e, errno, "cannot keep the mode of %s", path);
    return 0;
}

int plain_replace(const char *path, const char *temporary, struct bytes contents, int keep,
                  struct err *e)
{
    int fd = io_file_create(temporary, e);

    if (fd < 0)
        return fd;
    int rc = io_file_append(fd, temporary, contents, e);

    if (rc == 0)
        rc = keep_attributes(fd, path, keep, e);
    rc = io_file_finish(fd, temporary, rc, e);
    if (rc == 0)
        rc = fs_posix()->rename(fs_posix(), temporary, path, e);
    if (rc != 0)
        (void)unlink(temporary);
    return rc;
}
