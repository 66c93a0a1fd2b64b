// SPDX-License-Identifier: Apache-2.0
#include "runtime/datadir/admin.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/buf.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/client/remote_access.h"

enum { ADMIN_BYTES_MAX = 64 * 1024 };

static void write_cluster(const struct admin_cluster *c, struct buf *text)
{
    json_put_string(text, "settings", bytes_str(c->settings));
    json_put_open(text, "client_files", '[');
    for (size_t i = 0; i < c->n_client_files; i++)
        json_put_text(text, NULL, c->client_files[i]);
    json_put_close(text, ']');
}

static void write_other_registry(const struct remote_access *r, struct buf *text)
{
    json_put_open(text, "other_registry", '{');
    json_put_text(text, "url", r->url);
    json_put_text(text, "user", r->user);
    json_put_text(text, "password_file", r->password_file);
    json_put_text(text, "ca", r->ca);
    json_put_close(text, '}');
}

// Made beside and renamed: whoever reads it reads it whole.
int admin_write(const char *data_dir, const struct admin *admin, struct err *e)
{
    char *path = heap_printf(PATH_ADMIN, data_dir), *beside = heap_printf("%s.new", path);
    struct buf text = BUF_EMPTY;
    int rc = 0;

    json_put_open(&text, NULL, '{');
    json_put_text(&text, "http", admin->http);
    json_put_string(&text, "kafka", bytes_str(admin->kafka));
    if (admin->registry != NULL)
        json_put_text(&text, "registry", admin->registry);
    if (admin->public_http != NULL)
        json_put_text(&text, "public_http", admin->public_http);
    if (admin->public_kafka != NULL)
        json_put_text(&text, "public_kafka", admin->public_kafka);
    if (admin->other_registry != NULL)
        write_other_registry(admin->other_registry, &text);
    if (admin->cluster != NULL)
        write_cluster(admin->cluster, &text);
    json_put_text(&text, "token", admin->token);
    buf_append_str(&text, "}\n");
    (void)unlink(beside);
    if (!io_file_write(beside, buf_bytes(&text), PLAIN_NEW | PLAIN_PRIVATE))
        rc = err_errno(e, errno, "%s", beside);
    else if (rename(beside, path) != 0)
        rc = err_errno(e, errno, "%s", path);
    buf_deinit(&text);
    heap_free(path);
    heap_free(beside);
    return rc;
}

void admin_remove(const char *data_dir)
{
    char *path = heap_printf(PATH_ADMIN, data_dir);

    (void)unlink(path);
    heap_free(path);
}

static const struct admin_cluster *parse_cluster(const struct value *root, struct arena *a)
{
    struct admin_cluster *c = arena_zalloc(a, sizeof *c);
    struct value files = json_get(root, "client_files", a), file;
    struct value_iter it;
    struct bytes name;

    c->settings = json_get_text(root, "settings", NULL, a);
    if (c->settings == NULL || !value_is_array(&files))
        return NULL;
    c->client_files = arena_alloc(a, ((size_t)value_count(&files) + 1) * sizeof *c->client_files);
    value_iter_init(&it, &files, a);
    while (value_iter_next(&it, &name, &file, NULL) == 1 && file.type == VALUE_TEXT)
        c->client_files[c->n_client_files++] = (const char *)arena_copy(a, file.s).p;
    return c;
}

static const struct remote_access *parse_other_registry(const struct value *root, struct arena *a)
{
    struct remote_access *r = arena_alloc(a, sizeof *r);
    struct value v = json_get(root, "other_registry", a);

    *r = (struct remote_access){.url = json_get_text(&v, "url", NULL, a),
                                .user = json_get_text(&v, "user", NULL, a),
                                .password_file = json_get_text(&v, "password_file", NULL, a),
                                .ca = json_get_text(&v, "ca", NULL, a)};
    return r->url != NULL ? r : NULL;
}

static int parse(struct bytes text, struct arena *a, struct admin *out, struct err *e)
{
    struct value root, http, token;
    int rc = value_decode(FORMAT_JSON, text, a, &root, e);

    if (rc == 0)
        rc = value_member(&root, BYTES_LIT("http"), a, &http, e);
    if (rc == 0)
        rc = value_member(&root, BYTES_LIT("token"), a, &token, e);
    if (rc == 0 && (http.type != VALUE_TEXT || token.type != VALUE_TEXT))
        rc = err_set(e, LEAT_EDECODE, "unexpected format");
    if (rc != 0)
        return rc;
    out->http = (const char *)arena_copy(a, http.s).p;
    out->kafka = json_get_text(&root, "kafka", NULL, a);
    out->registry = json_get_text(&root, "registry", NULL, a);
    out->public_http = json_get_text(&root, "public_http", NULL, a);
    out->public_kafka = json_get_text(&root, "public_kafka", NULL, a);
    out->other_registry = parse_other_registry(&root, a);
    out->token = (const char *)arena_copy(a, token.s).p;
    out->cluster = parse_cluster(&root, a);
    return 0;
}

int admin_read(const char *data_dir, struct arena *a, struct admin *out, struct err *e)
{
    const char *path = arena_printf(a, PATH_ADMIN, data_dir);
    char *text = arena_alloc(a, ADMIN_BYTES_MAX);
    int fd = open(path, O_RDONLY | O_CLOEXEC), rc;
    struct stat is;
    ssize_t n;

    if (fd < 0)
        return err_errno(e, errno, "%s", path);
    n = fstat(fd, &is) == 0 ? read(fd, text, ADMIN_BYTES_MAX) : -1;
    (void)close(fd);
    if (n < 0)
        return err_errno(e, errno, "%s", path);
    rc = parse(bytes_of(text, (size_t)n), a, out, e);
    out->is_private = (is.st_mode & (S_IRWXG | S_IRWXO)) == 0;
    if (!out->is_private)
        out->cluster = NULL;
    return rc != 0 ? err_wrap(e, rc, "%s", path) : 0;
}

bool admin_is_stale(const char *data_dir)
{
    char *path = heap_printf(PATH_LOCK, data_dir);
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool unlocked =
        fd < 0 ? errno == ENOENT : fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type == F_UNLCK;

    if (fd >= 0)
        (void)close(fd);
    heap_free(path);
    return unlocked && !fail_switch("stale_admin_file_trusted");
}
