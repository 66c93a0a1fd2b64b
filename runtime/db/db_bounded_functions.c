// SPDX-License-Identifier: Apache-2.0
//
// Replacements for the SQLite functions whose running time is the product of their arguments'
// lengths. SQLite checks the deadline only between operations, so one call could run for hours.
// The results are those of the built-in functions, which other programs use on the same files.
//
//   instr                a linear-time search
//   trim, ltrim, rtrim   with two arguments: check the deadline while they work
//   replace              a linear-time search; in a query, the growth of a string is limited
//   json_patch           refuses two large objects, and otherwise calls the built-in function
//   printf, format       refuse large widths, and otherwise call the built-in function
//
// Hundreds of calls, or a long `like` pattern, on one string of megabytes can still exceed the
// deadline.
#include <math.h>
#include <string.h>

#include "runtime/base/buf.h"
#include "runtime/db/db_internal.h"
#include "runtime/db/db_library_probe.h"

enum {
    COMPARISONS_PER_CHECK = 100000, // the work of trim between two checks of the deadline
    // Limit PATCH_COMPARISONS_MAX (Queries, count): The product of the numbers of keys in the two
    // arguments of `json_patch`.
    PATCH_COMPARISONS_MAX = 100000000,
    // Limit REPLACE_GROWN_BYTES_MAX (Queries, bytes): A string that `replace` has made longer in a
    // query.
    REPLACE_GROWN_BYTES_MAX = 2 << 20,
    // Limit FORMAT_WIDTHS_MAX (Queries, bytes): The widths in the format of one `printf` or
    // `format` in SQL.
    FORMAT_WIDTHS_MAX = 2 << 20,
};

enum trim_side { TRIM_LEFT = 1, TRIM_RIGHT = 2 };

static bool is_continuation(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

static bool has_null(sqlite3_value **v)
{
    return sqlite3_value_type(v[0]) == SQLITE_NULL || sqlite3_value_type(v[1]) == SQLITE_NULL;
}

// Returns the bytes of a value that is not NULL, or BYTES_NULL if there is no memory to convert it.
static struct bytes contents(sqlite3_value *v, bool as_blob)
{
    const void *p = as_blob ? sqlite3_value_blob(v) : sqlite3_value_text(v);
    size_t n = (size_t)sqlite3_value_bytes(v);

    if (p == NULL)
        return as_blob && n == 0 ? BYTES_LIT("") : BYTES_NULL;
    return bytes_of(p, n);
}

// Reads two arguments. Returns false if the result is already decided: NULL, or an error.
static bool read_both(sqlite3_context *c, sqlite3_value **v, bool as_blobs, struct bytes out[2])
{
    if (has_null(v))
        return false;
    out[0] = contents(v[0], as_blobs);
    out[1] = contents(v[1], as_blobs);
    if (!bytes_is_null(out[0]) && !bytes_is_null(out[1]))
        return true;
    sqlite3_result_error_nomem(c);
    return false;
}

// --- instr ---

// Returns the 1-based position of `part`, or 0. In a string, only whole characters are counted.
static int64_t position_of(struct bytes whole, struct bytes part, bool blobs)
{
    int64_t position = 1;

    if (bytes_starts(whole, part))
        return 1;
    const uint8_t *found = memmem(whole.p, whole.n, part.p, part.n);

    if (found == NULL || (!blobs && is_continuation(part.p[0])))
        return 0;
    for (const uint8_t *p = whole.p + 1; p <= found; p++)
        position += blobs || !is_continuation(*p);
    return position;
}

static void sql_instr(sqlite3_context *c, int n, sqlite3_value **v)
{
    bool blobs = sqlite3_value_type(v[0]) == SQLITE_BLOB && sqlite3_value_type(v[1]) == SQLITE_BLOB;
    struct bytes arg[2];

    (void)n;
    if (read_both(c, v, blobs, arg))
        sqlite3_result_int64(c, position_of(arg[0], arg[1], blobs));
}

// --- trim ---

// Returns the length of the first of `letters` that is at this side of `text`, or 0. Adds the
// number of bytes of `letters` that it has read to *work.
static size_t letter_at(struct bytes text, enum trim_side side, struct bytes letters, size_t *work)
{
    for (size_t at = 0, n; at < letters.n && letters.p[at] != 0; at += n) {
        n = 1;
        while (letters.p[at] >= 0xc0 && at + n < letters.n && is_continuation(letters.p[at + n]))
            n++;
        *work += n;
        if (n <= text.n &&
            memcmp(side == TRIM_LEFT ? text.p : text.p + text.n - n, letters.p + at, n) == 0)
            return n;
    }
    return 0;
}

// Removes `letters` from one side of *text. Returns false if the deadline has passed.
static bool trim_side(struct db *db, struct bytes *text, enum trim_side side, struct bytes letters)
{
    size_t work = 0;

    for (size_t n; (n = letter_at(*text, side, letters, &work)) > 0;) {
        *text = bytes_of(side == TRIM_LEFT ? text->p + n : text->p, text->n - n);
        if (work < COMPARISONS_PER_CHECK)
            continue;
        if (db_is_past_deadline(db))
            return false;
        work = 0;
    }
    return true;
}

static void trim(sqlite3_context *c, sqlite3_value **v, int sides)
{
    struct db *db = sqlite3_user_data(c);
    struct bytes arg[2];

    if (!read_both(c, v, false, arg))
        return;
    if (((sides & TRIM_LEFT) && !trim_side(db, &arg[0], TRIM_LEFT, arg[1])) ||
        ((sides & TRIM_RIGHT) && !trim_side(db, &arg[0], TRIM_RIGHT, arg[1])))
        sqlite3_result_error_code(c, SQLITE_INTERRUPT);
    else
        sqlite3_result_text(c, (const char *)arg[0].p, (int)arg[0].n, SQLITE_TRANSIENT);
}

static void sql_trim(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    trim(c, v, TRIM_LEFT | TRIM_RIGHT);
}

static void sql_ltrim(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    trim(c, v, TRIM_LEFT);
}

static void sql_rtrim(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    trim(c, v, TRIM_RIGHT);
}

// --- replace ---

// Returns the length of the result, and writes it to `out` unless that is NULL.
static size_t substitute(struct bytes text, struct bytes from, struct bytes to, uint8_t *out)
{
    for (size_t n = 0;; n += to.n) {
        const uint8_t *found = memmem(text.p, text.n, from.p, from.n);
        size_t kept = found != NULL ? (size_t)(found - text.p) : text.n;

        if (out != NULL)
            memcpy(out + n, text.p, kept);
        n += kept;
        if (found == NULL)
            return n;
        if (out != NULL)
            memcpy(out + n, to.p, to.n);
        text = bytes_of(found + from.n, text.n - kept - from.n);
    }
}

static void sql_replace(sqlite3_context *c, int n, sqlite3_value **v)
{
    struct db *db = sqlite3_user_data(c);
    struct bytes arg[3];

    (void)n;
    if (!read_both(c, v, false, arg))
        return;
    if (arg[1].p[0] == 0) {
        sqlite3_result_value(c, v[0]);
        return;
    }
    if (!read_both(c, v + 1, false, arg + 1))
        return;
    size_t size = substitute(arg[0], arg[1], arg[2], NULL);
    bool is_query = db->deadline_ns != 0 && db->cpu_limit_ns == 0;
    if (is_query && size > arg[0].n && size > REPLACE_GROWN_BYTES_MAX) {
        sqlite3_result_error(
            c, "replace: a query cannot grow a string beyond 2 MiB; use a materialized view", -1);
        return;
    }
    bool fits = size <= (size_t)sqlite3_limit(db->h, SQLITE_LIMIT_LENGTH, -1);
    uint8_t *out = fits ? sqlite3_malloc64(size + 1) : NULL;
    if (out != NULL)
        sqlite3_result_text(c, (char *)out, (int)substitute(arg[0], arg[1], arg[2], out),
                            sqlite3_free);
    else if (!fits)
        sqlite3_result_error_toobig(c);
    else
        sqlite3_result_error_nomem(c);
}

// --- json_patch ---

// Returns an upper bound for the number of keys in a JSON text.
static int64_t count_keys(sqlite3_value *v)
{
    if (sqlite3_value_type(v) != SQLITE_TEXT && sqlite3_value_type(v) != SQLITE_BLOB)
        return 0;
    struct bytes json = contents(v, sqlite3_value_type(v) == SQLITE_BLOB);
    bool quoted = false;
    int64_t n = 0;

    for (size_t i = 0; i < json.n; i++) {
        if (json.p[i] == '"')
            quoted = !quoted;
        else if (json.p[i] == '\\')
            i++;
        else
            n += json.p[i] == ':' && !quoted;
    }
    return n;
}

// Prepares a call of the built-in function. That needs another connection, where it is not hidden.
static int prepare_builtin(const char *sql, sqlite3_stmt **out)
{
    sqlite3 *plain = NULL;
    int rc = sqlite3_open_v2(":memory:", &plain, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);

    if (rc == SQLITE_OK)
        rc = sqlite3_prepare_v2(plain, sql, -1, out, NULL);
    if (rc != SQLITE_OK)
        (void)sqlite3_close(plain);
    return rc;
}

static void close_builtin(sqlite3_stmt **s)
{
    sqlite3 *plain = sqlite3_db_handle(*s);

    (void)sqlite3_finalize(*s);
    (void)sqlite3_close(plain);
    *s = NULL;
}

static void call_builtin(sqlite3_context *c, sqlite3_stmt *s, int n, sqlite3_value **v,
                         bool is_json)
{
    int rc = SQLITE_OK;

    for (int i = 0; i < n && rc == SQLITE_OK; i++)
        rc = sqlite3_bind_value(s, i + 1, v[i]);
    if (rc == SQLITE_OK)
        rc = sqlite3_step(s);
    if (rc != SQLITE_ROW) {
        sqlite3_result_error(c, sqlite3_errmsg(sqlite3_db_handle(s)), -1);
        sqlite3_result_error_code(c, rc);
    } else if (sqlite3_column_type(s, 0) != SQLITE_NULL) {
        sqlite3_result_value(c, sqlite3_column_value(s, 0));
        if (is_json)
            sqlite3_result_subtype(c, DB_JSON_SUBTYPE);
    }
    (void)sqlite3_reset(s);
    (void)sqlite3_clear_bindings(s);
}

static void sql_json_patch(sqlite3_context *c, int n, sqlite3_value **v)
{
    struct db *db = sqlite3_user_data(c);
    int rc = db->json_patch != NULL ? SQLITE_OK
                                    : prepare_builtin("SELECT json_patch(?, ?)", &db->json_patch);

    if (rc != SQLITE_OK)
        sqlite3_result_error_code(c, rc);
    else if (db_is_past_deadline(db))
        sqlite3_result_error_code(c, SQLITE_INTERRUPT);
    else if (db->deadline_ns != 0 && count_keys(v[0]) * count_keys(v[1]) > PATCH_COMPARISONS_MAX)
        sqlite3_result_error(c,
                             "json_patch: the product of the two arguments' numbers of keys is "
                             "above 100,000,000; use a smaller patch",
                             -1);
    else
        call_builtin(c, db->json_patch, n, v, true);
}

// --- printf ---

// Returns the sum of the widths and precisions in a call.
static double sum_widths(int n, sqlite3_value **v)
{
    const char *p = n > 0 ? (const char *)sqlite3_value_text(v[0]) : NULL;
    double sum = 0;

    for (int next = 1; p != NULL && (p = strchr(p, '%')) != NULL; p += *p != 0) {
        double number = 0;

        for (p++; *p != 0 && strchr("0123456789-+ #!,.*l", *p) != NULL; p++) {
            bool is_digit = *p >= '0' && *p <= '9';

            sum += is_digit ? 0 : number;
            number = is_digit ? number * 10 + (*p - '0') : 0;
            if (*p == '*' && next < n)
                sum += fabs((double)sqlite3_value_int64(v[next++]));
        }
        sum += number;
        next += *p != '%' && *p != 'n';
    }
    return sum;
}

static int64_t sum_lengths(int n, sqlite3_value **v)
{
    int64_t sum = 0;

    for (int i = 0; i < n; i++)
        if (sqlite3_value_type(v[i]) == SQLITE_TEXT || sqlite3_value_type(v[i]) == SQLITE_BLOB)
            sum += sqlite3_value_bytes(v[i]);
    return sum;
}

// Prepares a call with at least `n` arguments. To printf, NULL is the same as a missing argument.
static int prepare_format(struct db *db, int n)
{
    struct buf sql = BUF_EMPTY;

    if (db->format != NULL && sqlite3_bind_parameter_count(db->format) >= n)
        return SQLITE_OK;
    close_builtin(&db->format);
    buf_append_str(&sql, "SELECT printf(?");
    for (int i = 1; i < n; i++)
        buf_append_str(&sql, ", ?");
    buf_append_byte(&sql, ')');
    int rc = prepare_builtin(buf_cstr(&sql), &db->format);
    buf_deinit(&sql);
    return rc;
}

static void sql_format(sqlite3_context *c, int n, sqlite3_value **v)
{
    struct db *db = sqlite3_user_data(c);
    bool is_limited = db->deadline_ns != 0 || db->mode == DB_READER;
    int rc = prepare_format(db, n);

    if (rc != SQLITE_OK)
        sqlite3_result_error_code(c, rc);
    else if (db_is_past_deadline(db))
        sqlite3_result_error_code(c, SQLITE_INTERRUPT);
    else if (is_limited && sum_widths(n, v) > FORMAT_WIDTHS_MAX)
        sqlite3_result_error(c, "printf: the widths and precisions exceed 2 MiB; use smaller ones",
                             -1);
    else if (is_limited && sum_lengths(n, v) > sqlite3_limit(db->h, SQLITE_LIMIT_LENGTH, -1))
        sqlite3_result_error_toobig(c);
    else
        call_builtin(c, db->format, n, v, false);
}

// --- installing ---

int db_bounded_functions_install(struct db *db, struct err *e)
{
    static const struct {
        const char *name;
        void (*run)(sqlite3_context *c, int n, sqlite3_value **v);
        int args, flags;
    } functions[] = {
        {"instr", sql_instr, 2, 0},     {"trim", sql_trim, 2, 0},
        {"ltrim", sql_ltrim, 2, 0},     {"rtrim", sql_rtrim, 2, 0},
        {"replace", sql_replace, 3, 0}, {"json_patch", sql_json_patch, 2, DB_RESULT_SUBTYPE},
        {"printf", sql_format, -1, 0},  {"format", sql_format, -1, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | functions[i].flags;
        int rc = sqlite3_create_function_v2(db->h, functions[i].name, functions[i].args, flags, db,
                                            functions[i].run, NULL, NULL, NULL);

        if (rc != SQLITE_OK)
            return db_error(db, rc, e);
    }
    return 0;
}

void db_bounded_functions_close(struct db *db)
{
    close_builtin(&db->json_patch);
    close_builtin(&db->format);
}
