// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/export/response_spool.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/tmpdir.h"
#include "runtime/http/http_internal.h"
#include "runtime/io/file.h"
#include "runtime/io/fs.h"

enum {
    PIECE_BYTES = 256 << 10,
    // Limit ALL_FILES_GIB_MAX (Queries, GiB): The files of all exports. They also take at
    // most half of the disk's free space, after a reserve of 1 GiB or a tenth of a smaller disk.
    // Beyond that, an export gets status 507.
    ALL_FILES_GIB_MAX = 8,
    RESERVE_BYTES = 1 << 30,
    RESERVE_SHARE = 10, // the reserve is at most this fraction of the disk
};

struct response_spool {
    struct http_server *server;
    int fd;
    int64_t size, sent;
};

int64_t response_spool_room(const struct http_server *server)
{
    const char *dir = server->config.spool_dir;
    struct fs *fs = fs_posix();
    int64_t total, available;

    if (dir == NULL || fs->space(fs, dir, &total, &available, NULL) != 0)
        return 0;
    return available - MIN(RESERVE_BYTES, total / RESERVE_SHARE);
}

static int append(struct response_spool *s, struct buf *body, struct err *e)
{
    const char *dir = s->server->config.spool_dir;
    int64_t n = (int64_t)body->n, all = atomic_fetch_add(&s->server->spooled_bytes, n) + n;

    s->size += n;
    if (all > (int64_t)ALL_FILES_GIB_MAX << 30 || all + n > response_spool_room(s->server))
        return err_set(e, LEAT_ENOSPC,
                       "the export has no room after %" PRId64 " MiB, since all exports together "
                       "may take %d GiB and half of the server's spare disk space: try again "
                       "later, select fewer rows, or read them in pages",
                       s->size >> 20, ALL_FILES_GIB_MAX);
    if (s->fd < 0 && (s->fd = tmpdir_open_unnamed(dir)) < 0)
        return err_errno(e, errno, "cannot create the file of an export in the data directory");
    int rc = failpoint("export_write");
    if (rc != 0)
        return err_set(e, rc, "failpoint export_write");
    rc = io_file_append(s->fd, "the file of an export", buf_bytes(body), e);
    buf_clear(body);
    return rc;
}

int response_spool_spill(struct response_spool **s, struct http_call *c, struct err *e)
{
    if (c->answer.body.n < PIECE_BYTES)
        return 0;
    if (*s == NULL) {
        *s = heap_alloc(sizeof **s);
        **s = (struct response_spool){.server = c->server, .fd = -1};
    }
    return append(*s, &c->answer.body, e);
}

void response_spool_free(struct response_spool *s)
{
    if (s == NULL)
        return;
    if (s->fd >= 0)
        (void)close(s->fd);
    s->server->spooled_bytes -= s->size;
    heap_free(s);
}

static int64_t send_piece(struct http_stream *stream, void *arg)
{
    struct response_spool *s = arg;
    int64_t n = MIN(PIECE_BYTES, s->size - s->sent);
    struct buf piece = BUF_EMPTY;

    if (failpoint("export_read") != 0 || io_file_read(s->fd, s->sent, (size_t)n, &piece, NULL) != 0)
        http_stream_end(stream, "failed", "the file of the export cannot be read");
    else if (http_stream_write(stream, buf_bytes(&piece)))
        s->sent += n;
    if (s->sent == s->size)
        http_stream_end(stream, "done", "the export is complete");
    buf_deinit(&piece);
    return 0;
}

static void on_done(void *arg)
{
    response_spool_free(arg);
}

int response_spool_send(struct response_spool *s, struct http_call *c, struct err *e)
{
    int rc = append(s, &c->answer.body, e);

    buf_deinit(&c->answer.body);
    if (rc != 0) {
        response_spool_free(s);
        return rc;
    }
    if (!fail_switch("export_without_length"))
        http_answer_header(&c->answer, "Content-Length", "%" PRId64, s->size);
    http_stream_feed(c, &(struct http_feed){send_piece, on_done, s, c->answer.type});
    return 0;
}
