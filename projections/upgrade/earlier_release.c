// SPDX-License-Identifier: Apache-2.0
#include "projections/upgrade/earlier_release.h"

#include "projections/restore/restore_mark.h"
#include "projections/stored_numbers.h"
#include "projections/upgrade/sqlite_repair.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/plan/entities/plan_entities.h"

// Sets the flags of divergence from the traces that their causes have left. Files from before the
// journal have only their parked records.
// clang-format off
static const char find_divergence[] =
    NUMBER_PUT_SQL(DIVERGED_DEAD_LETTERS, "NULL") "1"
    " WHERE EXISTS (SELECT 1 FROM _leat_journal WHERE kind IN ('skip', 'edit')"
    " AND coalesce(subject, '') NOT GLOB '" COMMANDS_ENTRY " *')"
    " OR EXISTS (SELECT 1 FROM _leat_parked WHERE (state = 'skipped' OR edited IS NOT NULL)"
    " AND entry <> '" COMMANDS_ENTRY "')"
    " OR EXISTS (SELECT 1 FROM _leat_rulings WHERE what = 'drop-sink');"
    NUMBER_PUT_SQL(DIVERGED_LATE, "NULL") "1"
    " WHERE EXISTS (SELECT 1 FROM _leat_late WHERE clock_at IS NOT NULL);"
    // Those releases have stored the outcome of a resume only as a sentence. A recreated topic has
    // a partition 0, which tells it from one that has merely gained partitions.
    NUMBER_PUT_SQL(REPLACED, "topic") "1 FROM _leat_rulings"
    " WHERE what = 'resume' AND (instr(result, '/0 resumes at ') OR instr(result, ', not at '))"
    " AND NOT instr(result, ' skipped, offsets ') AND NOT instr(result, ' read again')";
// clang-format on

int earlier_release_reconcile(struct db *db, struct err *e)
{
    int64_t is_stamped = 0;
    int rc = db_query_int(db, EPOCH_IS_STAMPED_SQL, &is_stamped, e);

    if (rc != 0 || is_stamped != 0)
        return rc;
    rc = db_exec(db, find_divergence, e);
    if (rc == 0)
        rc = numbers_delete_on(db, DELETED_ON_DOWNGRADE, e);
    // That release may have finished the restore, and the decision must not cover a later failure.
    return rc == 0 ? restore_mark_withdraw_decision(db, e) : rc;
}
