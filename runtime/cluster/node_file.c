// SPDX-License-Identifier: Apache-2.0
//
// The file `node` is one JSON object, which is replaced by write, sync and rename.
#include "runtime/cluster/node_file.h"

#include <errno.h>
#include <stdio.h>

#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/io/file.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

#define NODE_FILE_FORMAT VERSION_OF(NODE_FILE)
enum { NODE_FILE_BYTES_MAX = 4096 };

static void put_uuid(struct buf *out, const char *name, struct uuid id)
{
    char text[UUID_TEXT_SIZE];

    uuid_text(id, text);
    json_put_text(out, name, text);
}

void node_file_write_json(const struct node_file *f, const char *name, struct buf *out)
{
    json_put_open(out, name, '{');
    json_put_int(out, "format", NODE_FILE_FORMAT);
    json_put_int(out, "node", f->id.number);
    put_uuid(out, "disk", f->id.disk);
    put_uuid(out, "cluster", f->cluster);
    put_uuid(out, "origin", f->origin);
    json_put_int(out, "starts", f->starts);
    json_put_int(out, "process", (int64_t)f->process);
    json_put_bool(out, "recorded", f->is_recorded);
    json_put_bool(out, "founder", f->is_founder);
    json_put_bool(out, "has_log", f->has_log);
    json_put_bool(out, "refused", f->is_refused);
    json_put_int(out, "founders", f->n_founders);
    json_put_int(out, "recovered_ms", f->recovered_ms);
    json_put_close(out, '}');
}

static bool get_uuid(const struct value *object, const char *name, struct arena *a,
                     struct uuid *out)
{
    return uuid_parse(bytes_str(json_get_text(object, name, "", a)), out) == 0;
}

bool node_file_read_json(const struct value *object, struct arena *a, struct node_file *out)
{
    int64_t number = json_get_int(object, "node", -1, a);
    int64_t n_founders = json_get_int(object, "founders", -1, a);

    *out = (struct node_file){.id.number = (int32_t)number,
                              .starts = json_get_int(object, "starts", -1, a),
                              .process = (uint64_t)json_get_int(object, "process", 0, a),
                              .is_recorded = json_get_flag(object, "recorded", a),
                              .is_founder = json_get_flag(object, "founder", a),
                              .has_log = json_get_flag(object, "has_log", a),
                              .is_refused = json_get_flag(object, "refused", a),
                              .n_founders = (int32_t)n_founders,
                              .recovered_ms = json_get_int(object, "recovered_ms", -1, a)};
    return number >= 0 && number < INT32_MAX && n_founders >= 0 &&
           n_founders <= CLUSTER_NODES_MAX && out->starts >= 0 && out->starts < INT64_MAX &&
           out->recovered_ms >= 0 && out->recovered_ms < INT64_MAX &&
           get_uuid(object, "disk", a, &out->id.disk) &&
           get_uuid(object, "cluster", a, &out->cluster) &&
           get_uuid(object, "origin", a, &out->origin);
}

static int parse(const char *path, struct bytes text, struct node_file *out, struct err *e)
{
    struct value root;
    struct arena a;
    int rc = 0;

    arena_init(&a);
    int64_t format = value_decode(FORMAT_JSON, text, &a, &root, NULL) == 0
                         ? json_get_int(&root, "format", 0, &a)
                         : 0;
    if (format > NODE_FILE_FORMAT) {
        rc = err_set(e, LEAT_EUNSUPPORTED,
                     "%s was written by a newer leat (format %lld, this version supports %d): use "
                     "the newer leat",
                     path, (long long)format, NODE_FILE_FORMAT);
    } else if (format < 1 || !node_file_read_json(&root, &a, out) || out->id.number == 0) {
        rc = err_set(e, LEAT_ECORRUPT,
                     "%s is damaged: empty the data directory, and the cluster fills it again",
                     path);
    }
    arena_deinit(&a);
    return rc;
}

int node_file_load(const char *data_dir, struct node_file *out, struct err *e)
{
    char *path = heap_printf("%s/" NODE_FILE_NAME, data_dir);
    struct buf text = BUF_EMPTY;
    int rc = io_file_load(path, NODE_FILE_BYTES_MAX, &text, e);

    if (rc == 0) {
        rc = parse(path, buf_bytes(&text), out, e);
    }
    buf_deinit(&text);
    heap_free(path);
    return rc;
}

int node_file_store(const char *data_dir, const struct node_file *f, struct err *e)
{
    char *path = heap_printf("%s/" NODE_FILE_NAME, data_dir);
    char *temporary = heap_printf("%s.tmp", path);
    struct buf text = BUF_EMPTY;

    ASSERT(f->id.number > 0);
    node_file_write_json(f, NULL, &text);
    buf_append_byte(&text, '\n');

    int rc = io_file_store(temporary, buf_bytes(&text), e);
    if (rc == 0 && rename(temporary, path) != 0) {
        rc = err_errno(e, errno, "cannot replace %s", path);
    }
    if (rc == 0) {
        rc = io_file_sync(data_dir, e);
    }
    buf_deinit(&text);
    heap_free(temporary);
    heap_free(path);
    return rc;
}
