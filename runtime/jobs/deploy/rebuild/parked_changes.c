// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/parked_changes.h"

#include "projections/deploy/current_rows.h"
#include "runtime/base/plural.h"
#include "runtime/record/keys/key_text.h"
#include "runtime/record/value.h"

enum { KEY_TEXT_BYTES = 256 };

struct tally {
    const struct plan *plan;
    const bool *nodes;
    int64_t count;
    int first_node;
    char first_key[KEY_TEXT_BYTES];
};

static int find_node(const struct plan *p, struct bytes id)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (bytes_eq_str(id, p->nodes[i].id))
            return i;
    return -1;
}

// An entry is the id of a node, which a slash and a suffix may follow.
static int node_of_entry(const struct plan *p, struct bytes entry)
{
    int node = find_node(p, entry);
    size_t n = entry.n;

    while (n > 0 && entry.p[n - 1] != '/')
        n--;
    return node >= 0 || n == 0 ? node : find_node(p, bytes_of(entry.p, n - 1));
}

static void count_change(void *arg, struct bytes entry, struct bytes key)
{
    struct tally *t = arg;
    int node = node_of_entry(t->plan, entry);

    if (node < 0 || !t->nodes[node] || t->plan->nodes[node].kind != NODE_CHANGES)
        return;
    if (t->count++ > 0)
        return;
    t->first_node = node;
    if (key.n > 0)
        key_text_format(key, t->first_key, sizeof t->first_key);
}

int parked_changes_explain(struct store *s, const struct plan *p, const bool *nodes,
                           struct buf *out, struct err *e)
{
    struct tally t = {.plan = p, .nodes = nodes};
    int rc = out->n > 0 ? 0 : current_rows_each_parked(s, count_change, &t, e);

    if (rc != 0 || t.count == 0)
        return rc;
    buf_printf(out,
               "outputs may keep an old key or get an update twice, because of %lld parked "
               "change%s, first at line %d for the key ",
               COUNTED(t.count), p->nodes[t.first_node].line);
    json_write_text(bytes_str(t.first_key), out);
    buf_append_str(out, " (check what their readers have for the keys of those dead letters)");
    return 0;
}
