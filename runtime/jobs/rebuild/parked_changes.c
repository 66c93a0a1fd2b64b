// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/rebuild/parked_changes.h"

#include "projections/upgrade/current_rows.h"
#include "runtime/base/plural.h"
#include "runtime/record/keys/key_text.h"

enum { KEY_TEXT_BYTES = 80 };

struct tally {
    const struct plan *plan;
    const bool *nodes;
    int64_t count;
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
    t->count++;
    if (t->first_key[0] == 0 && key.n > 0)
        key_text_format(key, t->first_key, sizeof t->first_key);
}

int parked_changes_explain(struct store *s, const struct plan *p, const bool *nodes,
                           struct buf *out, struct err *e)
{
    struct tally t = {.plan = p, .nodes = nodes};
    int rc = out->n > 0 ? 0 : current_rows_each_parked(s, count_change, &t, e);

    if (rc == 0 && t.count > 0)
        buf_printf(out,
                   "outputs may keep an old key or get an update twice, because of %lld parked "
                   "change%s of rows%s%s (check what their readers have for those rows)",
                   COUNTED(t.count), t.first_key[0] != 0 ? ", first for the key " : "",
                   t.first_key);
    return rc;
}
