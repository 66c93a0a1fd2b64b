// SPDX-License-Identifier: Apache-2.0
//
// Reads a job's input offsets from its database, whether or not a server has it open.
#include "projections/jobfile_internal.h"

#define DROPPED                                                                                    \
    "NOT EXISTS (SELECT 1 FROM _leat_meta m, json_each(m.value, '$.nodes') node"                   \
    " WHERE m.name = 'plan' AND node.value ->> 'kind' = 'from'"                                    \
    " AND node.value ->> 'topic' = o.topic)"

#define LAST_OVERRIDE                                                                              \
    " FROM _leat_rulings r WHERE r.topic = o.topic AND what = 'resume' ORDER BY id DESC LIMIT 1"

static const char positions[] =
    "SELECT topic, partition, next, topic_id, NULL, " DROPPED ", NULL, epoch"
    " FROM _leat_offsets o"
    " ORDER BY topic, partition";
static const char ruled[] =
    "SELECT topic, partition, next, topic_id, (SELECT coalesce(who || ': ', '') || reason || ' ('"
    " || coalesce(result, 'when the job runs again') || ')'" LAST_OVERRIDE "), " DROPPED
    ", (SELECT result" LAST_OVERRIDE "), epoch FROM _leat_offsets o ORDER BY topic, partition";

int jobfile_inputs(const char *path, int (*each)(void *arg, const struct jobfile_input *in),
                   void *arg, struct err *e)
{
    struct db_stmt *s = NULL;
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc < 0)
        return err_wrap(e, rc, "%s", path);
    rc = db_prepare(db, ruled, &s, e);
    if (rc == LEAT_ESQL) // an older release's database lacks _leat_rulings
        rc = db_prepare(db, positions, &s, e);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct bytes id = db_column_blob(s, 3), text = db_column_text(s, 4);
        struct jobfile_input in = {.topic = (const char *)db_column_text(s, 0).p,
                                   .partition = (int32_t)db_column_int(s, 1),
                                   .next = db_column_int(s, 2),
                                   .epoch = (int32_t)db_column_int(s, 7),
                                   .dropped = db_column_int(s, 5) != 0,
                                   .result = (const char *)db_column_text(s, 6).p,
                                   .ruled = bytes_is_null(text) ? "" : (const char *)text.p};
        if (id.n == sizeof in.topic_id.b)
            memcpy(in.topic_id.b, id.p, id.n);
        rc = each(arg, &in);
    }
    db_stmt_free(s);
    db_close(db);
    return rc < 0 ? err_wrap(e, rc, "%s", path) : rc;
}
