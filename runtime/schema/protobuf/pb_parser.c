// SPDX-License-Identifier: Apache-2.0
//
// Loads the embedded parser module, and with it libprotobuf, on first use, and calls it.
#include "runtime/schema/protobuf/pb_parser.h"

#include <ctype.h>
#include <pthread.h>

#include "runtime/base/base64.h"
#include "runtime/base/dynlib.h"
#include "runtime/base/limits.h"
#include "runtime/schema/protobuf/pb_descriptor_reader.h"
#include "runtime/schema/protobuf/pb_parser_module.h"

enum { FILES_MAX = SCHEMA_PARTS_MAX + 40 }; // references and built-in imports

#ifdef LEAT_PROTOBUF_PACKAGE
extern const unsigned char pb_parser_image[];
extern const size_t pb_parser_image_size;

// A failure is not cached, so that a server needs no restart after the package is installed.
static int load_module(pb_module_compile **out, struct err *e)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static pb_module_compile *compile;
    int rc = 0;

    pthread_mutex_lock(&lock);
    if (compile == NULL) {
        void *module = dynlib_open_image("leat-protobuf", pb_parser_image, pb_parser_image_size, e);

        if (!dynlib_bind(module, "leat_pb_compile", &compile))
            rc = err_wrap(e, LEAT_EUNSUPPORTED,
                          "Protobuf needs libprotobuf: install the package " LEAT_PROTOBUF_PACKAGE);
    }
    *out = compile;
    pthread_mutex_unlock(&lock);
    return rc;
}
#else
static int load_module(pb_module_compile **out, struct err *e)
{
    *out = NULL;
    return err_set(e, LEAT_EUNSUPPORTED,
                   "this leat was built without Protobuf: install the packages libprotoc-dev and "
                   "g++, and build it again");
}
#endif

struct run {
    const struct schema_text *text;
    struct arena *arena;
    struct pb_compiled *out;
};

// A .proto text with a declaration has a `;` or a `{`, so it is never valid base64.
static struct pb_module_file file_of(struct bytes text, struct arena *a)
{
    struct bytes decoded;

    if (text.n > 0 && base64_read(text, a, &decoded))
        return (struct pb_module_file){decoded.p, decoded.n, true};
    return (struct pb_module_file){text.p, text.n, false};
}

// Of two parts with one name, takes the later, which is nearer to the schema itself.
static bool find_import(void *arg, const char *path, struct pb_module_file *out)
{
    const struct run *r = arg;
    struct bytes text = pb_builtin_text(path, r->arena);

    for (size_t i = 0; i < r->text->n_parts; i++)
        if (bytes_eq_str(r->text->parts[i].name, path))
            text = r->text->parts[i].text;
    *out = file_of(text, r->arena);
    return !bytes_is_null(text);
}

static void keep_output(void *arg, enum pb_module_output what, const void *p, size_t n)
{
    const struct run *r = arg;
    struct bytes copy = arena_copy(r->arena, bytes_of(p, n));

    ASSERT(what == PB_OUTPUT_SOURCE || r->out->n_linked <= FILES_MAX);
    if (what == PB_OUTPUT_SOURCE)
        r->out->source = copy;
    else
        r->out->linked[r->out->n_linked++] = copy;
}

static int run_module(struct run *r, bool link, struct err *e)
{
    struct pb_module_call call = {.root = file_of(r->text->text, r->arena),
                                  .names_max = SCHEMA_NAMES_MAX,
                                  .files_max = FILES_MAX,
                                  .find = link ? find_import : NULL,
                                  .emit = keep_output,
                                  .arg = r};
    pb_module_compile *compile;
    int rc = load_module(&compile, e);

    if (rc != 0)
        return rc;
    *r->out = (struct pb_compiled){
        .linked = arena_alloc(r->arena, (FILES_MAX + 1) * sizeof(struct bytes)),
        .binary = call.root.binary};
    if (compile(&call))
        return 0;
    // The message may quote the input, and may be cut inside a character.
    for (char *c = call.error; *c != 0; c++)
        if (iscntrl((unsigned char)*c))
            *c = ' ';
    return err_set(e, LEAT_EINVAL, "%.*s", (int)bytes_utf8_prefix(bytes_str(call.error)),
                   call.error);
}

int pb_parser_run(const struct schema_text *t, struct arena *a, struct pb_compiled *out,
                  struct err *e)
{
    return run_module(&(struct run){t, a, out}, true, e);
}

int pb_imports(struct bytes text, struct arena *a, const char *const **paths, size_t *n,
               struct err *e)
{
    struct schema_text t = {.kind = SCHEMA_PROTOBUF, .text = text};
    struct pb_compiled file;
    struct pb_raw path;

    if (text.n > SCHEMA_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "the schema has %zu bytes, and the limit is %d", text.n,
                       SCHEMA_BYTES_MAX);

    int rc = run_module(&(struct run){&t, a, &file}, false, e);
    if (rc != 0)
        return rc;

    const char **all = arena_alloc(a, (pb_raw_count(file.source, D_FILE_IMPORT) + 1) * sizeof *all);
    for (*n = 0; pb_raw_next(&file.source, D_FILE_IMPORT, &path); ++*n)
        all[*n] = (const char *)arena_copy(a, path.b).p;
    *paths = all;
    return 0;
}
