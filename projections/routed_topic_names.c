// SPDX-License-Identifier: Apache-2.0
#include "projections/routed_topic_names.h"

#include "projections/jobfile_internal.h"
#include "runtime/db/db_query.h"

struct listing {
    void (*each)(void *arg, const char *topic);
    void *arg;
};

// Leaves out the patterns, whose counts are stored in the same way.
static void list_topic(void *arg, const char *topic)
{
    const struct listing *l = arg;

    if (strchr(topic, '*') == NULL)
        l->each(l->arg, topic);
}

static int list_relayed(void *arg, struct db_stmt *s)
{
    list_topic(arg, (const char *)db_column_text(s, 0).p);
    return 0;
}

static int list_topics(struct db *db, struct listing *l, struct err *e)
{
    int rc = db_each(db, "SELECT DISTINCT topic FROM _leat_relay", NULL, list_relayed, l, e);

    return rc != 0 ? rc : numbers_each(db, NUMBER_ROUTED, list_topic, l, e);
}

int routed_topic_names(struct store *shadow, struct primary_file *primary,
                       void (*each)(void *arg, const char *topic), void *arg, struct err *e)
{
    struct listing l = {each, arg};
    int rc = list_topics(jobfile_of(shadow)->db, &l, e);

    return rc != 0 ? rc : list_topics(primary_file_db(primary), &l, e);
}
