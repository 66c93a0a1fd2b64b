// SPDX-License-Identifier: Apache-2.0
//
// Turns the imports of a .proto file into schema references. An import that --reference does not
// name belongs to the subject that the latest version refers to by that name, or else to the
// subject named after the import's path, as with Confluent's serializers. Its version is:
//
//   the file is on disk and registered       that version
//   the file is on disk and not registered   register: a new version; check: an error
//   the file is not on disk                  the version referred to so far, or else the latest
//
// Imported files are looked up in FILE.refs/ and in each directory of the file's path. An import
// stays registered even if the importing file is then refused. A reference may replace a built-in
// file (schema/protobuf/pb_builtin_files.c). `leat schema diff`, and check without a registry, use
// the files on disk.
#include "runtime/base/limits.h"
#include "runtime/cli/schema/cmd_schema.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/protobuf/protobuf.h"
#include "scripts/proto_files.h"

struct reference {
    const char *name, *subject;
    int32_t version;
};

struct resolver {
    struct schema_run *run;
    struct rest_client *client;
    const struct rest_client_schema *root;
    bool registers;
    struct reference done[SCHEMA_PARTS_MAX]; // the files on disk that have been resolved
    size_t n_done;
};

static int set_references(struct resolver *r, const char *subject, struct rest_client_schema *file,
                          struct err *e);

void schema_run_find_imports(struct schema_run *s, const char *file,
                             struct rest_client_schema *draft)
{
    const char *dot = strrchr(file, '.');
    struct arena *a = &s->api.arena;
    struct schema_text all;

    err_clear(&s->no_imports);
    if (dot == NULL ||
        proto_files_read(file, 0, arena_printf(a, "%.*s.refs", (int)(dot - file), file), a, &all,
                         &s->no_imports) != 0)
        return;
    draft->imports = all.parts;
    draft->n_imports = all.n_parts;
}

// Searches a JSON list of references for out->name.
static bool find_listed(struct resolver *r, const struct value *list, struct reference *out)
{
    struct arena *a = r->client->arena;
    struct value_object all = json_object_of(list, a);

    for (const struct value *v = all.values; all.n > 0 && v < all.values + all.n; v++) {
        const char *subject = json_get_text(v, "subject", NULL, a);

        if (subject != NULL && bytes_eq_str(json_get_bytes(v, "name", a), out->name)) {
            out->subject = subject;
            out->version = rest_client_number(r->client, v, "version");
            return true;
        }
    }
    return false;
}

static int resolve_local(struct resolver *r, struct bytes text, struct reference *ref,
                         struct err *e)
{
    struct rest_client_schema file = {.kind = SCHEMA_PROTOBUF, .text = text};
    struct rest_client *c = r->client;
    const char *find = rest_client_path(c, "/subjects/", ref->subject, "");
    struct remote_response a;

    TRY(set_references(r, ref->subject, &file, e));
    int rc = rest_client_post(c, find, &file, &a, e);

    bool is_new = rc == LEAT_ENOTFOUND;
    if (is_new && !r->registers)
        return err_set(e, LEAT_EINVAL,
                       "the subject %s does not have this file: register it first, or choose a "
                       "version with --reference %s=SUBJECT@VERSION",
                       ref->subject, ref->name);
    if (is_new) {
        rc = rest_client_post(c, rest_client_path(c, "/subjects/", ref->subject, "/versions"),
                              &file, &a, e);
        r->run->refused = rc == LEAT_ESCHEMA;
        if (rc == 0)
            rc = rest_client_post(c, find, &file, &a, e);
    }
    if (rc != 0)
        return rc;
    ref->version = rest_client_number(c, &a.json, "version");
    if (is_new)
        terminal_printf(stderr, "registered the import %s as %s@%d\n", ref->name, ref->subject,
                        ref->version);
    if (r->n_done < ARRAY_LEN(r->done))
        r->done[r->n_done++] = *ref;
    return 0;
}

static int resolve_remote(struct resolver *r, struct reference *ref, struct err *e)
{
    struct rest_client_schema latest = {.version = ref->version};
    const char *why = r->run->no_imports.text;
    int rc = ref->version != 0
                 ? 0
                 : rest_client_version(r->client, ref->subject, CATALOG_LATEST, &latest, e);

    if (rc == LEAT_ENOTFOUND)
        return err_set(e, LEAT_EINVAL, "no subject has this name%s%s: use --reference %s=SUBJECT",
                       why[0] != 0 ? ", and " : "", why, ref->name);
    ref->version = latest.version;
    if (rc == 0)
        terminal_printf(stderr, "the import %s is taken from %s@%d%s%s\n", ref->name, ref->subject,
                        ref->version, why[0] != 0 ? ", because " : "", why);
    return rc;
}

// Leaves the version 0 if the import needs no reference.
static int resolve(struct resolver *r, const struct value *earlier, struct reference *ref,
                   struct err *e)
{
    if (find_listed(r, &r->root->references, ref))
        return 0;
    for (size_t i = 0; i < r->n_done; i++) {
        if (strcmp(r->done[i].name, ref->name) == 0) {
            *ref = r->done[i];
            return 0;
        }
    }
    find_listed(r, earlier, ref);
    if (pb_import_is_builtin(ref->name))
        return 0;
    for (size_t i = 0; i < r->root->n_imports; i++)
        if (bytes_eq_str(r->root->imports[i].name, ref->name))
            return resolve_local(r, r->root->imports[i].text, ref, e);
    return resolve_remote(r, ref, e);
}

static int set_references(struct resolver *r, const char *subject, struct rest_client_schema *file,
                          struct err *e)
{
    struct arena *a = r->client->arena;
    struct rest_client_schema latest = {0};
    struct buf json = BUF_EMPTY;
    const char *const *paths;
    size_t n = 0;
    int rc = pb_imports(file->text, a, &paths, &n, e);

    if (rc == 0 && n > 0 && subject != NULL)
        rc = rest_client_version(r->client, subject, CATALOG_LATEST, &latest, e);
    if (rc != 0 && rc != LEAT_ENOTFOUND)
        return rc;
    rc = 0;
    buf_append_byte(&json, '[');
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct reference ref = {.name = paths[i], .subject = paths[i]};

        rc = resolve(r, &latest.references, &ref, e);
        if (rc != 0)
            err_wrap(e, rc, "the import %s", ref.name);
        if (rc != 0 || ref.version == 0)
            continue;
        json_put_open(&json, NULL, '{');
        json_put_text(&json, "name", ref.name);
        json_put_text(&json, "subject", ref.subject);
        json_put_int(&json, "version", ref.version);
        json_put_close(&json, '}');
    }
    json_put_close(&json, ']');

    struct bytes text = arena_move(a, &json);
    return rc != 0 ? rc : value_decode(FORMAT_JSON, text, a, &file->references, e);
}

int schema_run_refer_to_imports(struct schema_run *s, const char *subject, bool registers,
                                struct rest_client_schema *draft, struct err *e)
{
    struct rest_client_schema root = *draft;
    struct resolver r = {.run = s, .client = &s->client, .root = &root, .registers = registers};
    const struct schema *parsed;

    // Nothing is registered for an invalid file. This also rules out a cycle of imports.
    if (draft->n_imports > 0 && rest_client_parse(&s->client, draft, &parsed, e) != 0)
        return e->code;
    return set_references(&r, subject, draft, e);
}
