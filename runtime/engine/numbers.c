// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/numbers.h"

#include <stdio.h>
#include <string.h>

#include "runtime/base/assert.h"
#include "runtime/base/number.h"

const struct number_row number_rows[NUMBER_KINDS] = {
#define X(kind, name, owner, migration, shadow, deleted)                                           \
    {#kind, name, OWNED_BY_##owner, TRANSFER_##migration, TRANSFER_##shadow, DELETED_ON_##deleted},
#include "runtime/engine/numbers.def"
#undef X
};

// The lengths at which some names have always been cut, if an operator's id is that long.
static const size_t name_limits[NUMBER_KINDS] = {[NUMBER_LAST_TICK] = 255,
                                                 [NUMBER_CLOCK_WATERMARK] = 255,
                                                 [NUMBER_STALE_ROWS] = 299,
                                                 [NUMBER_DOUBTFUL_NULLS] = 299,
                                                 [NUMBER_SHARED_KEYS] = 299,
                                                 [NUMBER_DUPLICATE_KEY] = 299,
                                                 [NUMBER_DUPLICATE_TABLE] = 299,
                                                 [NUMBER_DUPLICATE_TIME] = 299,
                                                 [NUMBER_DUPLICATE_PARTITION] = 299,
                                                 [NUMBER_DUPLICATE_OFFSET] = 299,
                                                 [NUMBER_LATE_AT] = 511,
                                                 [NUMBER_WAITED] = 511,
                                                 [NUMBER_MEETING] = 511,
                                                 [NUMBER_DELAYED_WATERMARK] = 511,
                                                 [NUMBER_BOUND_LETS] = 511,
                                                 [NUMBER_BOUND_SILENT] = 511,
                                                 [NUMBER_PAUSED_WATERMARK] = 511,
                                                 [NUMBER_EMITTED] = 511,
                                                 [NUMBER_JOINED] = 511,
                                                 [NUMBER_ROWS_EXPIRED] = 511,
                                                 [NUMBER_RENEWED] = 511,
                                                 [NUMBER_OLDEST] = 511,
                                                 [NUMBER_OLDEST_RIGHT] = 511};

const char *number_key_name(struct number_key key, struct buf *scratch)
{
    const char *at = number_rows[key.kind].name;
    char digits[NUMBER_TEXT_SIZE];

    if (number_rows[key.kind].owner == OWNED_BY_JOB)
        return at;
    buf_clear(scratch);
    for (const char *field; (field = strchr(at, '%')) != NULL; at = field + 2) {
        buf_append(scratch, at, (size_t)(field - at));
        if (field[1] == 's' || field[1] == 't') {
            buf_append_bytes(scratch, bytes_str(field[1] == 's' ? key.owner : key.detail));
            continue;
        }
        if (field[1] == 'd')
            buf_append(scratch, digits, number_format_int(key.a, digits));
        else
            buf_printf(scratch, "%llx", (unsigned long long)key.a);
        key.a = key.b;
    }
    buf_append(scratch, at, strlen(at));
    if (name_limits[key.kind] != 0 && scratch->n > name_limits[key.kind])
        scratch->n = name_limits[key.kind];
    return buf_cstr(scratch);
}

// Gives each field the shortest text with which the rest matches. Only a detail may be empty.
static bool matches(const char *pattern, const char *name, struct bytes *owner)
{
    for (; *pattern != '%'; pattern++, name++)
        if (*pattern != *name || *name == '\0')
            return *pattern == *name;

    char field = pattern[1];
    size_t most = field == 'd'   ? strspn(name, "-0123456789")
                  : field == 'x' ? strspn(name, "0123456789abcdef")
                                 : strlen(name);
    for (size_t n = field != 't'; n <= most; n++) {
        if (field == 's')
            *owner = bytes_of(name, n);
        if (matches(pattern + 2, name + n, owner))
            return true;
    }
    return false;
}

bool number_name_matches(enum number_kind kind, const char *name, struct bytes *owner)
{
    return matches(number_rows[kind].name, name, owner);
}

void number_name_check(const char *name)
{
    if (!LEAT_TESTING)
        return;
    for (int kind = 0; kind < NUMBER_KINDS; kind++)
        if (matches(number_rows[kind].name, name, &(struct bytes){0}))
            return;
    fprintf(stderr, "leat: numbers.def does not declare \"%s\"\n", name);
    UNREACHABLE("an undeclared number");
}
