// SPDX-License-Identifier: Apache-2.0
//
// The messages of pgoutput. Integers are big-endian, and their widths are in bytes. A name ends
// with a NUL.
//
//   'B'  commit LSN:8  time:8  xid:4
//   'C'  flags:1  commit LSN:8  end LSN:8  time:8
//   'R'  oid:4  schema  name  identity:1  n:2  n * (flags:1  name  type:4  modifier:4)
//   'I'  oid:4  'N' tuple
//   'U'  oid:4  ['K' or 'O' tuple]  'N' tuple
//   'D'  oid:4  'K' or 'O' tuple
//   'T'  n:4  options:1  n * oid:4
//   'M'  flags:1  LSN:8  prefix  length:4  content
//
//   tuple  n:2  n * ('n' for NULL, 'u' for unchanged, or 't' length:4 text)
//
// A 'K' tuple has the columns of the replica identity and NULL for the others. An 'O' tuple has the
// whole former row.
#include "runtime/connect/postgres/pgoutput.h"

// A read cursor. After the first error it is empty and all integers read as 0.
struct cursor {
    struct bytes rest;
    struct arena *arena;
    int rc;
};

static void fail(struct cursor *c, int rc)
{
    c->rest = BYTES_NULL;
    if (c->rc == 0)
        c->rc = rc;
}

static struct bytes read_bytes(struct cursor *c, size_t n)
{
    struct bytes head = bytes_of(c->rest.p, n);

    if (c->rc != 0 || n > c->rest.n) {
        fail(c, LEAT_EPROTO);
        return BYTES_NULL;
    }
    c->rest = bytes_of(c->rest.p + n, c->rest.n - n);
    return head;
}

static uint64_t read_int(struct cursor *c, size_t width)
{
    struct bytes b = read_bytes(c, width);
    uint64_t v = 0;

    for (size_t i = 0; i < b.n; i++)
        v = v << 8 | b.p[i];
    return v;
}

static int64_t read_time(struct cursor *c)
{
    return (int64_t)read_int(c, 8) / 1000 + PG_EPOCH_MS;
}

static const char *read_name(struct cursor *c)
{
    size_t n = c->rest.n > 0 ? strnlen((const char *)c->rest.p, c->rest.n) : 0;

    return (const char *)read_bytes(c, n + 1).p;
}

static bool read_tag(struct cursor *c, uint8_t tag)
{
    return c->rest.n > 0 && c->rest.p[0] == tag && read_int(c, 1) == tag;
}

// Allocates `n` items. Fails if the message has fewer than `n` bytes left, as `n` is then corrupt.
static void *allocate(struct cursor *c, size_t n, size_t size)
{
    void *items = n <= c->rest.n ? arena_try_alloc(c->arena, (n + 1) * size) : NULL;

    if (items == NULL)
        fail(c, n <= c->rest.n ? LEAT_ENOMEM : LEAT_EPROTO);
    return items;
}

static void read_tuple(struct cursor *c, struct pgoutput_tuple *t)
{
    t->n_cells = read_int(c, 2);
    t->cells = allocate(c, t->n_cells, sizeof *t->cells);
    t->unsent = allocate(c, t->n_cells, sizeof *t->unsent);
    for (size_t i = 0; i < t->n_cells && c->rc == 0; i++) {
        uint64_t tag = read_int(c, 1);

        t->unsent[i] = tag == 'u';
        t->cells[i] = tag == 't' ? read_bytes(c, read_int(c, 4)) : BYTES_NULL;
        if (tag != 't' && tag != 'u' && tag != 'n')
            fail(c, LEAT_EPROTO);
    }
}

static void read_change(struct cursor *c, struct pgoutput_message *m)
{
    m->oid = (uint32_t)read_int(c, 4);
    if (m->kind != PGOUTPUT_INSERT && (read_tag(c, 'K') || read_tag(c, 'O')))
        read_tuple(c, &m->old);
    if (m->kind != PGOUTPUT_DELETE && read_tag(c, 'N'))
        read_tuple(c, &m->row);
    if ((m->kind == PGOUTPUT_DELETE ? m->old.cells : m->row.cells) == NULL)
        fail(c, LEAT_EPROTO);
}

static void read_relation(struct cursor *c, struct pgoutput_message *m)
{
    struct pgoutput_relation *r = &m->relation;

    m->oid = (uint32_t)read_int(c, 4);
    r->schema = read_name(c);
    r->name = read_name(c);
    r->has_full_identity = read_int(c, 1) == 'f';
    r->n_columns = read_int(c, 2);
    r->columns = allocate(c, r->n_columns, sizeof *r->columns);
    for (size_t i = 0; i < r->n_columns && c->rc == 0; i++) {
        r->columns[i].is_key = (read_int(c, 1) & 1) != 0;
        r->columns[i].name = read_name(c);
        r->columns[i].type = (uint32_t)read_int(c, 4);
        r->columns[i].modifier = (int32_t)read_int(c, 4);
    }
}

static void read_truncate(struct cursor *c, struct pgoutput_message *m)
{
    m->n_truncated = read_int(c, 4);
    (void)read_int(c, 1);
    m->truncated = allocate(c, m->n_truncated, sizeof *m->truncated);
    for (size_t i = 0; i < m->n_truncated && c->rc == 0; i++)
        m->truncated[i] = (uint32_t)read_int(c, 4);
}

int pgoutput_decode(struct bytes in, struct arena *a, struct pgoutput_message *out, struct err *e)
{
    struct cursor c = {.rest = in, .arena = a};

    *out = (struct pgoutput_message){.kind = (enum pgoutput_kind)read_int(&c, 1)};
    switch (out->kind) {
    case PGOUTPUT_BEGIN:
        out->commit_lsn = read_int(&c, 8);
        out->time_ms = read_time(&c);
        out->xid = (uint32_t)read_int(&c, 4);
        break;
    case PGOUTPUT_COMMIT:
        (void)read_int(&c, 1);
        out->commit_lsn = read_int(&c, 8);
        out->end_lsn = read_int(&c, 8);
        out->time_ms = read_time(&c);
        break;
    case PGOUTPUT_RELATION:
        read_relation(&c, out);
        break;
    case PGOUTPUT_INSERT:
    case PGOUTPUT_UPDATE:
    case PGOUTPUT_DELETE:
        read_change(&c, out);
        break;
    case PGOUTPUT_TRUNCATE:
        read_truncate(&c, out);
        break;
    case PGOUTPUT_MESSAGE:
        out->transactional = (read_int(&c, 1) & 1) != 0;
        out->end_lsn = read_int(&c, 8);
        out->prefix = read_name(&c);
        out->content = read_bytes(&c, read_int(&c, 4));
        break;
    case PGOUTPUT_TYPE:
    case PGOUTPUT_ORIGIN:
        return 0;
    default:
        fail(&c, LEAT_EPROTO);
    }
    if (c.rest.n > 0)
        fail(&c, LEAT_EPROTO);
    if (c.rc != 0)
        return err_set(e, c.rc, "cannot decode a replication message of kind 0x%02x, %zu bytes: %s",
                       (unsigned)out->kind, in.n, err_name(c.rc));
    return 0;
}
