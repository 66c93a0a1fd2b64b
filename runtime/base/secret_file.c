// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/secret_file.h"

#include <errno.h>
#include <stdio.h>

#include "runtime/base/edited_text.h"

enum { SECRET_BYTES_MAX = 64 * 1024 };

int secret_read(const char *path, struct arena *arena, const char **out, struct err *e)
{
    char *text = arena_zalloc(arena, SECRET_BYTES_MAX + 1);
    FILE *f = fopen(path, "re");
    size_t n = f != NULL ? fread(text, 1, SECRET_BYTES_MAX, f) : 0;
    int rc = 0;

    if (f == NULL || ferror(f))
        rc = err_set(e, LEAT_ELOAD, "cannot read %s: %s", path, strerror(errno));
    else if (n == 0 || n == SECRET_BYTES_MAX || strlen(text) != n)
        rc = err_set(e, LEAT_ELOAD, "%s is empty, binary, or not smaller than %d KiB", path,
                     SECRET_BYTES_MAX / 1024);
    if (f != NULL)
        (void)fclose(f);
    while (n > 0 && (text[n - 1] == '\n' || text[n - 1] == '\r'))
        text[--n] = 0;
    *out = (const char *)edited_text_skip_bom(bytes_of(text, n)).p;
    return rc;
}
