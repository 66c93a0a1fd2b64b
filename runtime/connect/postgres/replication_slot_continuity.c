// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/replication_slot_continuity.h"

#include <stdlib.h>
#include <string.h>

// A slot behind our stored LSN is normal, since the server saves its position only periodically.
static enum pg_verdict check_slot(const struct pg_facts *f)
{
    if (!f->slot.exists)
        return PG_SLOT_GONE;
    if (f->slot.invalid)
        return PG_SLOT_INVALID;
    if (f->slot.confirmed > f->spool.lsn)
        return PG_SLOT_AHEAD;
    if (f->other_publication)
        return PG_OTHER_PUBLICATION;
    return f->stuck != NULL ? PG_SLOT_STUCK : PG_CONTINUE;
}

enum pg_verdict continuity_check(const struct pg_facts *f)
{
    bool same_database = strcmp(f->spool.database, f->server.database) == 0;
    bool same_method = strcmp(f->spool.slot, f->server.slot) == 0;

    if (f->slot.foreign)
        return PG_SLOT_FOREIGN;
    if (f->slot.active)
        return PG_SLOT_IN_USE;
    if (f->spool.lsn == 0) // nothing read yet; an existing slot is ours if we stored its name
        return f->slot.exists && !(same_database && same_method) ? PG_SLOT_UNCLAIMED : PG_BEGIN;
    if (!same_database)
        return PG_OTHER_DATABASE;
    if (f->spool.timeline != f->server.timeline && f->fork < f->newest)
        return PG_OTHER_TIMELINE;
    if (f->went_back || f->server.lsn < f->newest)
        return PG_WENT_BACK;
    if (!same_method)
        return PG_OTHER_METHOD;
    if (f->server.slot[0] != 0)
        return check_slot(f);
    return f->restored ? PG_RESTORED : PG_CONTINUE;
}

// A slot is on disk when its creation returns, so no crash takes it back to before that.
bool continuity_lacks(const struct pg_landmark *known, uint64_t from, uint64_t to)
{
    if (known->kind == LANDMARK_SLOT)
        return from < known->lsn;
    return known->kind == LANDMARK_COMMIT && from <= known->lsn && known->lsn < to;
}

bool continuity_contradicts(const struct pg_landmark *known, uint64_t read,
                            const struct pg_landmark *commit)
{
    if (known->kind == LANDMARK_COMMIT && commit->lsn == known->lsn)
        return commit->xid != known->xid || commit->time_ms != known->time_ms;
    return known->lsn <= commit->lsn && commit->lsn < read;
}

uint64_t continuity_lsn(const char *text)
{
    char *end;
    uint64_t high = strtoull(text, &end, 16);

    return *end == '/' ? high << 32 | strtoull(end + 1, NULL, 16) : 0;
}

// Each line of a history file has a timeline id, the LSN at which it ended, and a reason.
uint64_t continuity_fork(const char *history, uint32_t timeline)
{
    for (const char *line = history; line != NULL && *line != 0; line = strchr(line + 1, '\n')) {
        char *end;

        if (strtoul(line, &end, 10) == timeline)
            return continuity_lsn(end);
    }
    return 0;
}
