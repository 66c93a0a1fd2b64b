// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/resumed_topics.h"

#include <string.h>

#include "projections/jobfile.h"
#include "runtime/io/file.h"
#include "runtime/plan/changelogs/keyed_outputs.h"

static bool has_topic(const struct plan *p, int n_nodes, const char *topic)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + n_nodes; n++)
        if (n->kind == NODE_TO && strcmp(n->to.topic, topic) == 0)
            return true;
    return false;
}

// Tests whether the database at `path`, or that of another version, has written to the topic.
static bool was_written(const char *path, const char *topic)
{
    struct arena a = {0};
    const char *slash = strrchr(path, '/'), **names;
    const char *dir = slash != NULL ? arena_printf(&a, "%.*s", (int)(slash - path), path) : NULL;
    bool is_listed = dir != NULL && io_file_list(dir, &a, &names, &(struct err){0}) == 0;
    bool found = false;

    for (; is_listed && *names != NULL && !found; names++)
        if (strcmp(*names + strspn(*names, "0123456789"), ".db") == 0)
            found = jobfile_has_written(arena_printf(&a, "%s/%s", dir, *names), topic);
    arena_deinit(&a);
    return found;
}

void resumed_topics_explain(const struct plan *old, const struct plan *p, const char *path,
                            struct buf *out)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (n->kind != NODE_TO || has_topic(p, i, n->to.topic) ||
            has_topic(old, old->n_nodes, n->to.topic) ||
            !plan_keys_destination(p, true, n->to.topic) ||
            plan_keys_destination(old, true, n->to.topic) || !was_written(path, n->to.topic))
            continue;
        buf_printf(out,
                   "%stopic %s (line %d) gets no tombstones for the rows that have gone since the "
                   "job last wrote it, so it may keep their keys: write to a new topic, unless "
                   "this one has been deleted meanwhile",
                   out->n > 0 ? "; " : "", n->to.topic, n->line);
    }
}
