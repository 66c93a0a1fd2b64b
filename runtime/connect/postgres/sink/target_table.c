// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/target_table.h"

#include <math.h>
#include <stdlib.h>

#include "runtime/base/number.h"

// The catalog's description of a column. A domain is described by its base type.
struct found_column {
    bool exists, is_computed, is_always_identity;
    bool has_loose_collation; // whether its collation is nondeterministic
    const char *type;         // the name in pg_type
    const char *scalar;       // as in column_type
    const char *shown;        // the type as a user writes it
    char category;            // pg_type.typcategory
    int modifier;             // atttypmod; -1: none
};

struct inspection {
    struct target_table *table;
    struct pg_connection *conn;
    struct arena *arena;
    struct found_column *columns;
    const char *required; // a further column that needs a value in every row, or NULL
    // The statements that have added key columns. A refusal undoes them, so its fix repeats them.
    const char *added_keys;
    bool is_own_mirror; // whether the sink has mirrored into the table before
};

static const char *new_type(const struct feed_column *c, struct arena *a)
{
    static const char *const names[] = {
        [LOGICAL_ANY] = "jsonb",      [LOGICAL_TEXT] = "text",
        [LOGICAL_INTEGER] = "bigint", [LOGICAL_REAL] = "double precision",
        [LOGICAL_BLOB] = "bytea",     [LOGICAL_TIME] = "timestamptz",
        [LOGICAL_BOOL] = "boolean",   [LOGICAL_DECIMAL] = "numeric",
        [LOGICAL_JSON] = "jsonb",
    };

    if (c->type == LOGICAL_DECIMAL && c->precision > 0)
        return arena_printf(a, "numeric(%d,%d)", c->precision, c->scale);
    return names[c->type];
}

// --- types ---

static bool is_type(const struct found_column *f, const char *name)
{
    return strcmp(f->type, name) == 0;
}

static bool is_json(const struct found_column *f)
{
    return is_type(f, "json") || is_type(f, "jsonb");
}

// Tests whether a numeric type keeps `scale` digits after the point; -1 stands for any number.
static bool keeps_scale(const struct found_column *f, int scale)
{
    if (!is_type(f, "numeric"))
        return scale == 0 && (is_type(f, "int2") || is_type(f, "int4") || is_type(f, "int8"));
    return f->modifier < 0 || (scale >= 0 && cell_conversion_scale(f->modifier) >= scale);
}

// Tests whether PostgreSQL stores the column's values without rounding or reinterpreting them. It
// may still reject some, as a uuid does.
static bool is_compatible(const struct feed_column *c, const struct found_column *f)
{
    bool is_text = f->category == 'S';

    // These cut long strings without an error.
    if (strcmp(f->scalar, "name") == 0 || strcmp(f->scalar, "char") == 0)
        return false;
    switch (c->type) {
    case LOGICAL_ANY:
        return true;
    case LOGICAL_TEXT:
        return f->category != 'N' && f->category != 'B' && !is_type(f, "bytea");
    case LOGICAL_INTEGER:
        return is_text || is_json(f) || keeps_scale(f, 0);
    case LOGICAL_REAL:
        return is_text || is_json(f) || is_type(f, "float8") || keeps_scale(f, -1);
    case LOGICAL_DECIMAL:
    case LOGICAL_WIDE:
        return is_text || is_json(f) || keeps_scale(f, c->precision > 0 ? c->scale : -1);
    case LOGICAL_BLOB:
        return is_type(f, "bytea");
    case LOGICAL_TIME:
        return is_text || ((is_type(f, "timestamptz") || is_type(f, "timestamp")) &&
                           (f->modifier < 0 || f->modifier >= c->scale));
    case LOGICAL_BOOL:
        return is_text || is_json(f) || f->category == 'B';
    case LOGICAL_JSON:
        return is_text || is_json(f) || f->category == 'A';
    }
    UNREACHABLE("no such type");
}

static bool has_string_keys(const struct feed_column *c)
{
    return c->key && (c->type == LOGICAL_TEXT || c->type == LOGICAL_ANY || c->type == LOGICAL_JSON);
}

static enum key_spelling spelling_of(const struct feed_column *c, const struct found_column *f)
{
    if (!has_string_keys(c))
        return SPELLING_ANY;
    if (f->category == 'N')
        return SPELLING_NUMBER;
    return is_type(f, "uuid") ? SPELLING_UUID : is_type(f, "date") ? SPELLING_DATE : SPELLING_ANY;
}

// Tests whether a mirror's key column treats different strings as equal, so that two of the job's
// rows would overwrite each other. char(n) ignores trailing spaces, and a type that parses its text
// normalizes it, unless it is an enum.
static bool merges_keys(const struct feed_column *c, const struct found_column *f)
{
    if (!has_string_keys(c))
        return false;
    if (f->has_loose_collation || is_type(f, "citext") || is_type(f, "bpchar"))
        return true;
    return c->type == LOGICAL_TEXT && f->category != 'S' && f->category != 'E' &&
           !is_type(f, "uuid") && !is_type(f, "date");
}

// In the pattern, 9 stands for a decimal digit and f for a lowercase hexadecimal one.
static bool matches(struct bytes text, const char *pattern)
{
    bool same = text.n == strlen(pattern);

    for (size_t i = 0; i < text.n && same; i++) {
        uint8_t c = text.p[i];

        same = pattern[i] == '-'
                   ? c == '-'
                   : (c >= '0' && c <= '9') || (pattern[i] == 'f' && c >= 'a' && c <= 'f');
    }
    return same;
}

// Tests whether the text is the only spelling that leat gives to its number.
static bool is_plain_number(struct bytes text)
{
    char plain[NUMBER_TEXT_SIZE];
    int64_t i;
    double f;

    if (number_parse_int(text, &i) == 0)
        return bytes_eq(text, bytes_of(plain, number_format_int(i, plain)));
    return number_parse_float(text, &f) == 0 && f != floor(f) &&
           bytes_eq(text, bytes_of(plain, number_format_float(f, plain)));
}

const char *target_table_misspelling(const struct target_table *t, const struct feed_row *row)
{
    for (int i = 0; i < t->target->n_columns; i++) {
        struct bytes text = row->cells[i].text;

        if (t->spellings[i] == SPELLING_UUID &&
            !matches(text, "ffffffff-ffff-ffff-ffff-ffffffffffff"))
            return "a key for a uuid column must be a UUID in lowercase with hyphens, or two "
                   "spellings would share a row: normalize it in the job, as with lower()";
        if (t->spellings[i] == SPELLING_NUMBER && row->cells[i].is_string && !is_plain_number(text))
            return "a key for a numeric column must have no extra zeros, signs or spaces, or two "
                   "spellings would share a row: convert it to a number in the job";
        if (t->spellings[i] == SPELLING_DATE && !matches(text, "9999-99-99"))
            return "a key for a date column must have the form 2026-01-31, or two spellings would "
                   "share a row: normalize it in the job";
    }
    return NULL;
}

// --- changing the schema ---

int target_table_needs(const struct target_table *t, const char *problem, const char *fix,
                       struct err *e)
{
    return err_set(e, LEAT_ESCHEMA, "table %s %s; in PostgreSQL, run: %s", t->target->table,
                   problem, fix);
}

static int needs(const struct inspection *x, const char *problem, const char *fix, struct err *e)
{
    return target_table_needs(x->table, problem, fix, e);
}

// While ALTER TABLE waits for its lock, all queries of the table wait behind it. So it waits only
// a little longer than autovacuum takes to give way, which is 1 s by default.
#define BRIEFLY_SQL "set local lock_timeout = '1200ms'; %s; set local lock_timeout = '10s'"

// Runs the statement that solves the problem, or asks the operator to run `advice`.
static int migrate(const struct inspection *x, const char *problem, const char *sql,
                   const char *advice, struct err *e)
{
    struct err denied = {0};

    if (!x->table->target->create)
        return needs(x, problem, advice, e);
    int rc = pg_conn_run(x->conn, arena_printf(x->arena, BRIEFLY_SQL, sql), &denied);
    if (rc == LEAT_ESQL && strcmp(pg_conn_sqlstate(x->conn), "55P03") == 0)
        return err_set(e, rc, "table %s %s, and cannot be altered while a long transaction uses it",
                       x->table->target->table, problem);
    if (rc == LEAT_ESQL && strcmp(pg_conn_sqlstate(x->conn), "42501") == 0)
        return needs(x, arena_printf(x->arena, "%s (%s)", problem, denied.text), advice, e);
    return rc == 0 ? 0 : err_set(e, rc, "table %s: %s", x->table->target->table, denied.text);
}

// Returns CREATE TABLE with the key, and with further columns until it has `most` bytes.
static const char *create_sql(const struct inspection *x, bool with_schema, size_t most)
{
    const struct feed_target *t = x->table->target;
    struct arena *a = x->arena;
    struct buf sql = BUF_EMPTY;

    if (with_schema)
        buf_printf(&sql, "create schema %s; ", pg_conn_identifier(a, t->name.schema));
    buf_printf(&sql, "create table %s (", x->table->name);
    for (int i = 0, n = 0; i < t->n_columns; i++)
        if (t->columns[i].key || sql.n < most)
            buf_printf(&sql, "%s%s %s", n++ > 0 ? ", " : "",
                       pg_conn_identifier(a, t->columns[i].name), new_type(&t->columns[i], a));
    if (target_table_has_key(x->table))
        buf_printf(&sql, ", primary key (%s)", target_table_columns(x->table, true, "", a));
    buf_append_byte(&sql, ')');
    return arena_move_str(a, &sql);
}

// A message has no room for a wide table. The sink then asks for the other columns one by one.
static int create_table(const struct inspection *x, bool with_schema, struct err *e)
{
    return migrate(x, "does not exist", create_sql(x, with_schema, SIZE_MAX),
                   create_sql(x, with_schema, ERR_TEXT_MAX / 2), e);
}

static int ensure_table(const struct inspection *x, struct err *e)
{
    const char *schema = x->table->target->name.schema, *cells[2];
    struct arena *a = x->arena;
    int rc = pg_conn_row(x->conn,
                         arena_printf(a,
                                      "select (select relkind from pg_class where oid = %s),"
                                      " exists (select from pg_namespace where nspname = %s)",
                                      x->table->relation, pg_conn_literal(a, schema ? schema : "")),
                         a, cells, 2, e);

    if (rc < 0)
        return rc;
    if (cells[0][0] == 0)
        return create_table(x, schema != NULL && cells[1][0] == 'f', e);
    if (cells[0][0] == 'r' || cells[0][0] == 'p')
        return 0;
    return err_set(e, LEAT_ESCHEMA,
                   "%s is not a table in PostgreSQL: choose another name. For a view or a foreign "
                   "table, name the table that stores its rows",
                   x->table->target->table);
}

// Takes an oid, and the columns of pg_inherits to which and from which it is followed.
#define RELATIVES_SQL                                                                              \
    "array(with recursive r(id) as (select %s::oid"                                                \
    " union select %s from r join pg_inherits on %s = id) table r)"

#define CHILDREN_SQL                                                                               \
    "concat((select sum(xmin::text::bigint) from pg_inherits where inhparent = any (%s)))"

// The descendants are a watched constant, which spares each transaction several recursive queries.
static int read_names(const struct inspection *x, struct err *e)
{
    struct target_table *t = x->table;
    const char *sql = arena_printf(x->arena,
                                   "select oid, relnamespace::regnamespace || '.' ||"
                                   " quote_ident(relname), tree, " CHILDREN_SQL " from pg_class,"
                                   " (select " RELATIVES_SQL ") x(tree) where oid = %s",
                                   "tree", t->relation, "inhrelid", "inhparent", t->relation);
    const char *cells[4];
    int rc = pg_conn_row(x->conn, sql, x->arena, cells, 4, e);

    t->full_name = cells[1];
    t->ancestors = arena_printf(x->arena, RELATIVES_SQL, cells[0], "inhparent", "inhrelid");
    t->descendants = arena_printf(x->arena, "'%s'::oid[]", cells[2]);
    t->watched = arena_printf(x->arena, " or " CHILDREN_SQL " <> '%s'", t->descendants, cells[3]);
    t->family = arena_printf(x->arena, "%s || %s", t->ancestors, t->descendants);
    return rc < 0 ? rc : 0;
}

// --- columns ---

enum {
    NAME,
    XMIN,
    IDENTITY,
    TYPE,
    SHOWN,
    CATEGORY,
    MODIFIER,
    COMPUTED,
    REQUIRED,
    LOOSE,
    ALWAYS_IDENTITY,
    HAS_DEFAULT,
    SCALAR,
    SCALAR_SHOWN,
    SCALAR_MODIFIER,
    IN_RANGE,
    COMPOSITE,
    CATALOG_CELLS
};

// A column without a default is not required if a trigger may fill it: 7 is BEFORE INSERT, by row.
#define COLUMNS_SQL                                                                                \
    "with recursive base(attnum, type, modifier) as ("                                             \
    " select attnum, atttypid, atttypmod from pg_attribute where attrelid = %s"                    \
    " union all select attnum, typbasetype, typtypmod"                                             \
    " from base join pg_type on oid = type where typtype = 'd')"                                   \
    " select attname, a.xmin, concat_ws(':', attrelid, attnum, a.xmin),"                           \
    " t.typname, format_type(atttypid, atttypmod),"                                                \
    " t.typcategory, modifier, attgenerated <> '',"                                                \
    " (attnotnull or (select typnotnull from pg_type where oid = atttypid))"                       \
    " and not atthasdef and attidentity = ''"                                                      \
    " and (select typdefault is null from pg_type where oid = atttypid)"                           \
    " and not exists (select from pg_trigger where tgrelid = attrelid and tgtype & 7 = 7),"        \
    " exists (select from pg_collation where oid = attcollation and not collisdeterministic),"     \
    " attidentity = 'a', not attnotnull"                                                           \
    " and (atthasdef or (select typdefault is not null from pg_type where oid = atttypid)), s.*"   \
    " from pg_attribute a join base using (attnum) join pg_type t on t.oid = base.type,"           \
    " lateral (with recursive r(id, m, ranged, depth) as (select type, modifier, false, 0"         \
    "  union all select case when typtype = 'd' then typbasetype when typcategory = 'A'"           \
    "   then typelem else (select rngsubtype from pg_range g where rngtypid = id"                  \
    "   or to_jsonb(g) ->> 'rngmultitypid' = id::text) end, greatest(m, typtypmod),"               \
    "   ranged or typcategory = 'R', depth + 1 from r join pg_type on oid = id"                    \
    "   where typtype = 'd' or typcategory in ('A', 'R'))"                                         \
    "  select typname, format_type(id, m), m, ranged, typtype = 'c'"                               \
    "  from r join pg_type on oid = id order by depth desc limit 1) s"                             \
    " where attrelid = %s and attnum > 0 and not attisdropped and t.typtype <> 'd'"                \
    " order by attnum"

static void note_type(const struct inspection *x, int i, const struct bytes *cells)
{
    struct target_table *t = x->table;
    const struct feed_column *c = &t->target->columns[i];
    const struct found_column *f = &x->columns[i];
    const char *risk = NULL;

    t->types[i] = (struct column_type){
        .shown = f->shown,
        .scalar = f->scalar,
        .scalar_shown = (const char *)arena_copy(x->arena, cells[SCALAR_SHOWN]).p,
        .modifier = (int)strtol((const char *)cells[SCALAR_MODIFIER].p, NULL, 10),
        .is_array = f->category == 'A',
        .is_range = bytes_eq_str(cells[IN_RANGE], "t"),
        .needs_plain = t->target->needs_plain_spellings};
    cell_conversion_plan(&t->types[i], c);
    t->converts = t->converts || t->types[i].converts;
    t->has_untyped_key = t->has_untyped_key || (t->target->kind == FEED_TABLE && c->key &&
                                                c->type == LOGICAL_ANY && !is_json(f));
    if (bytes_eq_str(cells[COMPOSITE], "t"))
        risk = "whose fields PostgreSQL may round, or read by the database's settings";
    else if (has_string_keys(c) && !is_json(f) && strchr("SE", f->category) == NULL &&
             t->spellings[i] == SPELLING_ANY)
        risk = "in which two spellings of a key share a row";
    if (risk != NULL)
        t->warning = arena_printf(x->arena,
                                  "table %s has column %s of type %s, %s. leat does not notice "
                                  "that; text or jsonb keeps each value",
                                  t->target->table, c->name, f->shown, risk);
}

static int note_column(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct inspection *x = arg;
    const struct feed_target *t = x->table->target;

    if (n != CATALOG_CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, CATALOG_CELLS);
    x->table->xmin_sum += strtoll((const char *)cells[XMIN].p, NULL, 10);
    for (int i = 0; i < t->n_columns; i++) {
        if (!bytes_eq_str(cells[NAME], t->columns[i].name))
            continue;
        x->columns[i] = (struct found_column){
            .exists = true,
            .is_computed = bytes_eq_str(cells[COMPUTED], "t"),
            .is_always_identity = bytes_eq_str(cells[ALWAYS_IDENTITY], "t"),
            .scalar = (const char *)arena_copy(x->arena, cells[SCALAR]).p,
            .has_loose_collation = bytes_eq_str(cells[LOOSE], "t"),
            .type = (const char *)arena_copy(x->arena, cells[TYPE]).p,
            .shown = (const char *)arena_copy(x->arena, cells[SHOWN]).p,
            .category = (char)cells[CATEGORY].p[0],
            .modifier = (int)strtol((const char *)cells[MODIFIER].p, NULL, 10)};
        x->table->spellings[i] = spelling_of(&t->columns[i], &x->columns[i]);
        x->table->is_json[i] = is_json(&x->columns[i]);
        x->table->has_default[i] =
            bytes_eq_str(cells[HAS_DEFAULT], "t") && !t->columns[i].is_explicit;
        note_type(x, i, cells);
        x->table->identity = bytes_hash(cells[IDENTITY], x->table->identity);
        return 0;
    }
    if (bytes_eq_str(cells[REQUIRED], "t"))
        x->required = (const char *)arena_copy(x->arena, cells[NAME]).p;
    return 0;
}

static int read_columns(struct inspection *x, struct err *e)
{
    x->table->identity = 0;
    x->table->xmin_sum = 0;
    return pg_conn_rows(x->conn,
                        arena_printf(x->arena, COLUMNS_SQL, x->table->relation, x->table->relation),
                        note_column, x, e);
}

static int ensure_column(struct inspection *x, int i, struct err *e)
{
    const struct feed_column *c = &x->table->target->columns[i];
    const struct found_column *f = &x->columns[i];
    struct arena *a = x->arena;
    const char *table = x->table->name, *name = pg_conn_identifier(a, c->name);
    const char *type = new_type(c, a);

    const char *add = arena_printf(a, "alter table %s add column %s %s", table, name, type);
    if (!f->exists && c->key)
        x->added_keys = arena_printf(a, "%s%s; ", x->added_keys, add);
    if (!f->exists)
        return migrate(x, arena_printf(a, "has no column %s", c->name), add, add, e);
    if (f->is_computed)
        return needs(x, arena_printf(a, "computes column %s, which the job writes", c->name),
                     arena_printf(a, "alter table %s alter column %s drop expression", table, name),
                     e);
    if (x->table->target->kind != FEED_APPEND && f->is_always_identity && !c->key)
        return needs(
            x, arena_printf(a, "always generates column %s, which the job updates", c->name),
            arena_printf(a, "alter table %s alter column %s set generated by default", table, name),
            e);
    if (x->table->target->kind != FEED_APPEND && merges_keys(c, f))
        return needs(
            x,
            arena_printf(
                a,
                "has key column %s of type %s%s, in which different keys of the job can be equal",
                c->name, f->shown,
                f->has_loose_collation ? " with a nondeterministic collation" : ""),
            arena_printf(a, "alter table %s alter column %s type text collate \"default\"", table,
                         name),
            e);
    // The connection's locale would read an amount in cents, whatever the currency.
    if (is_compatible(c, f) &&
        (strcmp(f->scalar, "money") != 0 || pg_conn_money_scale(x->conn) == 2))
        return 0;
    return needs(x,
                 arena_printf(a, "has column %s of type %s, which cannot hold every value exactly",
                              c->name, f->shown),
                 arena_printf(a, "alter table %s alter column %s type %s using %s::text::%s", table,
                              name, type, name, type),
                 e);
}

// Selects the clauses that drop a primary key, unless the table has an index on the mirror's key.
// A primary key that PostgreSQL fills has never been the mirror's. Takes the key's columns, the
// table, the key's indexes and the written columns.
#define FORMER_KEY_SQL                                                                             \
    "select format('drop constraint %%I', conname) || string_agg(case when attname in (%s)"        \
    " or attidentity <> '' then '' else format(', alter %%I drop not null', attname) end, '')"     \
    " from pg_constraint join pg_attribute on attrelid = conrelid and attnum = any (conkey)"       \
    " where conrelid = %s and contype = 'p' and not exists (select from %s) group by conname"      \
    " having bool_and(attname in (%s) or not atthasdef and attidentity = '')"

// Refuses a mirror whose key has changed. Its old primary key would reject valid rows, and its old
// rows may lack the new key or share it.
static int check_former_key(const struct inspection *x, struct err *e)
{
    const struct target_table *t = x->table;
    struct arena *a = x->arena;
    const char *drop;
    const char *sql =
        arena_printf(a, FORMER_KEY_SQL, target_table_literals(t, true, a), t->relation,
                     target_table_key_indexes(t, a), target_table_literals(t, false, a));
    int rc = pg_conn_row(x->conn, sql, a, &drop, 1, e);

    if (rc <= 0)
        return rc;
    return needs(x,
                 "has another primary key than the job's table. The sink refills it once it is "
                 "empty and has the new key, so save any columns that the job does not write",
                 arena_printf(a, "truncate %s; %salter table %s %s, add primary key (%s)", t->name,
                              x->added_keys, t->name, drop, target_table_columns(t, true, "", a)),
                 e);
}

static int ensure_columns(struct inspection *x, struct err *e)
{
    bool added = false;
    int rc = read_columns(x, e);

    for (int i = 0; i < x->table->target->n_columns && rc == 0; i++) {
        added = added || !x->columns[i].exists;
        rc = ensure_column(x, i, e);
    }
    if (rc == 0 && x->is_own_mirror)
        rc = check_former_key(x, e);
    if (rc == 0 && x->required != NULL)
        return needs(
            x,
            arena_printf(x->arena, "requires column %s, which the job does not write", x->required),
            arena_printf(x->arena, "alter table %s alter column %s drop not null", x->table->name,
                         pg_conn_identifier(x->arena, x->required)),
            e);
    return rc == 0 && added ? read_columns(x, e) : rc;
}

const char *target_table_key_indexes(const struct target_table *t, struct arena *a)
{
    int n = 0;

    for (int i = 0; i < t->target->n_columns; i++)
        n += t->target->columns[i].key;
    return arena_printf(
        a,
        "pg_index where indrelid = %s and indisunique and indisvalid and indimmediate"
        " and indpred is null and indnkeyatts = %d and indnkeyatts = (select count(*)"
        " from pg_attribute where attrelid = indrelid and attname in (%s)"
        " and attnum = any ((indkey::int2[])[0:indnkeyatts - 1]))",
        t->relation, n, target_table_literals(t, true, a));
}

// Checks that an index on exactly the key's columns can serve ON CONFLICT. That clause uses all
// such indexes, so none may have a nondeterministic collation.
static int check_key(const struct inspection *x, struct err *e)
{
    const struct feed_target *t = x->table->target;
    struct arena *a = x->arena;
    const char *sql =
        arena_printf(a,
                     "select indexrelid::regclass, exists (select from pg_collation"
                     " where oid = any (indcollation::oid[]) and not collisdeterministic)"
                     " from %s order by 2 desc limit 1",
                     target_table_key_indexes(x->table, a));
    const char *cells[2];
    int rc = pg_conn_row(x->conn, sql, a, cells, 2, e);
    if (rc == 1 && cells[1][0] == 't')
        return needs(x,
                     "has a unique index with a nondeterministic collation, in which different "
                     "keys of the job can be equal",
                     arena_printf(a, "drop index %s", cells[0]), e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return needs(x,
                 t->kind == FEED_APPEND ? "has no unique index on the column for the rows' ids"
                                        : "has no unique index on the mirror's key",
                 arena_printf(a, "%screate unique index on %s (%s)", x->added_keys, x->table->name,
                              target_table_columns(x->table, true, "", a)),
                 e);
}

// Refuses a parent in table inheritance, whose unique index does not see the children's rows.
static int check_childless(const struct inspection *x, struct err *e)
{
    const char *sql = arena_printf(x->arena,
                                   "select from pg_inherits join pg_class on oid = inhparent"
                                   " where oid = %s and relkind = 'r' limit 1",
                                   x->table->relation);
    int rc = pg_conn_row(x->conn, sql, NULL, NULL, 0, e);

    if (rc <= 0)
        return rc;
    return err_set(e, LEAT_ESCHEMA,
                   "other tables inherit from %s, so a mirror's key cannot be unique in it: use a "
                   "plain table, or one with PARTITION BY",
                   x->table->target->table);
}

int target_table_open(struct target_table *t, const struct feed_target *target,
                      struct pg_connection *conn, struct arena *a, struct err *e)
{
    size_t n = (size_t)target->n_columns;
    struct inspection x = {.table = t, .conn = conn, .arena = a};

    *t = (struct target_table){.target = target,
                               .watched = "",
                               .guards = {.create = "", .on_delete = "", .on_update = ""},
                               .name = pg_conn_identifier(a, target->name.name),
                               .spellings = arena_zalloc(a, n * sizeof *t->spellings),
                               .types = arena_zalloc(a, n * sizeof *t->types),
                               .has_default = arena_zalloc(a, n * sizeof *t->has_default),
                               .is_json = arena_zalloc(a, n * sizeof *t->is_json)};
    if (target->name.schema != NULL)
        t->name = arena_printf(a, "%s.%s", pg_conn_identifier(a, target->name.schema), t->name);
    t->relation = arena_printf(a, "to_regclass(%s)", pg_conn_literal(a, t->name));
    int rc = ensure_table(&x, e);
    return rc == 0 ? read_names(&x, e) : rc;
}

int target_table_migrate(struct target_table *t, bool has_written, struct pg_connection *conn,
                         struct arena *a, struct err *e)
{
    size_t n = (size_t)t->target->n_columns;
    struct inspection x = {.table = t,
                           .conn = conn,
                           .arena = a,
                           .columns = arena_zalloc(a, n * sizeof *x.columns),
                           .added_keys = "",
                           .is_own_mirror = has_written && t->target->kind != FEED_APPEND};
    int rc = ensure_columns(&x, e);

    if (rc == 0 && t->target->kind != FEED_APPEND)
        rc = check_childless(&x, e);
    if (rc == 0)
        rc = table_behavior_read(t, conn, a, e);
    return rc == 0 && target_table_has_key(t) ? check_key(&x, e) : rc;
}
