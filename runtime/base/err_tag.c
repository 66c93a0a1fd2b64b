// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/err_tag.h"

#include <stdarg.h>
#include <stddef.h>

LEAT_PRINTF(5, 0)
static int set(struct err *e, int code, enum err_tag tag, int position, const char *fmt, va_list ap)
{
    if (e == NULL)
        return code;
    e->code = code;
    e->tag = (int)tag;
    e->position = position;
    err_format(e, fmt, ap);
    return code;
}

int err_set_tagged(struct err *e, int code, enum err_tag tag, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    code = set(e, code, tag, 0, fmt, ap);
    va_end(ap);
    return code;
}

int err_set_column(struct err *e, unsigned column, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    int code = set(e, LEAT_EINVAL, ERR_TAG_COLUMN, (int)column, fmt, ap);
    va_end(ap);
    return code;
}

int err_wrap_line(struct err *e, int code, const char *file, int line)
{
    if (err_wrap(e, code, "%s:%d", file, line) != 0 && e != NULL) {
        e->tag = ERR_TAG_LINE;
        e->position = line;
    }
    return code;
}

int err_forward(struct err *e, int code, const struct err *from)
{
    if (e != NULL) {
        *e = *from;
        e->code = code;
    }
    return code;
}
