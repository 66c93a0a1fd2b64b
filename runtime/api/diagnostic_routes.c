// SPDX-License-Identifier: Apache-2.0
//
// /v1/diagnostics: acknowledging the diagnostics that /v1/status lists.
#include "runtime/api/route_helpers.h"
#include "runtime/base/active_diagnostics.h"
#include "runtime/record/json_put.h"

static void acknowledge(struct http_call *c)
{
    const char *code = http_text(c, "code");
    const struct diagnostic_kind *kind = diagnostic_kind_find(bytes_str(code));
    struct err e = {0};

    if (kind == NULL) {
        (void)err_set(&e, LEAT_EINVAL, "no diagnostic has the code \"%.100s\"", code);
        http_answer_failed(&c->answer, &e);
        return;
    }
    json_put_open(&c->answer.body, NULL, '{');
    json_put_int(&c->answer.body, "acknowledged",
                 active_diagnostics_acknowledge(kind, http_text(c, "job")));
    json_put_close(&c->answer.body, '}');
}

const struct http_route route_diagnostics_acknowledge = {
    .verb = "POST",
    .path = "/v1/diagnostics/acknowledge",
    .name = "acknowledge_diagnostics",
    .local = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_ALTER_SERVER,
    .summary = "Removes the diagnostics with a code from this process's status, and returns their "
               "number. One whose cause remains returns when its job is loaded again.",
    .members = {{"code", HTTP_TEXT, "the code, as in `diagnostics` of /v1/status"},
                {"job", HTTP_TEXT, "only those of this job", HTTP_OPTIONAL}},
    .handle = acknowledge,
};
