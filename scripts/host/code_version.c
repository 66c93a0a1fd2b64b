// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes the item "version" of a job's stamp.
#include <stdio.h>
#include <string.h>

#include "runtime/base/number.h"
#include "scripts/code_items.h"

static const char *const method_names[METHODS] = {"undecided", "in-place",  "from-now",
                                                  "carry",     "recompute", "back"};

const char *deployment_method_name(enum deployment_method method)
{
    ASSERT(method < METHODS);
    return method_names[method];
}

bool script_code_version(struct bytes code, int *version, enum deployment_method *method)
{
    struct bytes item = script_code_item(code, CODE_VERSION);
    const uint8_t *space = item.n > 0 ? memchr(item.p, ' ', item.n) : NULL;
    int64_t number;

    if (space == NULL) {
        return item.n == 0;
    }
    size_t n = (size_t)(space - item.p);
    if (number_parse_int(bytes_of(item.p, n), &number) < 0 || number < 1 || number > INT32_MAX) {
        return false;
    }
    for (int i = METHOD_IN_PLACE; i < METHODS; i++) {
        if (bytes_eq_str(bytes_of(space + 1, item.n - n - 1), method_names[i])) {
            *version = (int)number;
            *method = (enum deployment_method)i;
            return true;
        }
    }
    return false;
}

void script_code_with_version(struct bytes code, int version, enum deployment_method method,
                              struct buf *out)
{
    char text[32];

    ASSERT(version > 0 && method != METHOD_UNDECIDED);
    (void)snprintf(text, sizeof text, "%d %s", version, deployment_method_name(method));
    script_code_with_item(code, CODE_VERSION, bytes_str(text), out);
}
