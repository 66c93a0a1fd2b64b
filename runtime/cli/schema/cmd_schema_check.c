// SPDX-License-Identifier: Apache-2.0
//
// leat schema check, register and diff: compatibility checks of a schema that is read from a file.
//
// The first of these that is available checks the compatibility. The report's format is the same:
//
//   the server              POST /v1/schemas/S/check, which also checks jobs and lists groups
//   a registry              its compatibility result, plus a local comparison of its versions
//   the project's file      the local comparison only
//
// It is an error if a configured registry does not respond, or if there is nothing to compare with:
// a CI pipeline must not pass because its registry is down.
#include <sys/stat.h>

#include "runtime/base/edited_text.h"
#include "runtime/cli/output.h"
#include "runtime/cli/schema/cmd_schema.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/registry/schema_review.h"
#include "runtime/cli/whole_file.h"
#include "runtime/base/limits.h"
#include "runtime/io/fs.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "scripts/local_schema_files.h"

// --- the file ---

// Derives the schema type from the file's extension. Returns false for an unknown extension.
static bool kind_by_name(const char *file, enum schema_kind *out)
{
    const char *dot = strrchr(file, '.');

    for (enum schema_kind k = 0; dot != NULL && schema_kind_names[k] != NULL; k++) {
        if (strcmp(dot, schema_run_extension(k)) == 0) {
            *out = k;
            return true;
        }
    }
    return false;
}

// Appends one `--reference NAME=SUBJECT` option as JSON. If there is a schema registry, looks up
// the subject's version number, since not all registries accept "latest".
static int put_reference(struct schema_run *s, const char *word, struct buf *out, struct err *e)
{
    const char *equals = strchr(word, '='), *subject;
    struct rest_client_schema target;
    int rc;

    if (equals == NULL || equals == word)
        return err_set(e, LEAT_EUSAGE,
                       "--reference expects NAME=SUBJECT or NAME=SUBJECT@VERSION, not \"%s\"",
                       word);
    if (s->client.send != NULL)
        rc = schema_run_fetch(s, equals + 1, &subject, &target, e);
    else
        rc = schema_run_split(s, equals + 1, &subject, &target.version, e);
    if (rc != 0)
        return err_wrap(e, rc, "--reference %s", word);
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "name", bytes_of(word, (size_t)(equals - word)));
    json_put_text(out, "subject", subject);
    json_put_int(out, "version", target.version != 0 ? target.version : CATALOG_LATEST);
    json_put_close(out, '}');
    return 0;
}

static int read_references(struct schema_run *s, struct value *out, struct err *e)
{
    struct arena *a = &s->api.arena;
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;
    const char *word;

    buf_append_byte(&json, '[');
    for (size_t i = 0; (word = args_nth(s->args, "--reference", i)) != NULL; i++)
        TRY(put_reference(s, word, &json, e));
    json_put_close(&json, ']');
    return value_decode(FORMAT_JSON, arena_copy(a, buf_bytes(&json)), a, out, e);
}

static int read_draft(struct schema_run *s, const char *file, struct rest_client_schema *out,
                      struct err *e)
{
    const char *type = args_get(s->args, "--type", NULL);
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    *out = (struct rest_client_schema){0};
    if (type != NULL)
        TRY(rest_client_kind(bytes_str(type), &out->kind, e));
    else if (!kind_by_name(file, &out->kind))
        return err_set(
            e, LEAT_EUSAGE,
            "%s does not end in .avsc, .json or .proto: use --type avro, json or protobuf", file);
    TRY(whole_file_read(file, SCHEMA_BYTES_MAX, &text, e));
    if (out->kind == SCHEMA_PROTOBUF) {
        out->text =
            arena_copy(&s->api.arena, edited_text_skip_bom(bytes_of(buf_cstr(&text), text.n)));
        schema_run_find_imports(s, file, out);
    } else {
        TRY(schema_files_text(file, buf_bytes(&text), &s->api.arena, &out->text, e));
    }
    return read_references(s, &out->references, e);
}

// Gets the subject from --subject, or else from the file name without its extension.
static int subject_of(struct schema_run *s, const char *file, const char **out, struct err *e)
{
    const char *slash = strrchr(file, '/'), *name = slash != NULL ? slash + 1 : file;
    const char *dot = strrchr(name, '.');
    SCOPED(buf_deinit) struct buf stem = BUF_EMPTY;
    int32_t version;

    *out = args_get(s->args, "--subject", NULL);
    if (*out != NULL)
        return (*out)[0] != 0 ? 0 : err_set(e, LEAT_EUSAGE, "--subject is empty");
    if (dot == NULL || dot == name)
        return err_set(e, LEAT_EUSAGE, "cannot derive a subject from the name %s: use --subject",
                       file);
    for (const char *p = name; p < dot; p++) {
        bool is_slash = strncmp(p, "%2F", 3) == 0, is_percent = strncmp(p, "%25", 3) == 0;

        buf_append_byte(&stem, is_slash ? '/' : (uint8_t)*p);
        p += is_slash || is_percent ? 2 : 0;
    }
    return schema_run_split(s, arena_strdup(&s->api.arena, buf_cstr(&stem)), out, &version, e);
}

static int file_by_subject(struct catalog *c, const char *subject, int32_t version, struct arena *a,
                           struct catalog_entry *out, struct err *e)
{
    int rc = schema_files_read(SCHEMA_RUN_DIR, subject, version, a, out, e);

    (void)c;
    if (rc != LEAT_ENOTFOUND)
        return rc;
    return err_set(e, rc, "no registry is configured, and there is no file %s, .json or .proto",
                   schema_files_path(SCHEMA_RUN_DIR, subject, version, ".avsc", a));
}

// Finds the schema registry. If none is configured, uses the local schema files instead, and leaves
// the reason in `e`.
static int connect_or_use_files(struct schema_run *s, struct err *e)
{
    static const struct catalog_ops ops = {.by_subject = file_by_subject};
    int rc = schema_run_connect(s, e);

    if (rc != LEAT_ENOTFOUND)
        return rc;
    s->files.ops = &ops;
    s->client.catalog = &s->files;
    return 0;
}

static int parse_project_file(struct schema_run *s, const char *subject, int32_t version,
                              const struct schema **out, struct err *e)
{
    struct catalog_entry entry;
    int rc = file_by_subject(&s->files, subject, version, &s->api.arena, &entry, e);

    return rc == 0 ? schema_parse(&entry.text, SCHEMA_AS_STORED, &s->api.arena, out, e) : rc;
}

// --- getting a review ---

struct proposal {
    const char *file, *subject;
    struct rest_client_schema draft;
    struct err no_registry; // the error from looking for a schema registry, if none was found
};

static int proposal_read(struct schema_run *s, bool registers, struct proposal *p, struct err *e)
{
    *p = (struct proposal){.file = s->operands[0]};
    int rc = connect_or_use_files(s, e);

    p->no_registry = *e;
    if (rc == 0)
        rc = read_draft(s, p->file, &p->draft, e);
    if (rc == 0)
        rc = subject_of(s, p->file, &p->subject, e);
    if (rc != 0 || p->draft.kind != SCHEMA_PROTOBUF || s->client.send == NULL)
        return rc;
    rc = schema_run_refer_to_imports(s, p->subject, registers, &p->draft, e);
    return rc == 0 ? 0 : err_wrap(e, rc, "%s", p->file);
}

// Returns whether there is a leat server to run the check. A server on the default HTTP port does
// not count: it may be unrelated to the intended registry.
static bool finds_server(struct schema_run *s)
{
    const struct args *a = s->args;

    if (args_has(a, "--settings") || endpoint_option(a, "--registry", "LEAT_REGISTRY") != NULL)
        return false;
    bool is_named = endpoint_option(a, "--http", "LEAT_HTTP") != NULL;

    return (is_named || s->client.send != NULL) &&
           endpoint_http(a, &s->api.arena, &s->api.at, NULL) == 0 &&
           (is_named || s->api.at.token != NULL);
}

static int review_by_server(struct schema_run *s, const struct proposal *p, struct err *e)
{
    const char *path = api_client_path(&s->api, "/v1/schemas/", bytes_str(p->subject), "/check");
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    rest_client_put_request(&p->draft, "type", &body);
    int rc = api_client_request(&s->api, path, buf_bytes(&body), e);

    return rc == 0 ? value_write_json(&s->api.root, &s->json, e) : rc;
}

static bool is_same_file(const char *a, const char *b)
{
    struct fs *fs = fs_posix();
    struct fs_stat x, y;

    return fs->look(fs, a, &x, NULL) == 0 && fs->look(fs, b, &y, NULL) == 0 && fs_same(&x, &y);
}

static int review_by_files(struct schema_run *s, const struct proposal *p, struct review *r,
                           const char **project_file, struct err *e)
{
    struct arena *a = &s->api.arena;
    const struct schema *older, *next;

    TRY(rest_client_parse(&s->client, &p->draft, &next, e));
    int rc = parse_project_file(s, p->subject, CATALOG_LATEST, &older, e);
    if (rc != 0 && rc != LEAT_ENOTFOUND)
        return rc;
    enum schema_kind kind = rc == 0 ? older->source.kind : p->draft.kind;

    *project_file = schema_files_path(SCHEMA_RUN_DIR, p->subject, CATALOG_LATEST,
                                      schema_run_extension(kind), a);
    if (rc != 0 || is_same_file(*project_file, p->file))
        return err_set(
            e, LEAT_ECONNECT,
            "it is a valid schema, but there is nothing to compare it with: %s %s, and %s",
            *project_file, rc != 0 ? "does not exist" : "is the same file", p->no_registry.text);
    return review_local(r, a, p->subject, older, next, e);
}

// Checks the proposed schema for compatibility, and stores the report in s->json.
static int get_review(struct schema_run *s, const struct proposal *p, struct err *e)
{
    const char *project_file = NULL;
    struct review r;
    int rc;

    if (finds_server(s)) {
        rc = review_by_server(s, p, e);
        // Fall back to the registry: the server may be gone although its admin.json remains.
        if (rc != LEAT_ECONNECT || s->client.send == NULL)
            return err_wrap(e, rc, "%s", p->file);
    }
    rc = s->client.send != NULL ? review_remote(&r, &s->client, p->subject, &p->draft, e)
                                : review_by_files(s, p, &r, &project_file, e);
    if (rc != 0)
        return err_wrap(e, rc, "%s", p->file);
    json_put_open(&s->json, NULL, '{');
    review_put(&r, &s->json);
    json_put_text(&s->json, "file", project_file);
    json_put_text(&s->json, "jobs", NULL);
    json_put_text(&s->json, "groups", NULL);
    json_put_close(&s->json, '}');
    return 0;
}

// --- printing the review ---

// Prints the differences between two schemas as a table. `columns` must start with "field".
static void print_changes(struct schema_run *s, const struct value *result,
                          const char *const *columns, size_t n)
{
    struct api_client *q = &s->api;
    struct value_array rows = api_client_array(q, result, "changes");
    bool is_text = schema_run_is_text(s);

    if (rows.n == 0 && is_text)
        return;
    struct table_print *t = table_print_new(columns, n);
    struct table_style style = output_style(s->args);
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < rows.n * n; i++) {
        struct bytes cell = json_get_bytes(&rows.items[i / n], columns[i % n], &q->arena);

        if (is_text && i % n == 0 && cell.n == 0)
            cell = BYTES_LIT("(the schema)");
        if (is_text && strcmp(columns[i % n], "verdict") == 0 && bytes_eq_str(cell, "refused"))
            cell = BYTES_LIT("REFUSED");
        table_print_cell(t, cell, false);
    }
    style.width = 0; // never truncate a cell; let the terminal wrap long lines
    table_print_append(t, &style, &text);
    fputs(buf_cstr(&text), stdout);
    if (json_get_flag(result, "incomplete", &q->arena))
        fprintf(stderr, "only the first %d changes of each kind are listed\n", FINDINGS_MAX);
}

static void print_heading(struct schema_run *s, const struct value *review)
{
    struct api_client *q = &s->api;
    struct bytes file = json_get_bytes(review, "file", &q->arena);
    size_t n = api_client_array(q, review, "versions").n;
    const char *against = arena_printf(&q->arena, "%zu version%s", n, n == 1 ? "" : "s");

    if (file.n > 0)
        against = arena_printf(&q->arena, "no registry, so compared with %.*s", BYTES_FMT(file));
    else if (n == 0)
        against = "a new subject";
    terminal_printf(stdout, "%s (%s, %s): %s\n", api_client_text(q, review, "subject"), against,
                    api_client_text(q, review, "level"), api_client_text(q, review, "summary"));
}

static void print_readers(struct schema_run *s, const struct value *review)
{
    struct api_client *q = &s->api;
    struct value job_list = json_get(review, "jobs", &q->arena);
    struct value_array jobs = json_rows_of(job_list, &q->arena);
    struct value_array groups = api_client_array(q, review, "groups");

    if (jobs.n == 0)
        puts(value_is_nil(&job_list) ? "no server was queried for affected jobs and groups"
                                     : "no job uses this subject");
    for (const struct value *j = jobs.items; j < jobs.items + jobs.n; j++)
        terminal_printf(stdout, "job %s: %s\n", json_get_text(j, "job", NULL, s->client.arena),
                        json_get_text(j, "outcome", NULL, s->client.arena));
    for (const struct value *g = groups.items; g < groups.items + groups.n; g++)
        terminal_printf(stdout,
                        "group %s reads the topic %s; the fields that it needs are unknown\n",
                        json_get_text(g, "group", NULL, s->client.arena),
                        json_get_text(g, "topic", NULL, s->client.arena));
}

static void print_review(struct schema_run *s)
{
    static const char *const columns[] = {"field", "change", "verdict", "why"};
    struct value review = schema_run_result(s);
    struct value_array messages = api_client_array(&s->api, &review, "messages");
    bool is_text = schema_run_is_text(s);

    if (args_has(s->args, "--json"))
        return;
    if (is_text)
        print_heading(s, &review);
    print_changes(s, &review, columns, ARRAY_LEN(columns));
    for (size_t i = 0; i < messages.n; i++)
        if (messages.items[i].type == VALUE_TEXT)
            terminal_printf(is_text ? stdout : stderr, "the registry reports: %.*s\n",
                            BYTES_FMT(messages.items[i].s));
    if (is_text)
        print_readers(s, &review);
}

static bool is_refused(struct schema_run *s)
{
    struct value review = schema_run_result(s);
    struct value refused = json_get(&review, "refused", &s->api.arena);

    return refused.type != VALUE_BOOL || refused.b;
}

int schema_run_check(struct schema_run *s, struct err *e)
{
    struct proposal p;

    TRY(proposal_read(s, false, &p, e));
    TRY(get_review(s, &p, e));
    s->refused = is_refused(s);
    print_review(s);
    return 0;
}

// Registers the schema, then looks up its version, since not every registry returns that.
static int register_draft(struct schema_run *s, const struct proposal *p, struct err *e)
{
    struct rest_client *c = &s->client;
    const char *find = rest_client_path(c, "/subjects/", p->subject, "");
    const char *add =
        rest_client_path(c, "/subjects/", p->subject,
                         args_has(s->args, "--force") ? "/versions?force=true" : "/versions");
    struct remote_response a;
    int rc = rest_client_post(c, find, &p->draft, &a, e);
    bool is_new = rc == LEAT_ENOTFOUND;

    if (is_new && (rc = rest_client_post(c, add, &p->draft, &a, e)) == 0)
        rc = rest_client_post(c, find, &p->draft, &a, e);
    s->refused = rc == LEAT_ESCHEMA;
    if (rc != 0)
        return err_wrap(e, rc, "%s", p->file);
    int32_t version = rest_client_number(c, &a.json, "version"),
            id = rest_client_number(c, &a.json, "id");

    buf_clear(&s->json);
    json_put_open(&s->json, NULL, '{');
    json_put_text(&s->json, "subject", p->subject);
    json_put_bool(&s->json, "refused", false);
    json_put_int(&s->json, "version", version);
    json_put_int(&s->json, "id", id);
    json_put_bool(&s->json, "new", is_new);
    json_put_close(&s->json, '}');
    if (schema_run_is_text(s))
        terminal_printf(stdout,
                        is_new ? "registered %s@%d with id %d\n"
                               : "already registered as %s@%d with id %d\n",
                        p->subject, version, id);
    return 0;
}

// Checks the schema before registering it, since an external registry does not check leat's jobs.
int schema_run_register(struct schema_run *s, struct err *e)
{
    bool force = args_has(s->args, "--force");
    struct proposal p;
    int rc = proposal_read(s, true, &p, e);

    if (rc == 0 && !force)
        rc = get_review(s, &p, e);
    if (rc != 0 || force || !is_refused(s))
        return rc == 0 ? register_draft(s, &p, e) : rc;
    s->refused = true;
    print_review(s);
    if (schema_run_is_text(s))
        puts("nothing was registered; add a new field next to the old one, or use --force");
    return 0;
}

// --- diff ---

static bool is_file(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && !S_ISDIR(st.st_mode);
}

// Reads one side of a diff. `word` is a file if it has a schema extension or such a file exists;
// otherwise it is a subject.
static int read_side(struct schema_run *s, const char *word, const struct schema **out,
                     struct err *e)
{
    struct rest_client_schema one;
    enum schema_kind kind;
    const char *subject;
    int32_t version;

    if (kind_by_name(word, &kind) || strcmp(word, "-") == 0 || is_file(word)) {
        TRY(read_draft(s, word, &one, e));
        if (one.kind == SCHEMA_PROTOBUF && one.imports == NULL && s->client.send != NULL)
            TRY(err_wrap(e, schema_run_refer_to_imports(s, NULL, false, &one, e), "%s", word));
    } else if (s->client.send != NULL) {
        TRY(schema_run_fetch(s, word, &subject, &one, e));
    } else {
        TRY(schema_run_split(s, word, &subject, &version, e));
        return parse_project_file(s, subject, version != 0 ? version : CATALOG_LATEST, out, e);
    }
    return err_wrap(e, rest_client_parse(&s->client, &one, out, e), "%s", word);
}

int schema_run_diff(struct schema_run *s, struct err *e)
{
    static const char *const columns[] = {"field", "change"};
    const struct schema *older = NULL, *newer = NULL;

    TRY(connect_or_use_files(s, e));
    TRY(read_side(s, s->operands[0], &older, e));
    TRY(read_side(s, s->operands[1], &newer, e));
    json_put_open(&s->json, NULL, '{');
    json_put_text(&s->json, "older", s->operands[0]);
    json_put_text(&s->json, "newer", s->operands[1]);
    review_put_changes(older, newer, &s->api.arena, &s->json);
    json_put_close(&s->json, '}');
    if (args_has(s->args, "--json"))
        return 0;
    struct value result = schema_run_result(s), rows = json_get(&result, "changes", &s->api.arena);

    print_changes(s, &result, columns, ARRAY_LEN(columns));
    if (value_count(&rows) == 0 && schema_run_is_text(s))
        puts("no field differs in name, type, default, unit or doc");
    return 0;
}
