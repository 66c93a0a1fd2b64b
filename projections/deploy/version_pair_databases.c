// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/version_pair_databases.h"

#include <sqlite3.h>
#include <stdarg.h>
#include <stdlib.h>

#include "projections/stored_numbers.h"
#include "runtime/db/db_query.h"

static const char *first_value(struct pair *p, const char *format, va_list args)
{
    const char *text = NULL;

    if (p->err.code != 0)
        return NULL;
    char *sql = sqlite3_vmprintf(format, args);
    int rc = sql != NULL ? db_query_text(p->db, sql, NULL, p->arena, &text, &p->err)
                         : err_set(&p->err, LEAT_ENOMEM, "no memory for a statement");
    sqlite3_free(sql);
    return rc == 1 ? text : NULL;
}

void pair_run(struct pair *p, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)first_value(p, format, args);
    va_end(args);
}

int64_t pair_int(struct pair *p, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    const char *text = first_value(p, format, args);
    va_end(args);
    return text != NULL ? strtoll(text, NULL, 10) : 0;
}

const char *pair_text(struct pair *p, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    const char *text = first_value(p, format, args);
    va_end(args);
    return text;
}

const char *pair_columns(struct pair *p, const char *table, bool only_key)
{
    return pair_text(p,
                     "SELECT group_concat(format('\"%%w\"', a.name))"
                     " FROM pragma_table_info(%Q, 'old') a JOIN pragma_table_info(%Q, 'main') b"
                     " USING (name) WHERE a.pk >= %d",
                     table, table, only_key);
}

void pair_open(struct pair *p, const char *new_path, const char *old_path, enum db_mode mode,
               struct arena *a)
{
    *p = (struct pair){.arena = a};
    if (db_open(&p->db, new_path, &(struct db_options){.mode = mode}, &p->err) != 0)
        return;
    db_set_policy(p->db, NULL);
    (void)sqlite3_limit(db_handle(p->db), SQLITE_LIMIT_ATTACHED, 1);
    p->err.code = numbers_define_function(p->db, &p->err);
    pair_run(p, "ATTACH %Q AS old", old_path);
    pair_run(p, "PRAGMA foreign_keys = OFF");
    if (p->err.code == 0)
        p->err.code = db_begin(p->db, &p->err);
}

int pair_close(struct pair *p, struct err *e)
{
    int rc = p->err.code != 0 ? err_set(e, p->err.code, "%s", p->err.text) : db_commit(p->db, e);

    db_close(p->db);
    return rc;
}
