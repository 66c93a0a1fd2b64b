// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/err.h"
#include "runtime/base/err_tag.h"

#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

static const char *const names[] = {"ok",
#define X(name, text) text,
                                    LEAT_ERRORS(X)
#undef X
};

const char *err_name(int code)
{
    ASSERT(code <= 0 && (size_t)-code < ARRAY_LEN(names));
    return names[-code];
}

static bool continues_character(char c)
{
    return ((unsigned char)c & 0xc0) == 0x80;
}

// Replaces the middle of a text that is too long with an ellipsis, between words if it has any
// there. The start has the place and the end has the advice; what lies between is mostly quoted.
static void keep_both_ends(struct err *e, const char *whole, size_t n)
{
    enum { END_BYTES = 270, WORD_BYTES_MAX = 30 };
    static const char gap[] = " … ";
    size_t head = ERR_TEXT_MAX - END_BYTES - sizeof gap, tail = n - END_BYTES;
    const char *before = memrchr(whole + head - WORD_BYTES_MAX, ' ', WORD_BYTES_MAX);
    const char *after = memchr(whole + tail, ' ', WORD_BYTES_MAX);

    head = before != NULL ? (size_t)(before - whole) : head;
    tail = after != NULL ? (size_t)(after - whole) + 1 : tail;
    while (head > 0 && continues_character(whole[head]))
        head--;
    while (continues_character(whole[tail]))
        tail++;
    memcpy(e->text + head, gap, sizeof gap - 1);
    memcpy(e->text + head + sizeof gap - 1, whole + tail, n - tail + 1);
}

void err_format(struct err *e, const char *fmt, va_list ap)
{
    enum { WHOLE_BYTES_MAX = 8 * ERR_TEXT_MAX };
    char whole[WHOLE_BYTES_MAX];
    va_list again;

    va_copy(again, ap);
    int n = vsnprintf(e->text, sizeof e->text, fmt, ap);
    // The error of a record is stored and published, so its bytes must not depend on the release.
    if (n >= ERR_TEXT_MAX && n < WHOLE_BYTES_MAX && e->code > LEAT_EDECODE &&
        vsnprintf(whole, sizeof whole, fmt, again) == n)
        keep_both_ends(e, whole, (size_t)n);
    va_end(again);
}

int err_set(struct err *e, int code, const char *fmt, ...)
{
    va_list ap;

    if (e == NULL)
        return code;
    e->code = code;
    e->tag = 0;
    va_start(ap, fmt);
    err_format(e, fmt, ap);
    va_end(ap);
    return code;
}

static int errno_code(int errnum)
{
    switch (errnum) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return LEAT_ENOSPC;
    case EMFILE:
    case ENFILE:
        return LEAT_EMFILE;
    case ENOENT:
        return LEAT_ENOTFOUND;
    case ENOMEM:
        return LEAT_ENOMEM;
    case EEXIST:
        return LEAT_EEXISTS;
    default:
        return LEAT_EIO;
    }
}

int err_errno(struct err *e, int errnum, const char *fmt, ...)
{
    int code = errno_code(errnum);
    char what[ERR_TEXT_MAX];
    va_list ap;

    if (e == NULL)
        return code;
    va_start(ap, fmt);
    vsnprintf(what, sizeof what, fmt, ap);
    va_end(ap);
    return err_set(e, code, "%.300s: %s", what, strerror(errnum));
}

int err_wrap(struct err *e, int code, const char *fmt, ...)
{
    char context[ERR_TEXT_MAX], cause[ERR_TEXT_MAX];
    va_list ap;

    if (e == NULL || code == 0)
        return code;
    va_start(ap, fmt);
    vsnprintf(context, sizeof context, fmt, ap);
    va_end(ap);
    snprintf(cause, sizeof cause, "%s", e->code == code && e->text[0] ? e->text : err_name(code));
    int tag = e->code == code ? e->tag : 0;

    err_set(e, code, "%s: %s", context, cause);
    e->tag = tag;
    return code;
}

void err_clear(struct err *e)
{
    if (e != NULL) {
        e->code = e->tag = 0;
        e->text[0] = 0;
    }
}
