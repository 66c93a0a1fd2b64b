// SPDX-License-Identifier: Apache-2.0
//
// Time zones in SQL. SQLite's date functions know only UTC and the machine's local time; here a
// time zone name is accepted as one more modifier, and as a suffix of a time literal:
//
//   date(at, 'Europe/Berlin')                the local date in Berlin
//   at >= '2026-03-01 Europe/Berlin'         from local midnight in Berlin
//
// date(at, 'Europe/Berlin') becomes date(_leat_local(strftime(..., at), 'Europe/Berlin'), ...). If
// such a local date is compared with a time, it is converted back using the same zone. Whether a
// parameter is a zone or another modifier is decided at run time.
#include <pthread.h>
#include <sqlite3.h>
#include <string.h>
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/zone.h"

struct loaded_zone {
    struct arena arena;
    struct bytes name;
    const struct zone *zone;
    struct loaded_zone *next;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // guards `loaded`
static struct loaded_zone *loaded;
static thread_local struct buf *collected; // see sql_zones_collect

static struct loaded_zone *add_zone(struct bytes name, struct err *e)
{
    struct loaded_zone *l = heap_zalloc(sizeof *l);

    l->name = arena_copy(&l->arena, name);
    if (zone_load((const char *)l->name.p, &l->arena, &l->zone, e) < 0) {
        arena_deinit(&l->arena);
        heap_free(l);
        return NULL;
    }
    l->next = loaded;
    loaded = l;
    return l;
}

static const struct loaded_zone *find_zone(struct bytes name, struct err *e)
{
    name.n = name.n > 0 ? strnlen((const char *)name.p, name.n) : 0; // as zone_load reads it
    pthread_mutex_lock(&lock);
    const struct loaded_zone *l = loaded;
    while (l != NULL && !bytes_eq(l->name, name))
        l = l->next;
    if (l == NULL)
        l = add_zone(name, e);
    pthread_mutex_unlock(&lock);
    return l;
}

const struct zone *sql_zone(struct bytes name, struct err *e)
{
    const struct loaded_zone *l = find_zone(name, e);

    return l != NULL ? l->zone : NULL;
}

void sql_zones_collect(struct buf *names)
{
    collected = names;
}

static void collect(struct bytes name)
{
    for (size_t at = 0; at < collected->n; at += sizeof name) {
        struct bytes listed;

        memcpy(&listed, collected->p + at, sizeof listed);
        if (listed.p == name.p)
            return;
    }
    buf_append(collected, &name, sizeof name);
}

// --- time literals with a zone ---

// Parses "2026-03-06T01:00:00 01:00", where URL decoding has turned the plus into a space.
static bool parse_lost_plus(struct bytes text, int64_t *ms)
{
    char copy[DATETIME_TEXT_SIZE + 8];
    const uint8_t *blank = text.n > 0 ? memrchr(text.p, ' ', text.n) : NULL;

    if (blank == NULL || text.n >= sizeof copy || blank + 3 > text.p + text.n ||
        memchr(text.p, ':', (size_t)(blank - text.p)) == NULL || blank[1] < '0' || blank[1] > '9')
        return false;
    memcpy(copy, text.p, text.n);
    copy[blank - text.p] = '+';
    return datetime_parse(bytes_of(copy, text.n), ms) == 0;
}

bool sql_time_in_zone(struct bytes text, int64_t *ms)
{
    const uint8_t *blank = text.n > 0 ? memrchr(text.p, ' ', text.n) : NULL;
    bool has_zone = false;

    if (blank == NULL || parse_lost_plus(text, ms))
        return blank != NULL;
    struct bytes time = bytes_of(text.p, (size_t)(blank - text.p));
    if (datetime_parse_clock(time, ms, &has_zone) != 0)
        return false;
    const struct loaded_zone *l = find_zone(bytes_of(blank + 1, text.n - time.n - 1), NULL);
    if (l == NULL || has_zone)
        return l != NULL;
    if (collected != NULL)
        collect(l->name);
    *ms = zone_reaches(l->zone, *ms);
    return true;
}

// --- at run time ---

// Finds a zone. If the name is a constant, SQLite caches the result for the statement.
static const struct zone *load(sqlite3_context *c, sqlite3_value *name)
{
    const struct zone *z = sqlite3_get_auxdata(c, 1);
    struct err e = {0};

    if (z != NULL)
        return z;
    z = sql_zone(sql_value_text(name), &e);
    if (z == NULL)
        sqlite3_result_error(c, e.text, -1);
    else
        sqlite3_set_auxdata(c, 1, (void *)(uintptr_t)z, NULL);
    return z;
}

static bool is_modifier(struct bytes s)
{
    static const char *const words[] = {"auto",      "ceiling",   "floor",   "julianday",
                                        "localtime", "unixepoch", "utc",     "subsec",
                                        "subsecond", "start of ", "weekday "};

    if (s.n == 0 || (s.p[0] | 0x20) < 'a' || (s.p[0] | 0x20) > 'z')
        return true;
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        size_t n = strlen(words[i]);
        if (s.n >= n && strncasecmp((const char *)s.p, words[i], n) == 0 &&
            (s.n == n || words[i][n - 1] == ' '))
            return true;
    }
    return false;
}

// _leat_local(text, zone): converts to local time. Returns `text` if `zone` is another modifier.
static void local(sqlite3_context *c, int n, sqlite3_value **v)
{
    char text[DATETIME_TEXT_SIZE];
    int64_t ms;

    (void)n;
    if (sqlite3_value_type(v[0]) == SQLITE_NULL || sqlite3_value_type(v[1]) != SQLITE_TEXT ||
        is_modifier(sql_value_text(v[1])) || datetime_parse(sql_value_text(v[0]), &ms) != 0) {
        sqlite3_result_value(c, v[0]);
        return;
    }
    const struct zone *z = load(c, v[1]);
    if (z == NULL)
        return;
    ms += zone_offset(z, ms);
    if (ms < DATETIME_MIN || ms > DATETIME_MAX)
        return;
    datetime_format(ms, text);
    sqlite3_result_text(c, text, (int)strlen(text) - 1, SQLITE_TRANSIENT); // omit the trailing Z
}

// _leat_time(text, zone): converts a local time in `zone` to milliseconds since 1970.
static void local_to_utc(sqlite3_context *c, int n, sqlite3_value **v)
{
    const struct zone *z;
    bool has_zone;
    int64_t ms;

    (void)n;
    if (sqlite3_value_type(v[0]) == SQLITE_NULL ||
        datetime_parse_clock(sql_value_text(v[0]), &ms, &has_zone) != 0)
        return;
    if (sqlite3_value_type(v[1]) == SQLITE_TEXT && !is_modifier(sql_value_text(v[1]))) {
        z = load(c, v[1]);
        if (z == NULL)
            return;
        ms = zone_reaches(z, ms);
    }
    sqlite3_result_int64(c, ms);
}

// Fails for a date such as 12/31/2030 or 5.3.2026, which would be compared by its first digits.
static bool refuse_regional_date(sqlite3_context *c, struct bytes text)
{
    size_t at = 0;

    for (int part = 0; part < 3; part++) {
        size_t start = at;

        while (at < text.n && text.p[at] >= '0' && text.p[at] <= '9')
            at++;
        if (part == 2 ? at - start != 4 : at == start || at - start > 2)
            return false;
        if (part < 2 && (at == text.n || memchr("/.-", text.p[at++], 3) == NULL))
            return false;
    }

    char *message = heap_printf("'%.*s' is compared with a date, but does not begin with its year. "
                                "Convert it to the form 2026-03-05",
                                (int)at, text.p);
    sqlite3_result_error(c, message, -1);
    heap_free(message);
    return true;
}

// _leat_spell(x, zone, format): formats a time as date() or datetime() would in `zone`, which may
// be null. A string that is not a time is returned unchanged.
static void format_date(sqlite3_context *c, int n, sqlite3_value **v)
{
    char formatted[DATETIME_TEXT_SIZE];
    bool has_zone;
    int64_t ms;

    (void)n;
    if (sqlite3_value_type(v[0]) == SQLITE_NULL)
        return;
    struct bytes text = sql_value_text(v[0]);
    if (datetime_parse_clock(text, &ms, &has_zone) != 0) {
        if (!refuse_regional_date(c, text))
            sqlite3_result_text(c, (const char *)text.p, (int)text.n, SQLITE_TRANSIENT);
        return;
    }
    if (has_zone && sqlite3_value_type(v[1]) == SQLITE_TEXT && !is_modifier(sql_value_text(v[1]))) {
        const struct zone *z = load(c, v[1]);
        if (z == NULL)
            return;
        ms += zone_offset(z, ms);
        ms = ms < DATETIME_MIN ? DATETIME_MIN : ms > DATETIME_MAX ? DATETIME_MAX : ms;
    }
    sql_format_date(ms, (enum sql_date_format)sqlite3_value_int(v[2]), formatted);
    sqlite3_result_text(c, formatted, -1, SQLITE_TRANSIENT);
}

// _leat_modifier(x): replaces a zone name with a no-op modifier, and returns others unchanged.
static void modifier(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    if (sqlite3_value_type(v[0]) == SQLITE_TEXT && !is_modifier(sql_value_text(v[0])))
        sqlite3_result_text(c, "+0 days", -1, SQLITE_STATIC);
    else
        sqlite3_result_value(c, v[0]);
}

void sql_refuse_zone(sqlite3_context *c, sqlite3_value *v)
{
    if (sqlite3_value_type(v) != SQLITE_TEXT || is_modifier(sql_value_text(v)) ||
        sql_zone(sql_value_text(v), NULL) == NULL)
        return;

    char *message = heap_printf("the time zone '%.*s' of a date function must be a literal or a "
                                "parameter. Compute the local time in a Lua function instead",
                                BYTES_FMT(sql_value_text(v)));
    sqlite3_result_error(c, message, -1);
    heap_free(message);
}

// _leat_no_zone(x): returns a computed modifier, or fails if it names a time zone.
static void no_zone(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    sqlite3_result_value(c, v[0]);
    sql_refuse_zone(c, v[0]);
}

int sql_zones_install(struct db *db, struct err *e)
{
    static const struct sql_function functions[] = {{"_leat_local", 2, local},
                                                    {"_leat_time", 2, local_to_utc},
                                                    {"_leat_modifier", 1, modifier},
                                                    {"_leat_no_zone", 1, no_zone},
                                                    {"_leat_spell", 3, format_date}};

    return sql_functions_add(db, functions, ARRAY_LEN(functions), e);
}

// --- rewriting ---

// Returns whether the argument is a zone name, or a parameter that may be one.
static bool may_be_zone(struct typer *t, const struct sql_item *x)
{
    struct err e = {0};

    if (!x->constant || x->to != x->from + 1)
        return false;
    struct sql_token token = t->tokens[x->from].t;
    if (token.kind != SQL_STRING)
        return token.text.n > 1 && token.text.p[0] != '?' && x->kind != KIND_INTEGER;
    struct bytes name = bytes_str(sql_name(token, t->arena));
    if (is_modifier(name))
        return false;
    if (sql_zone(name, &e) == NULL)
        typer_reject(t, "%s", e.text);
    return true;
}

struct bytes sql_in_zone(struct typer *t, struct sql_item *args, int n, int time)
{
    struct sql_edit_token *zone = NULL;

    // A literal zone takes precedence over a parameter, which may be another modifier.
    for (int i = time + 1; i < n; i++)
        if (may_be_zone(t, &args[i]) &&
            (zone == NULL || t->tokens[args[i].from].t.kind == SQL_STRING))
            zone = &t->tokens[args[i].from];
    if (t->unparsed != NULL || t->rc < 0)
        return BYTES_NULL;
    if (zone != NULL) {
        t->features |= SQL_MAY_USE_ZONE;
        typer_wrap(t, &args[time], "_leat_local(strftime('%Y-%m-%dT%H:%M:%fZ', ", "");
        zone[-1].before = arena_printf(t->arena, "), %.*s)", BYTES_FMT(zone->t.text));
        zone->replacement = arena_printf(t->arena, "_leat_modifier(%.*s)", BYTES_FMT(zone->t.text));
    }
    for (int i = time + 1; i < n; i++)
        if (&t->tokens[args[i].from] != zone || zone->t.kind != SQL_STRING)
            sql_check_modifier(t, &args[i]);
    return zone != NULL ? zone->t.text : BYTES_NULL;
}
