// SPDX-License-Identifier: Apache-2.0
#include "scripts/local_schema_files.h"

#include <dirent.h>
#include <stdlib.h>

#include "runtime/base/edited_text.h"
#include "runtime/base/heap.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/limits.h"
#include "runtime/record/json_text.h"
#include "runtime/schema/json_object.h"
#include "scripts/proto_files.h"
#include "scripts/sandbox/source.h"

const char *schema_files_path(const char *dir, const char *subject, int32_t version,
                              const char *suffix, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    buf_printf(&b, "%s/", dir);
    for (const char *c = subject; *c != 0; c++)
        buf_printf(&b, *c == '%' || *c == '/' ? "%%%02X" : "%c", *c);
    if (version != CATALOG_LATEST)
        buf_printf(&b, "@%d", version);
    buf_append_str(&b, suffix);

    return arena_move_str(a, &b);
}

// Detects a registry response, which would be a valid JSON Schema that accepts every value.
static bool is_registry_response(struct bytes text, struct arena *a)
{
    struct value json;

    if (value_decode(FORMAT_JSON, text, a, &json, NULL) != 0)
        return false;
    struct value_object members = json_object_of(&json, a);

    return json_object_text(&members, "schema").n > 0 &&
           json_object_find(&members, "type")->type == VALUE_MISSING;
}

static int copy_text(const char *path, struct bytes contents, struct arena *a, struct bytes *out,
                     struct err *e)
{
    struct bytes text = edited_text_skip_bom(contents);

    if (text.n == 0)
        return err_set(e, LEAT_EINVAL, "%s is empty", path);
    if (contents.n > SCHEMA_BYTES_MAX)
        return err_set(e, LEAT_EINVAL, "%s is larger than the %zu bytes that a schema may have",
                       path, (size_t)SCHEMA_BYTES_MAX);
    if (source_is_utf16(contents))
        return err_set(e, LEAT_EINVAL, "%s is saved as UTF-16: save it as UTF-8", path);
    *out = arena_copy(a, text);
    return 0;
}

int schema_files_text(const char *path, struct bytes contents, struct arena *a, struct bytes *out,
                      struct err *e)
{
    if (copy_text(path, contents, a, out, e) != 0)
        return LEAT_EINVAL;
    if (json_check_syntax(*out, a, e) != 0)
        return err_wrap(e, LEAT_EINVAL, "%s", path);
    if (is_registry_response(*out, a))
        return err_set(e, LEAT_EINVAL,
                       "%s is a registry request or response that wraps the schema: extract it "
                       "with `jq -r .schema`",
                       path);
    return 0;
}

// Reads one byte more than SCHEMA_BYTES_MAX, to detect a schema that is too large.
int schema_files_read_text(const char *path, enum schema_kind kind, struct arena *a,
                           struct bytes *out, struct err *e)
{
    uint8_t *room = heap_alloc(SCHEMA_BYTES_MAX + 1);
    struct bytes text = {.p = room};
    int rc = source_read(path, room, SCHEMA_BYTES_MAX + 1, &text.n, e);

    if (rc == 0)
        rc = (kind == SCHEMA_PROTOBUF ? copy_text : schema_files_text)(path, text, a, out, e);
    heap_free(room);
    return rc;
}

static int by_name(const void *a, const void *b)
{
    return bytes_cmp(((const struct schema_part *)a)->name, ((const struct schema_part *)b)->name);
}

static int read_parts(const char *dir, struct arena *a, struct schema_text *t, struct err *e)
{
    DIR *d = opendir(dir);
    struct schema_part *parts = arena_alloc(a, (SCHEMA_PARTS_MAX + 1) * sizeof *parts);
    int rc = 0;

    if (d == NULL)
        return 0;
    for (struct dirent *f; rc == 0 && t->n_parts <= SCHEMA_PARTS_MAX && (f = readdir(d)) != NULL;) {
        if (strcmp(f->d_name, ".") == 0 || strcmp(f->d_name, "..") == 0)
            continue;
        parts[t->n_parts].name = http_unescape(bytes_str(f->d_name), false, a);
        rc = schema_files_read_text(arena_printf(a, "%s/%s", dir, f->d_name), SCHEMA_JSON, a,
                                    &parts[t->n_parts++].text, e);
    }
    closedir(d);
    if (rc == 0)
        qsort(parts, t->n_parts, sizeof *parts, by_name);
    t->parts = parts;
    return rc;
}

int schema_files_read(const char *dir, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e)
{
    const char *references = schema_files_path(dir, subject, version, ".refs", a);
    struct schema_text *t = &out->text;

    *out = (struct catalog_entry){.text.kind = SCHEMA_AVRO};
    int rc = schema_files_read_text(schema_files_path(dir, subject, version, ".avsc", a), t->kind,
                                    a, &t->text, e);
    if (rc != LEAT_ENOTFOUND)
        return rc;
    t->kind = SCHEMA_JSON;
    rc = schema_files_read_text(schema_files_path(dir, subject, version, ".json", a), t->kind, a,
                                &t->text, e);
    if (rc != LEAT_ENOTFOUND)
        return rc != 0 ? rc : read_parts(references, a, t, e);
    return proto_files_read(schema_files_path(dir, subject, version, ".proto", a), strlen(dir) + 1,
                            references, a, t, e);
}
