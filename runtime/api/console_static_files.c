// SPDX-License-Identifier: Apache-2.0
//
// Serves the static files of the web console. They are embedded gzipped in the binary, and are
// inflated only for a client that does not accept gzip. A path that names no file gets index.html,
// whose script does the routing. With LEAT_CONSOLE_DIR, the current files of that directory are
// served instead.
#include <stdlib.h>

#include "runtime/api/route_helpers.h"
#include "runtime/console/assets.h"
#include "runtime/io/file.h"
#include "runtime/record/batch.h"

enum { INFLATED_BYTES_MAX = 4 << 20 };

static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'";

static const struct {
    const char *suffix, *type;
} types[] = {
    {".html", "text/html; charset=utf-8"},
    {".js", "text/javascript; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},
    {".json", "application/json"},
    {".svg", "image/svg+xml"},
};

static const char *type_of(const char *name)
{
    const char *suffix = strrchr(name, '.');

    for (size_t i = 0; suffix != NULL && i < ARRAY_LEN(types); i++)
        if (strcmp(suffix, types[i].suffix) == 0)
            return types[i].type;
    return NULL;
}

static bool serve_from_disk(struct http_call *c, const char *name)
{
    const char *dir = getenv("LEAT_CONSOLE_DIR");

    if (dir == NULL || dir[0] == 0 || strstr(name, "..") != NULL)
        return false;
    return io_file_load(arena_printf(&c->arena, "%s/%s", dir, name), SIZE_MAX, &c->answer.body,
                        NULL) == 0;
}

static bool serve_from_binary(struct http_call *c, const char *name)
{
    const char *accepted = http_header(c, "Accept-Encoding");
    const struct console_asset *a = console_assets;
    struct err e;

    while (a->name != NULL && strcmp(a->name, name) != 0)
        a++;
    if (a->name == NULL)
        return false;
    if (accepted != NULL && strstr(accepted, "gzip") != NULL) {
        http_answer_header(&c->answer, "Content-Encoding", "gzip");
        buf_append(&c->answer.body, a->gzipped, a->size);
    } else if (codec_inflate(CODEC_GZIP, bytes_of(a->gzipped, a->size), INFLATED_BYTES_MAX,
                             &c->answer.body, &e) != 0) {
        http_answer_failed(&c->answer, &e);
    }
    return true;
}

static bool serve(struct http_call *c, const char *name)
{
    c->answer.type = type_of(name);
    return c->answer.type != NULL && (serve_from_disk(c, name) || serve_from_binary(c, name));
}

static void console_file(struct http_call *c)
{
    const char *name = http_text(c, "file");
    bool served = (name != NULL && serve(c, name)) || serve(c, "index.html");

    ASSERT(served);
    c->answer.tagged = true;
    http_answer_header(&c->answer, "Content-Security-Policy", "%s", policy);
    http_answer_header(&c->answer, "Vary", "Accept-Encoding");
}

static void redirect_to_console(struct http_call *c)
{
    c->answer.status = 302;
    c->answer.type = "text/plain";
    http_answer_header(&c->answer, "Location", "/console/");
    buf_append_str(&c->answer.body, "The console is at /console/\n");
}

#define CONSOLE_ROUTE                                                                              \
    .verb = "GET", .scope = SCOPE_NONE, .console = true, .asset = true, .quick = true

const struct http_route route_root = {CONSOLE_ROUTE, .path = "/", .name = "root",
                                      .summary = "Redirects to the web console.",
                                      .handle = redirect_to_console};

const struct http_route route_console = {CONSOLE_ROUTE, .path = "/console", .name = "console",
                                         .summary = "The start page of the web console.",
                                         .handle = console_file};

const struct http_route route_console_file = {
    CONSOLE_ROUTE, .path = "/console/*file", .name = "console_file",
    .summary = "A page or a file of the web console.", .handle = console_file};
