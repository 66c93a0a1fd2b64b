// SPDX-License-Identifier: Apache-2.0
//
// Orders changes by their positions in the database's log.
//
// A position alone cannot be trusted: the log starts again when a database is restored or
// upgraded. It only counts if the database's clock does not contradict it. Where it does not count,
// a change is never taken for a redelivered one, and the order in which the connector sent the
// events decides between a change and a truncate. Applying events in that order always converges,
// because a restarted connector repeats everything from some point on.
//
// That order is the connector's ts_ms. A record is parked if its order remains unknown.
#include "runtime/schema/debezium/connect.h"

#include "runtime/base/hex.h"
#include "runtime/schema/json_object.h"

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

// Reads the most precise of ts_ns, ts_us and ts_ms, in units of `nanos`. Returns 0 without any.
static int64_t time_of(const struct value_object *o, int64_t nanos)
{
    static const char *const names[] = {"ts_ns", "ts_us", "ts_ms"};
    int64_t n, unit = 1;

    for (size_t i = 0; i < ARRAY_LEN(names); i++, unit *= 1000)
        if (unit >= nanos && connect_int(o, names[i], &n) &&
            !__builtin_mul_overflow(n, unit / nanos, &n))
            return n;
    return 0;
}

static uint64_t table_of(const struct value_object *source)
{
    static const char *const names[] = {"name", "db", "schema", "table"};
    uint64_t hash = 0;

    if (json_object_text(source, "table").n == 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        struct bytes part = json_object_text(source, names[i]);

        hash = bytes_hash(part.n > 0 ? part : BYTES_LIT(""), hash);
    }
    return hash | 1;
}

// Reads MySQL's position: a file such as "binlog.000012", and a byte in it.
static void read_binlog(const struct value_object *source, struct bytes file,
                        struct debezium_position *out)
{
    int64_t pos, server = 0;
    uint64_t number = 0;

    if (!connect_int(source, "pos", &pos) || !connect_int(source, "server_id", &server))
        return;
    for (uint64_t unit = 1; file.n > 0 && file.p[file.n - 1] >= '0' && file.p[file.n - 1] <= '9';
         unit *= 10)
        number += unit * (file.p[--file.n] - '0');
    out->log = bytes_hash(file, (uint64_t)server) | 1;
    out->major = number;
    out->minor = (uint64_t)pos;
}

// Reads SQL Server's position, such as "00000025:00000d98:00a2".
static void read_commit_lsn(struct bytes lsn, struct debezium_position *out)
{
    unsigned __int128 n = 0;

    for (size_t i = 0; i < lsn.n; i++)
        if (hex_digit(lsn.p[i]) >= 0)
            n = n << 4 | (unsigned)hex_digit(lsn.p[i]);
    out->log = DEBEZIUM_LOG_SQL_SERVER;
    out->major = (uint64_t)(n >> 64);
    out->minor = (uint64_t)n;
}

void debezium_position_read(const struct value_object *envelope, struct arena *a,
                            struct debezium_position *out)
{
    const struct value *block = json_object_find(envelope, "source");
    int64_t emitted = time_of(envelope, 1), lsn;

    if (emitted != 0)
        out->emitted_ns = emitted;
    if (!value_is_object(block))
        return;

    struct value_object source = connect_members(block, a);
    out->table = table_of(&source);
    out->commit_us = time_of(&source, 1000);
    if (connect_int(&source, "lsn", &lsn)) {
        out->log = DEBEZIUM_LOG_POSTGRES;
        out->minor = (uint64_t)lsn;
    } else if (json_object_text(&source, "file").n > 0) {
        read_binlog(&source, json_object_text(&source, "file"), out);
    } else if (json_object_text(&source, "commit_lsn").n > 0) {
        read_commit_lsn(json_object_text(&source, "commit_lsn"), out);
    }
}

// Returns 0 if the positions are equal, or cannot be compared.
static int log_order(const struct debezium_position *a, const struct debezium_position *b)
{
    int order = a->major != b->major ? COMPARE(a->major, b->major) : COMPARE(a->minor, b->minor);

    if (a->log == 0 || a->log != b->log || a->table != b->table)
        return 0;
    return COMPARE(a->commit_us, b->commit_us) == -order ? 0 : order;
}

// A snapshot has the position at which it began. A transaction that was open then has earlier
// positions, and is still not part of it.
bool debezium_is_redelivered(const struct debezium_position *change,
                             const struct debezium_position *applied)
{
    return !change->is_snapshot && !applied->is_snapshot && log_order(change, applied) < 0;
}

bool debezium_same_table(const struct debezium_position *a, const struct debezium_position *b)
{
    return a->table == b->table || a->table == 0 || b->table == 0;
}

int debezium_order(const struct debezium_position *change, const struct debezium_position *truncate)
{
    int order = log_order(change, truncate);

    if (order != 0)
        return order;
    if (change->partition == truncate->partition)
        return COMPARE(change->offset, truncate->offset);
    return COMPARE(change->emitted_ns, truncate->emitted_ns);
}

// All rows of a snapshot have its position. Other versions are ordered as the connector sent them,
// because the log before that position can still be streamed after the snapshot.
bool debezium_precedes_snapshot(const struct debezium_position *version,
                                const struct debezium_position *end)
{
    bool is_same_place = version->log == end->log && version->major == end->major &&
                         version->minor == end->minor &&
                         (end->log != 0 || version->commit_us == end->commit_us);

    if (version->table != end->table || (version->is_snapshot && is_same_place) ||
        log_order(version, end) > 0)
        return false;
    return version->partition == end->partition ? version->offset < end->offset
                                                : version->emitted_ns < end->emitted_ns;
}
