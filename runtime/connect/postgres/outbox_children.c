// SPDX-License-Identifier: Apache-2.0
//
// Tracks the tables that inherit from an outbox with children = "include". Unlike a partition, a
// child is not published with its parent, so events are missed until it is added to the
// publication. The note TABLE_CHILDREN lists the children that are read without a gap:
//
//   <oid:entry>   a child, with its state in the publication
//   <oid@LSN>     a former child, whose changes below that LSN are still to be read
//
// A child that the note lacks is accepted if it has never had a row, or if it has been read since
// its creation, by polling or through the publication. Otherwise the job stops.
//
// So it stops if "include" is set when the children already have rows. A publication FOR ALL TABLES
// has each child from its creation, but leat must see the child before it is dropped.
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

static bool is_tracked(const struct pg_table *t)
{
    return t->with_children && !t->kind->keyed;
}

static const char *tag(struct pg_session *v, const struct pg_member *m)
{
    return arena_printf(&v->scratch, "<%u:%d%s>", m->oid, m->published, m->entry);
}

int outbox_children_gap(struct pg_session *v, struct pg_session_table *t, const char **why,
                        struct err *e)
{
    const char *note = buf_cstr(&t->notes[TABLE_CHILDREN]);

    for (int i = 1; i < t->n_entries && is_tracked(&t->table) && t->notes[TABLE_READ].n > 0; i++) {
        const struct pg_member *m = &t->table.members[i];
        bool is_new =
            note[0] != 0 && strstr(note, arena_printf(&v->scratch, "<%u:", m->oid)) == NULL;

        if (strstr(note, tag(v, m)) != NULL ||
            (is_new && (v->plan->polls || m->published) && m->from_creation))
            continue;
        int rc = pg_conn_row(
            v->conn, arena_printf(&v->scratch, "select where pg_relation_size(%u) > 0", m->oid),
            &v->scratch, NULL, 0, e);
        if (rc == 1)
            *why = arena_printf(&v->scratch,
                                "has the child %s, which got rows while it was not read", m->name);
        if (rc != 0)
            return rc < 0 ? rc : 0;
    }
    return 0;
}

bool outbox_children_next(const char **note, uint32_t *oid, uint64_t *until)
{
    const char *at = strchr(*note, '<');
    char *end;

    if (at == NULL)
        return false;
    *oid = (uint32_t)strtoul(at + 1, &end, 10);
    *until = *end == '@' ? strtoull(end + 1, NULL, 10) : UINT64_MAX;
    *note = end;
    return true;
}

void outbox_children_store(struct pg_session *v, struct pg_session_table *t, uint64_t server_lsn)
{
    struct buf *note = &t->notes[TABLE_CHILDREN];
    const char *before = arena_strdup(&v->scratch, buf_cstr(note));
    uint32_t oid;
    uint64_t until;

    if (t->partitioned) // outbox_partitions.c keeps the note
        return;
    buf_clear(note);
    if (!is_tracked(&t->table))
        return;
    buf_append_byte(note, '+'); // not empty, even without children
    for (int i = 1; i < t->n_entries; i++)
        buf_append_str(note, tag(v, &t->table.members[i]));
    while (!v->plan->polls && outbox_children_next(&before, &oid, &until)) {
        until = until < server_lsn ? until : server_lsn;
        if (until > v->lsn &&
            strstr(buf_cstr(note), arena_printf(&v->scratch, "<%u:", oid)) == NULL)
            buf_printf(note, "<%u@%llu>", oid, (unsigned long long)until);
    }
}
