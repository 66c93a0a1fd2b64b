// SPDX-License-Identifier: Apache-2.0
//
// All that a plan was made from, in one piece: plan.code. It is stored in job files. It is a list
// of items, and an item is four texts, each after its length in four bytes, big-endian:
//
//   kind       name       path       content
//   "job"      ""         its file   the source
//   "module"   its name   its file   the source
//   "param"    ""         ""         name=value; only those that the job has asked for
#include "runtime/base/endian.h"
#include "scripts/host/script_host.h"

enum { KIND, NAME, PATH, CONTENT, TEXTS };

static void put_item(struct buf *out, const char *kind, const char *name, const char *path,
                     struct bytes content)
{
    struct bytes texts[TEXTS] = {bytes_str(kind), bytes_str(name), bytes_str(path), content};

    for (int i = 0; i < TEXTS; i++) {
        buf_append_be32(out, (uint32_t)texts[i].n);
        buf_append_bytes(out, texts[i]);
    }
}

struct bytes packed_write(struct script *s)
{
    struct buf out = BUF_EMPTY;

    put_item(&out, "job", "", s->host.file, s->source);
    for (const struct script_module *m = s->modules; m != NULL; m = m->next)
        put_item(&out, "module", m->name, m->path, m->source);
    for (size_t i = 0; s->host.params[i] != NULL; i++)
        if (s->host.params_used[i])
            put_item(&out, "param", "", "", bytes_str(s->host.params[i]));
    struct bytes code = arena_copy(&s->arena, buf_bytes(&out));
    buf_deinit(&out);
    return code;
}

static bool take_item(struct bytes *rest, struct arena *a, struct bytes texts[TEXTS])
{
    for (int i = 0; i < TEXTS; i++) {
        if (rest->n < 4 || load_be32(rest->p) > rest->n - 4)
            return false;
        texts[i] = arena_copy(a, bytes_of(rest->p + 4, load_be32(rest->p)));
        *rest = bytes_of(rest->p + 4 + texts[i].n, rest->n - 4 - texts[i].n);
    }
    return true;
}

int packed_read(struct script *s, struct bytes code, struct err *e)
{
    size_t n = 0, items_max = code.n / (TEXTS * sizeof(uint32_t));
    const char **params = arena_zalloc(&s->arena, (items_max + 1) * sizeof *params);
    struct script_module **last = &s->modules;
    struct bytes t[TEXTS];

    s->host.params = params;
    while (code.n > 0 || bytes_is_null(s->source)) {
        if (!take_item(&code, &s->arena, t))
            return err_set(e, LEAT_ECORRUPT, "the stored code of the job cannot be read");
        if (bytes_eq_str(t[KIND], "job")) {
            s->host.file = (const char *)t[PATH].p;
            s->source = t[CONTENT];
        } else if (bytes_eq_str(t[KIND], "param")) {
            params[n++] = (const char *)t[CONTENT].p;
        } else {
            *last = arena_alloc(&s->arena, sizeof **last);
            **last = (struct script_module){.name = (const char *)t[NAME].p,
                                            .path = (const char *)t[PATH].p,
                                            .source = t[CONTENT]};
            last = &(*last)->next;
        }
    }
    return 0;
}
