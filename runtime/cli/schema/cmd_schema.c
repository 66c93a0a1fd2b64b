// SPDX-License-Identifier: Apache-2.0
//
// leat schema: a client for a schema registry, embedded or external. Each subcommand builds its
// result as JSON, and prints it as a table or text unless --json is given.
#include "runtime/cli/schema/cmd_schema.h"

#include "runtime/base/plural.h"
#include "runtime/cli/output.h"
#include "runtime/cli/kafka_client_options.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/record/json_text.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/subject_config.h"

int schema_run_connect(struct schema_run *s, struct err *e)
{
    int rc = s->client.send == NULL ? registry_endpoint_open(&s->endpoint, s->args, e) : 0;

    if (rc == 0)
        s->client = rest_client_of_remote(s->endpoint.remote, s->endpoint.catalog, &s->api.arena);
    return rc;
}

bool schema_run_is_text(const struct schema_run *s)
{
    return output_format(s->args) == TABLE_ALIGNED;
}

struct value schema_run_result(struct schema_run *s)
{
    struct value v;
    int rc = value_decode(FORMAT_JSON, buf_bytes(&s->json), &s->api.arena, &v, NULL);

    return rc == 0 ? v : VALUE_OF_MISSING;
}

void schema_run_print_rows(struct schema_run *s, const char *const *columns)
{
    struct value rows = schema_run_result(s);

    if (value_count(&rows) == 0 && schema_run_is_text(s))
        puts("no schema is registered; `leat schema register FILE --subject TOPIC-value` adds one");
    else if (!args_has(s->args, "--json"))
        json_rows_print(s->args, rows, rows, columns);
}

int schema_run_split(struct schema_run *s, const char *word, const char **subject, int32_t *version,
                     struct err *e)
{
    const char *at = strrchr(word, '@');
    int64_t n = CATALOG_LATEST;

    *subject = word;
    *version = 0;
    if (at != NULL && strcmp(at + 1, "latest") != 0) {
        if (at[1] == 0 || at[1 + strspn(at + 1, "0123456789")] != 0)
            at = NULL;
        else if (number_parse_int(bytes_str(at + 1), &n) != 0 || n < 1 || n > INT32_MAX)
            return err_set(e, LEAT_EUSAGE, "%s: a version must be a number from 1 to %d, or latest",
                           word, INT32_MAX);
    }
    if (at != NULL) {
        *subject = arena_printf(&s->api.arena, "%.*s", (int)(at - word), word);
        *version = (int32_t)n;
    }
    return (*subject)[0] != 0 ? 0 : err_set(e, LEAT_EUSAGE, "\"%s\" names no subject", word);
}

int schema_run_fetch(struct schema_run *s, const char *word, const char **subject,
                     struct rest_client_schema *out, struct err *e)
{
    int32_t version;

    TRY(schema_run_split(s, word, subject, &version, e));
    TRY(schema_run_connect(s, e));
    int rc =
        rest_client_version(&s->client, *subject, version != 0 ? version : CATALOG_LATEST, out, e);
    return rest_client_explain(&s->client, *subject, rc, e);
}

static int list(struct schema_run *s, struct err *e)
{
    static const char *const columns[] = {"subject", "type",  "versions[]", "version",
                                          "id",      "level", NULL};
    const char **names;
    int rc = rest_client_subjects(&s->client, &names, e);

    json_put_open(&s->json, NULL, '[');
    for (; rc == 0 && *names != NULL; names++) {
        size_t before = s->json.n;

        json_put_open(&s->json, NULL, '{');
        rc = rest_client_put_summary(&s->client, *names, &s->json, e);
        json_put_close(&s->json, '}');
        if (rc == LEAT_ENOTFOUND) {
            s->json.n = before;
            rc = 0;
        }
    }
    json_put_close(&s->json, ']');
    if (rc == 0)
        schema_run_print_rows(s, columns);
    return rc;
}

// Prints a schema. Only the schema goes to standard output, so that it can be redirected to a file.
static int show(struct schema_run *s, struct err *e)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;
    struct rest_client_subject subject;
    struct rest_client_schema one;
    const char *name;

    TRY(schema_run_fetch(s, s->operands[0], &name, &one, e));
    TRY(rest_client_subject(&s->client, name, &subject, e));
    json_put_open(&s->json, NULL, '{');
    rest_client_put_subject(&subject, &s->json);
    rest_client_put_schema(&one, &s->json);
    json_put_close(&s->json, '}');
    if (args_has(s->args, "--json"))
        return 0;
    struct value_array references = json_rows_of(one.references, &s->api.arena);

    wrap_append(&text, stderr, 0, "%s@%d: id %d, %s; the subject has %lld version%s, %s", name,
                one.version, one.id, schema_kind_names[one.kind], COUNTED(subject.n_versions),
                subject.level);
    for (const struct value *r = references.items; r < references.items + references.n; r++)
        wrap_append(
            &text, stderr, 0, "it refers to %s@%d as %s", api_client_text(&s->api, r, "subject"),
            rest_client_number(&s->client, r, "version"), api_client_text(&s->api, r, "name"));
    fputs(buf_cstr(&text), stderr);
    buf_clear(&text);
    json_pretty_print(one.text, SCHEMA_BYTES_MAX, &text);
    terminal_write(stdout, buf_bytes(&text));
    return 0;
}

static int put_rule(struct schema_run *s, const char *option, enum registry_rule rule,
                    struct buf *body, struct err *e)
{
    const char *word = args_get(s->args, option, NULL);
    uint8_t value = word != NULL ? rule_value(rule, bytes_str(word)) : 0;

    if (word != NULL && value == 0)
        return err_set(e, LEAT_EUSAGE, "%s expects %s, not \"%s\"", option, rule_choices(rule).text,
                       word);
    if (word != NULL)
        json_put_text(body, rule == RULE_LEVEL ? "compatibility" : "meaning",
                      rule_value_name(rule, value));
    return 0;
}

static int change_rules(struct schema_run *s, const struct rest_client_subject *now, struct err *e)
{
    const char *path =
        now->name != NULL ? rest_client_path(&s->client, "/config/", now->name, "") : "/config";
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    struct remote_response a;

    json_put_open(&body, NULL, '{');
    TRY(put_rule(s, "--level", RULE_LEVEL, &body, e));
    int rc = put_rule(s, "--meaning", RULE_MEANING, &body, e);
    json_put_close(&body, '}');
    if (rc == 0 && args_has(s->args, "--meaning") && now->meaning == NULL)
        rc = err_set(e, LEAT_EUNSUPPORTED,
                     "%s does not support semantic rules, so --meaning would not be stored",
                     remote_url(s->endpoint.remote));
    if (rc == 0 && args_has(s->args, "--reset")) {
        rc = rest_client_send(&s->client, "DELETE", path, BYTES_NULL, &a, e);
        rc = rc == LEAT_ENOTFOUND ? 0 : rc; // not an error: there was no config to delete
    }
    if (rc == 0 && body.n > strlen("{}"))
        rc = rest_client_send(&s->client, "PUT", path, buf_bytes(&body), &a, e);
    return rc;
}

static int config(struct schema_run *s, struct err *e)
{
    static const char *const columns[] = {"subject", "level", "meaning", NULL};
    const char *name = s->n_operands > 0 ? s->operands[0] : NULL;
    struct rest_client_subject subject;

    TRY(rest_client_subject(&s->client, name, &subject, e));
    TRY(change_rules(s, &subject, e));
    TRY(rest_client_subject(&s->client, name, &subject, e));
    json_put_open(&s->json, NULL, '{');
    rest_client_put_subject(&subject, &s->json);
    json_put_close(&s->json, '}');
    if (args_has(s->args, "--json"))
        return 0;
    json_rows_print_text(s->args, buf_bytes(&s->json), name != NULL ? columns : columns + 1);
    if (name != NULL && subject.n_versions == 0)
        terminal_printf(stderr, "no schema is registered as %s\n", name);
    return 0;
}

// Looks up what would be deleted and asks for confirmation. With --permanent that includes
// soft-deleted versions.
static int confirm_deletion(struct schema_run *s, const char *name, int32_t *version, struct err *e)
{
    bool permanent = args_has(s->args, "--permanent");
    const char *what, *deleted = permanent ? "?deleted=true" : "";
    struct remote_response a;

    if (*version == 0)
        what = arena_printf(&s->api.arena, "/versions%s", deleted);
    else if (*version == CATALOG_LATEST)
        what = "/versions/latest";
    else
        what = arena_printf(&s->api.arena, "/versions/%d%s", *version, deleted);
    int rc =
        rest_client_send(&s->client, NULL, rest_client_path(&s->client, "/subjects/", name, what),
                         BYTES_NULL, &a, e);
    if (rc != 0)
        return rest_client_explain(&s->client, name, rc, e);
    if (*version == 0) {
        what = arena_printf(&s->api.arena, "%s with its %lld version%s", name,
                            COUNTED(value_count(&a.json)));
    } else {
        if (*version == CATALOG_LATEST)
            *version = rest_client_number(&s->client, &a.json, "version");
        what = arena_printf(&s->api.arena, "version %d of %s", *version, name);
    }
    return output_confirm(
        s->args, e,
        permanent
            ? "deletes %s permanently: records that were written with it may become unreadable"
            : "deletes %s: no job can be loaded with it any more, but its "
              "records can still be read",
        what);
}

static int delete_schema(struct schema_run *s, struct err *e)
{
    bool permanent = args_has(s->args, "--permanent");
    struct remote_response a;
    const char *name;
    int32_t version;

    TRY(schema_run_split(s, s->operands[0], &name, &version, e));
    TRY(confirm_deletion(s, name, &version, e));
    const char *path =
        rest_client_path(&s->client, "/subjects/", name,
                         version != 0 ? arena_printf(&s->api.arena, "/versions/%d", version) : "");

    int rc = rest_client_send(&s->client, "DELETE", path, BYTES_NULL, &a, e);
    if (permanent && (rc == 0 || rc == LEAT_ENOTFOUND)) // a hard delete must follow a soft one
        rc = rest_client_send(&s->client, "DELETE",
                              arena_printf(&s->api.arena, "%s?permanent=true", path), BYTES_NULL,
                              &a, e);
    if (rc != 0)
        return rc;
    json_put_open(&s->json, NULL, '{');
    json_put_text(&s->json, "subject", name);
    json_put_name(&s->json, "versions");
    buf_printf(&s->json, value_is_array(&a.json) ? "%.*s" : "[%.*s]", BYTES_FMT(a.body));
    json_put_bool(&s->json, "permanent", permanent);
    json_put_close(&s->json, '}');
    if (schema_run_is_text(s))
        terminal_printf(stdout, "deleted %s%s%s\n", name,
                        version != 0 ? arena_printf(&s->api.arena, "@%d", version) : "",
                        permanent ? " permanently" : "");
    return 0;
}

struct action {
    int (*run)(struct schema_run *s, struct err *e);
    bool registry_optional; // the subcommand also works without a schema registry
};

static const struct verb verbs[] = {
    {"list", VERB_ACTION(list, false), .options = "--format"},
    {"show", VERB_ACTION(show, false), 1, 1, .missing = "expects SUBJECT or SUBJECT@VERSION"},
    {"check", VERB_ACTION(schema_run_check, true), 1, 1, "expects a FILE",
     .options = "--subject --type --reference --format"},
    {"register", VERB_ACTION(schema_run_register, false), 1, 1, "expects a FILE",
     .options = "--subject --type --reference --force --format"},
    {"diff", VERB_ACTION(schema_run_diff, true), 2, 2,
     "expects two of SUBJECT@VERSION or FILE, the older one first",
     .options = "--type --reference --format"},
    {"pull", VERB_ACTION(schema_run_pull, false), 0, SIZE_MAX, .options = "--format"},
    {"config", VERB_ACTION(config, false), 0, 1, .options = "--level --meaning --reset --format"},
    {"delete", VERB_ACTION(delete_schema, false), 1, 1, "expects SUBJECT or SUBJECT@VERSION",
     .options = "--permanent --yes --format"},
    {"import", VERB_ACTION(schema_run_import, false), 0, 1,
     .options = "--user --password-file --ca --topic --brokers --client --client-file "
                "--format"},
    {0},
};

static int run_verb(const struct args *a, const struct action *v)
{
    size_t n_operands = a->n_positional > 0 ? a->n_positional - 1 : 0;
    struct schema_run s = {
        .args = a, .operands = a->positional + 1, .n_operands = n_operands, .api.args = a};
    struct err e = {0};

    s.client.arena = &s.api.arena;
    int rc = v->registry_optional ? 0 : schema_run_connect(&s, &e);

    if (rc == LEAT_ENOTFOUND)
        rc = e.code = LEAT_ECONNECT;
    if (rc == 0)
        rc = v->run(&s, &e);
    if (rc == 0 && s.json.n > 0 && args_has(a, "--json")) {
        buf_append_byte(&s.json, '\n');
        terminal_write(stdout, buf_bytes(&s.json));
    }
    registry_endpoint_close(&s.endpoint);
    buf_deinit(&s.json);
    arena_deinit(&s.api.arena);
    int code = rc != 0 ? command_failed(a, &e) : EXIT_OK;

    return s.refused ? EXIT_DECIDE : code;
}

static int schema_main(struct args *a)
{
    const char *names[ARRAY_LEN(verbs)];
    struct err e = {0};

    if (a->verb != NULL)
        return run_verb(a, a->verb->action);
    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        names[i] = verbs[i].name;
    if (args_choice("the command", a->positional[0], names, &e) >= 0)
        UNREACHABLE("the parser has looked for the verb");
    return usage_error(a, "%s", e.text);
}

const struct command command_schema = {
    .name = "schema",
    .arguments = "[list | show|config|delete SUBJECT | check|register FILE | diff SUBJECT|FILE "
                 "SUBJECT|FILE | pull [SUBJECT...] | import [URL]]",
    .summary = "list, check and register the schemas of a registry",
    .details =
        "A subject holds the versions of one schema; the subject of a topic's values is called "
        "TOPIC-value. SUBJECT@3 names a version, and SUBJECT alone the latest. A FILE ends in "
        ".avsc for Avro, .json for JSON Schema or .proto for Protobuf; - is standard input.\n"
        "  list      lists the subjects, each with its latest version\n"
        "  show      prints a schema\n"
        "  check     shows what FILE would change, whether it would be refused, and which jobs and "
        "groups it affects; without a registry it compares with the file in schemas/\n"
        "  register  registers FILE as the next version, unless check refuses it; the imports of "
        "a .proto file are registered first\n"
        "  diff      lists the differences between two schemas, the older one first\n"
        "  pull      writes schemas into the directory schemas/, where jobs find them without a "
        "server; without a SUBJECT, the latest version of each\n"
        "  config    shows or sets the compatibility mode and semantic rules of a subject, or "
        "without one those of the registry\n"
        "  delete    deletes a version, or a subject with all of its versions\n"
        "  import    copies all schemas from the registry at URL, or from a cluster's topic "
        "_schemas, keeping their ids\n"
        "pull writes SUBJECT.avsc, .json or .proto, with referenced Avro types inlined, and other "
        "references into SUBJECT.refs/. SUBJECT@5 is written to SUBJECT@5.avsc. In file names, % "
        "and / become %25 and %2F. A file must be UTF-8, and JSON may have no comments or trailing "
        "commas. With --registry, check finds the affected jobs only if that is leat's own "
        "registry. import retries temporary errors for about a minute.",
    .examples = "  leat schema list\n"
                "  leat schema show orders-value@2\n"
                "  leat schema check order.avsc --subject orders-value\n"
                "  leat schema register schemas/orders-value.avsc\n"
                "  leat schema register order.avsc -s orders-value --reference shop.Money=money@1\n"
                "  leat schema register proto/shop/order.proto -s orders-value\n"
                "  leat schema diff orders-value@1 orders-value\n"
                "  leat schema pull orders-value\n"
                "  leat schema config orders-value --level FULL_TRANSITIVE --meaning report\n"
                "  leat schema delete orders-value@1\n"
                "  leat schema import http://old-registry:8081\n"
                "  leat schema import --topic --brokers kafka-1:9092",
    .exits = "0 ok, 1 the operation failed, 2 usage error, 3 cannot reach a registry, 4 check or "
             "register: the schema is refused; import: there are conflicts.",
    .max_positional = -1,
    .options = {{"--subject", 's', "SUBJECT", "check, register: the subject (the file's name)"},
                {"--type", 0, "avro|json|protobuf",
                 "the type of FILE, if its name does not show it"},
                {"--reference", 0, "NAME=SUBJECT",
                 "resolve NAME in FILE to this subject, or with @V to this version; repeatable"},
                {"--force", 0, NULL, "register: even if check refuses it"},
                {"--level", 0, "LEVEL",
                 "config: the compatibility mode: NONE, or BACKWARD, FORWARD or FULL, each also "
                 "with _TRANSITIVE"},
                {"--meaning", 0, "refuse|report|off", "config: how to handle a semantic change"},
                {"--reset", 0, NULL, "config: restore the defaults"},
                {"--permanent", 0, NULL,
                 "delete: also remove the ids, which records may still use"},
                {"--user", 0, "NAME", "import: the user at URL"},
                {"--password-file", 0, "FILE", "import: that user's password"},
                {"--ca", 0, "FILE", "import: the certificates to trust for URL"},
                {"--topic", 0, NULL, "import: read the topic _schemas of the cluster at --brokers"},
                {"--brokers", 'b', "HOST:PORT", "import: that cluster"},
                CLIENT_OPTIONS,
                YES_OPTION,
                REGISTRY_OPTION,
                {"--settings", 0, "FILE", "the leat.lua that names the registry"},
                SERVER_OPTIONS,
                FORMAT_OPTIONS},
    .verbs = verbs,
    .lenient = "--yes --format",
    .run = schema_main,
};
