// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/error_blame.h"

#include "runtime/base/array.h"

// Stray rows get a new grace period only after an hour without any, so they cannot slow the others.
enum { GRACE_MS = LEAT_TESTING ? 2000 : 60 * 1000, GRACE_RENEWAL_MS = 3600 * 1000 };

// Types such as tsvector and ltree report a syntax error.
bool blame_is_unparsable(const char *state)
{
    return strncmp(state, "22", 2) == 0 || strcmp(state, "42601") == 0;
}

enum blame blame_of(const struct pg_connection *conn, int rc)
{
    // The first prefix of the SQLSTATE that matches decides.
    static const struct {
        const char *prefix;
        enum blame blame;
    } states[] = {
        {"2200H", BLAME_UNKNOWN}, // a sequence is used up
        {"22", BLAME_ROW},        // data exception
        {"23", BLAME_ROW},        // integrity constraint violation
        {"21000", BLAME_ROW},     // a key occurs twice
        {"54000", BLAME_ROW},     // a value is too large for an index
        {"55P03", BLAME_LOCK},    // lock timeout
        {"08", BLAME_SERVER},     // connection exception
        {"25", BLAME_SERVER},     // invalid transaction state, such as read-only
        {"40", BLAME_SERVER},     // deadlock
        {"42501", BLAME_SERVER},  // insufficient privilege
        {"53", BLAME_SERVER},     // insufficient resources
        {"57", BLAME_SERVER},     // operator intervention
        {"58", BLAME_SERVER},     // I/O error
        {"XX001", BLAME_SERVER},  // corrupt data
        {"XX002", BLAME_SERVER},  // corrupt index
    };
    const char *state = pg_conn_sqlstate(conn), *routine = pg_conn_error_routine(conn);
    bool is_raised = strcmp(routine, "exec_stmt_raise") == 0; // PL/pgSQL can raise any SQLSTATE

    if (rc != LEAT_ESQL)
        return rc >= 0 ? BLAME_NONE : BLAME_SERVER;
    if (strcmp(routine, "ExecFindPartition") == 0)
        return BLAME_PARTITION;
    for (size_t i = 0; i < ARRAY_LEN(states); i++)
        if (strncmp(state, states[i].prefix, strlen(states[i].prefix)) == 0)
            return is_raised && states[i].blame != BLAME_ROW ? BLAME_UNKNOWN : states[i].blame;
    return BLAME_UNKNOWN;
}

void blame_begin(struct blame_history *h, size_t n_targets)
{
    while (h->n_streaks < 2 * n_targets)
        ARRAY_PUSH(h->streaks, h->n_streaks, h->cap_streaks, (struct blame_streak){0});
    for (size_t i = 0; i < h->n_streaks; i++)
        h->streaks[i] = (struct blame_streak){.before = h->streaks[i].before};
}

struct blame_streak *blame_streak(struct blame_history *h, int target, bool deletes)
{
    return &h->streaks[2 * target + deletes];
}

void blame_commit(struct blame_streak *s, int64_t rows)
{
    s->before = s->accepts || (rows > 0 && s->rejected == 0) ? 0 : s->before + s->unproven;
}

bool blame_awaits_partition(struct blame_history *h, int64_t now)
{
    if (now >= h->grace_renews)
        h->grace_ends = now + GRACE_MS;
    h->grace_renews = now + GRACE_RENEWAL_MS;
    return now < h->grace_ends;
}
