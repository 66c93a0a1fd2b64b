// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_zones.h"

#include "projections/sql/sql_types.h"
#include "runtime/base/zone.h"
#include "runtime/db/db_query.h"

// Samples a zone's offset each week from 1970 to 2100, and bisects the weeks in which it changes.
// The result does not depend on how the system encodes its zone files.
uint64_t view_zones_mix(uint64_t hash, const struct zone *z)
{
    enum { WEEK_MS = 604800000, WEEKS = 6784 };
    int64_t offset = zone_offset(z, 0);

    hash = hash * 31 + (uint64_t)offset;
    for (int64_t week = 1; week <= WEEKS; week++) {
        int64_t high = week * WEEK_MS, low = high - WEEK_MS, next = zone_offset(z, high);

        if (next == offset)
            continue;
        while (high - low > 1) {
            int64_t middle = low + (high - low) / 2;

            if (zone_offset(z, middle) == offset)
                low = middle;
            else
                high = middle;
        }
        offset = next;
        hash = (hash * 31 + (uint64_t)high) * 31 + (uint64_t)offset;
    }
    return hash;
}

// Returns 0 for a zone that cannot be read.
static int64_t rules_of(struct bytes name)
{
    const struct zone *z = sql_zone(name, NULL);

    return z != NULL ? (int64_t)view_zones_mix(1, z) : 0;
}

int view_zones_store(struct db *db, const struct buf *names, struct err *e)
{
    int rc = 0;

    for (size_t at = 0; at < names->n && rc >= 0; at += sizeof(struct bytes)) {
        struct bytes name;

        memcpy(&name, names->p + at, sizeof name);
        rc = db_query_exists(db, "SELECT 1 FROM _leat_meta WHERE name = 'zone:' || ?1",
                             DB_ARGS(db_text(name)), e);
        if (rc == 0)
            rc = db_query_run(db, "INSERT OR ABORT INTO _leat_meta VALUES ('zone:' || ?1, ?2)",
                              DB_ARGS(db_text(name), db_int(rules_of(name))), e);
    }
    return rc < 0 ? rc : 0;
}

static int compare_rules(void *have_changed, struct db_stmt *s)
{
    if (rules_of(db_column_text(s, 0)) != db_column_int(s, 1))
        *(bool *)have_changed = true;
    return 0;
}

int view_zones_check(struct db *db, bool *have_changed, struct err *e)
{
    *have_changed = false;

    int rc = db_each(db, "SELECT substr(name, 6), value FROM _leat_meta WHERE name GLOB 'zone:*'",
                     NULL, compare_rules, have_changed, e);
    if (rc != 0 || !*have_changed)
        return rc;
    return db_exec(db, "DELETE FROM _leat_meta WHERE name GLOB 'zone:*'", e);
}
