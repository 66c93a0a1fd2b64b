// SPDX-License-Identifier: Apache-2.0
//
// Converts PostgreSQL's text values to record values. The type mapping is in type_conversion.c.
#ifndef LEAT_CONNECT_POSTGRES_TYPE_CONVERSION_H
#define LEAT_CONNECT_POSTGRES_TYPE_CONVERSION_H

#include "runtime/record/value.h"

enum { MONEY_AS_DOLLARS = -1 }; // a `money_scale` with which money stays as "$1,204.50"

// Converts a cell that the server wrote with the settings listed in pg_conn.h. BYTES_NULL is NULL.
// `money_scale` is pg_conn_money_scale. The value points into `text` and into the arena.
void pg_value(uint32_t type, struct bytes text, int money_scale, struct arena *a,
              struct value *out);

// These two return whether pg_value converts the type as bytea or money, or as an array of them.
bool pg_type_is_binary(uint32_t type);
bool pg_type_is_money(uint32_t type);

// Returns an SQL expression for the type to pass to pg_value, given the expression `oid` for a
// column's declared type. It resolves domains, also in array elements.
const char *pg_value_type_sql(struct arena *a, const char *oid);

// Tests for numeric and money, but not for arrays of them.
bool pg_type_is_decimal(uint32_t type);

// Tests for timestamp and timestamptz, but not for arrays of them.
bool pg_type_is_timestamp(uint32_t type);

// How the order of a type's values in a record relates to PostgreSQL's, apart from collations.
enum pg_text_order {
    PG_ORDER_BY_VALUE, // it is the same, or the values cannot be ordered at all
    PG_ORDER_DATE,
    PG_ORDER_TIMESTAMP,
    PG_ORDER_TIMESTAMPTZ,
    PG_ORDER_DECIMAL,
    PG_ORDER_BASE64,
    PG_ORDER_OTHER, // such as interval, timetz, inet, enums and ranges
};

enum pg_text_order pg_type_text_order(uint32_t type);

#endif
