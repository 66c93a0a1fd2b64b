// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/diagnostic_json.h"

#include "runtime/base/active_diagnostics.h"
#include "runtime/record/json_put.h"

static void open_element(const struct diagnostic *d, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_text(json, "code", d->kind->code);
    json_put_text(json, "severity", diagnostic_severity_name(d->kind));
    json_put_count(json, "law", d->kind->law != 0 ? d->kind->law : -1);
    json_put_text(json, "message",
                  d->message != NULL ? d->message : "the log of that time has the details");
    json_put_text(json, "file", d->file);
    json_put_count(json, "line", d->line != 0 ? d->line : -1);
}

void diagnostics_put(const struct diagnostics *list, struct buf *json)
{
    json_put_open(json, "diagnostics", '[');
    for (size_t i = 0; i < list->n; i++) {
        open_element(&list->items[i], json);
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
}

void diagnostics_put_active(const char *job, bool (*is_shown)(const void *arg, const char *job),
                            const void *arg, struct buf *json)
{
    struct arena a = {0};
    size_t n = 0;
    const struct active_diagnostic *all = active_diagnostics_list(job, &a, &n);

    json_put_open(json, "diagnostics", '[');
    for (const struct active_diagnostic *x = all; x < all + n; x++) {
        if (is_shown != NULL && !is_shown(arg, x->job))
            continue;
        open_element(&x->d, json);
        json_put_text(json, "job", x->job);
        json_put_time(json, "since", x->since_ms);
        json_put_int(json, "count", x->count);
        json_put_bool(json, "advisory", !x->fails_check);
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
    arena_deinit(&a);
}
