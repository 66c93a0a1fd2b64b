// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/dev/check_settings.h"

#include "runtime/base/host_port_address.h"
#include "runtime/base/plural.h"
#include "runtime/cli/job_file_diagnostic.h"
#include "runtime/cli/output.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/diagnostic_json.h"
#include "runtime/record/json_put.h"
#include "runtime/server/listener_policy.h"

void check_put_warnings(const struct diagnostics *list, struct buf *json)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    json_put_open(json, "warnings", '[');
    for (size_t i = 0; i < list->n; i++) {
        buf_clear(&text);
        diagnostic_write_text(&list->items[i], &text);
        json_put_bytes(json, NULL, buf_bytes(&text));
    }
    json_put_close(json, ']');
    diagnostics_put(list, json);
}

// Prints the warnings about a file, unless they are wanted as JSON. Returns their number.
static int report_warnings(const struct args *a, const char *file, struct diagnostics *list,
                           struct buf *json)
{
    check_put_warnings(list, json);
    if (output_format(a) == TABLE_LINES) {
        diagnostics_print(file, list);
    } else if (!args_has(a, "--json")) {
        for (size_t i = 0; i < list->n; i++)
            list->items[i].file = file;
        terminal_warnings(stdout, list);
    }
    return (int)list->n;
}

static bool has_unprotected_peers(const struct settings_nodes *nodes)
{
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (nodes->secret_file != NULL || nodes->tls.cert != NULL)
        return false;
    for (size_t i = 0; i < nodes->n_peers; i++)
        if (address_parse(nodes->peers[i], host, &port, PEER_PORT_DEFAULT) == 0 &&
            !address_is_loopback(host))
            return true;
    return false;
}

int check_settings(const struct args *a, const char *file, struct settings *s, int *warnings,
                   struct err *e)
{
    struct listener_plan plan;
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;

    TRY(settings_load(s, file, e));
    settings_apply_args(s, a);
    struct listener_facts facts = {.insecure_option = args_has(a, "--insecure"),
                                   .external_cluster = s->kafka.file != NULL};
    if (settings_check_nodes(a, s, e) != 0 || listener_policy_plan(s, facts, &plan, e) != 0)
        return err_wrap(e, e->code = LEAT_ELOAD, "%s", file);
    if (!facts.insecure_option && has_unprotected_peers(&s->nodes))
        warn_in(CODE("setting-unworkable"), &plan.warnings,
                "the peers are not on loopback, so `leat serve` will require a secret: set "
                "nodes.secret or nodes.tls, or start every node with --secret FILE");
    json_put_open(&json, NULL, '{');
    json_put_text(&json, "file", file);
    json_put_bool(&json, "auth", plan.auth.enabled);
    json_put_bool(&json, "acls", plan.auth.acls);
    json_put_int(&json, "jobs", (int64_t)s->n_jobs);
    *warnings += report_warnings(a, file, &plan.warnings, &json);
    diagnostics_deinit(&plan.warnings);
    buf_append_str(&json, "}\n");
    if (args_has(a, "--json"))
        terminal_write(stdout, buf_bytes(&json));
    else if (output_format(a) != TABLE_LINES)
        terminal_printf(stdout, "%s: settings with %lld job%s, authentication %s: ok\n", file,
                        COUNTED(s->n_jobs), plan.auth.enabled ? "on" : "off");
    return 0;
}
