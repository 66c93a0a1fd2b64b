// SPDX-License-Identifier: Apache-2.0
//
// leat schema pull: downloads schemas into the project, in the layout that local_schema_files.h
// reads. Each file is replaced atomically. Stale files from an earlier pull of the subject are
// removed: the files of other schema types, and the files of schemas that are no longer
// referenced.
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_text.h"
#include "runtime/cli/schema/cmd_schema.h"
#include "runtime/base/limits.h"
#include "runtime/log/checkpoint.h"
#include "runtime/record/json_put.h"
#include "scripts/local_schema_files.h"

struct pull {
    struct fs *fs;
    struct arena *arena;
    const char *subject;
    int32_t version;         // the schema version in the file names, or CATALOG_LATEST
    struct schema_text text; // the schema's text, with the schemas that it references
    const char *parts;       // the directory for the referenced schemas, SUBJECT.refs
    bool changed;            // a file has been written or removed
};

static const char *path_of(const struct pull *p, const char *suffix)
{
    return schema_files_path(SCHEMA_RUN_DIR, p->subject, p->version, suffix, p->arena);
}

static const char *path_of_part(const struct pull *p, size_t i)
{
    const char *name = (const char *)arena_copy(p->arena, p->text.parts[i].name).p;

    return schema_files_path(p->parts, name, CATALOG_LATEST, "", p->arena);
}

static int write_text(struct pull *p, const char *path, struct bytes text, struct err *e)
{
    SCOPED(buf_deinit) struct buf now = BUF_EMPTY, before = BUF_EMPTY;
    int rc = 0;

    json_pretty_print(text, SCHEMA_BYTES_MAX, &now);
    if (file_read(p->fs, ".", path, &before, NULL) != 0 ||
        !bytes_eq(buf_bytes(&before), buf_bytes(&now))) {
        rc = file_replace(p->fs, ".", path, buf_bytes(&now), false, e);
        p->changed = true;
    }
    return rc;
}

static int remove_if_stale(void *arg, const char *name)
{
    struct pull *p = arg;
    const char *path = arena_printf(p->arena, "%s/%s", p->parts, name);

    for (size_t i = 0; i < p->text.n_parts; i++)
        if (strcmp(path, path_of_part(p, i)) == 0)
            return 0;
    p->changed = true;
    return p->fs->unlink(p->fs, path, NULL);
}

static int write_parts(struct pull *p, struct err *e)
{
    int rc = p->text.n_parts > 0 ? p->fs->mkdir(p->fs, p->parts, e) : 0;

    for (size_t i = 0; i < p->text.n_parts && rc == 0; i++)
        rc = write_text(p, path_of_part(p, i), p->text.parts[i].text, e);
    if (rc != 0)
        return rc;
    rc = p->fs->list(p->fs, p->parts, remove_if_stale, p, NULL);
    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? 0 : err_set(e, rc, "%s: %s", p->parts, err_name(rc));
    return p->text.n_parts == 0 ? p->fs->rmdir(p->fs, p->parts, e) : 0;
}

// Inlines the references of an Avro schema. Those of other types stay separate, in out->parts.
static int inline_references(struct rest_client *c, const struct rest_client_schema *one,
                             struct schema_text *out, struct err *e)
{
    SCOPED(buf_deinit) struct buf resolved = BUF_EMPTY;
    const struct schema *parsed;

    TRY(rest_client_parse(c, one, &parsed, e));
    *out = parsed->source;
    if (one->kind == SCHEMA_AVRO && out->n_parts > 0) {
        schema_print(parsed, SCHEMA_RESOLVED, &resolved);
        *out =
            (struct schema_text){SCHEMA_AVRO, arena_copy(c->arena, buf_bytes(&resolved)), NULL, 0};
    }
    return 0;
}

static int pull_one(struct rest_client *c, const char *subject, int32_t version, struct buf *json,
                    struct err *e)
{
    struct pull p = {.fs = fs_posix(), .arena = c->arena, .subject = subject, .version = version};
    struct rest_client_schema one;

    TRY(rest_client_explain(c, subject, rest_client_version(c, subject, version, &one, e), e));
    const char *file = path_of(&p, schema_run_extension(one.kind));

    p.parts = path_of(&p, ".refs");
    int rc = inline_references(c, &one, &p.text, e);
    if (rc == LEAT_EINVAL && one.kind == SCHEMA_PROTOBUF)
        rc = e->code = LEAT_EUNSUPPORTED;
    if (rc == 0)
        rc = p.fs->mkdir(p.fs, SCHEMA_RUN_DIR, e);
    if (rc == 0)
        rc = write_parts(&p, e);
    if (rc == 0)
        rc = write_text(&p, file, p.text.text, e);
    for (enum schema_kind k = 0; rc == 0 && schema_kind_names[k] != NULL; k++)
        if (k != one.kind)
            rc = p.fs->unlink(p.fs, path_of(&p, schema_run_extension(k)), e);
    if (rc != 0)
        return err_wrap(e, rc, "%s", subject);
    json_put_open(json, NULL, '{');
    json_put_text(json, "subject", subject);
    json_put_int(json, "version", one.version);
    json_put_text(json, "file", file);
    json_put_text(json, "state", p.changed ? "written" : "unchanged");
    json_put_close(json, '}');
    return 0;
}

// Downloads the latest schema of every subject. A Protobuf schema that leat cannot parse is skipped
// with a note, since a registry may hold it only for other clients.
static int pull_all(struct schema_run *s, struct err *e)
{
    struct rest_client client = s->client;
    SCOPED(arena_deinit) struct arena arena = {0};
    const char **names;
    int rc = rest_client_subjects(&s->client, &names, e);

    client.arena = &arena;
    for (; rc == 0 && *names != NULL; names++) {
        rc = pull_one(&client, *names, CATALOG_LATEST, &s->json, e);
        if (rc == LEAT_EUNSUPPORTED) {
            terminal_warning(CODE("result-incomplete"), "skipped %s", e->text);
            rc = 0;
        }
        arena_reset(&arena);
    }
    return rc;
}

int schema_run_pull(struct schema_run *s, struct err *e)
{
    static const char *const columns[] = {"subject", "version", "file", "state", NULL};
    const char *subject;
    int32_t version;

    buf_append_byte(&s->json, '[');
    int rc = s->n_operands == 0 ? pull_all(s, e) : 0;

    for (size_t i = 0; i < s->n_operands && rc == 0; i++) {
        rc = schema_run_split(s, s->operands[i], &subject, &version, e);
        if (rc == 0)
            rc =
                pull_one(&s->client, subject, version != 0 ? version : CATALOG_LATEST, &s->json, e);
    }
    json_put_close(&s->json, ']');
    if (rc == 0)
        schema_run_print_rows(s, columns);
    return rc;
}
