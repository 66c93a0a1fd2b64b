// SPDX-License-Identifier: Apache-2.0
//
// Avro's logical types. As the specification requires, a logical type is ignored if it is unknown
// or invalid for the type that it annotates.
#include "runtime/schema/avro/avro.h"

#include <math.h>

#include "runtime/schema/json_object.h"

#define ON(kind) (1u << AVRO_##kind)

static const struct avro_logical logicals[] = {
    {"decimal", AVRO_DECIMAL, ON(BYTES) | ON(FIXED), 0, 1, 1},
    {"big-decimal", AVRO_BIG_DECIMAL, ON(BYTES), 0, 1, 1},
    {"uuid", AVRO_UUID, ON(STRING) | ON(FIXED), 16, 1, 1},
    {"date", AVRO_INSTANT, ON(INT), 0, 86400000, 1},
    {"time-millis", AVRO_TIME_OF_DAY, ON(INT), 0, 1, 1},
    {"time-micros", AVRO_TIME_OF_DAY, ON(LONG), 0, 1, 1000},
    {"timestamp-millis", AVRO_INSTANT, ON(LONG), 0, 1, 1},
    {"timestamp-micros", AVRO_INSTANT, ON(LONG), 0, 1, 1000},
    {"timestamp-nanos", AVRO_INSTANT, ON(LONG), 0, 1, 1000000},
    {"local-timestamp-millis", AVRO_INSTANT, ON(LONG), 0, 1, 1},
    {"local-timestamp-micros", AVRO_INSTANT, ON(LONG), 0, 1, 1000},
    {"local-timestamp-nanos", AVRO_INSTANT, ON(LONG), 0, 1, 1000000},
    {"duration", AVRO_DURATION, ON(FIXED), 12, 1, 1},
};

// The names by which Debezium and Kafka Connect give an integer a unit, without a logical type.
static const struct {
    const char *name;
    struct avro_logical unit;
} connect_units[] = {
#define UNIT(name, category, ms, per_ms) {name, AVRO_##category, ON(INT) | ON(LONG), 0, ms, per_ms}
    {"io.debezium.time.Date", UNIT("date", INSTANT, 86400000, 1)},
    {"io.debezium.time.Timestamp", UNIT("local-timestamp-millis", INSTANT, 1, 1)},
    {"io.debezium.time.MicroTimestamp", UNIT("local-timestamp-micros", INSTANT, 1, 1000)},
    {"io.debezium.time.NanoTimestamp", UNIT("local-timestamp-nanos", INSTANT, 1, 1000000)},
    {"io.debezium.time.MicroTime", UNIT("time-micros", TIME_OF_DAY, 1, 1000)},
    {"io.debezium.time.NanoTime", UNIT("time-micros", TIME_OF_DAY, 1, 1000000)},
    {"org.apache.kafka.connect.data.Date", UNIT("date", INSTANT, 86400000, 1)},
    {"org.apache.kafka.connect.data.Timestamp", UNIT("timestamp-millis", INSTANT, 1, 1)},
#undef UNIT
};

const struct avro_logical *avro_connect_unit(const struct avro *t)
{
    if (t->logical != NULL || t->props.n == 0 || (t->kind != AVRO_INT && t->kind != AVRO_LONG))
        return NULL;

    struct bytes name = json_object_text(&t->props, "connect.name");
    for (size_t i = 0; i < ARRAY_LEN(connect_units); i++)
        if (bytes_eq_str(name, connect_units[i].name))
            return &connect_units[i].unit;
    return NULL;
}

// Reads a decimal's precision and scale. A fixed must be large enough for all digits and the sign.
static bool read_digits(struct avro *t)
{
    int64_t precision, scale = 0;

    if (!json_object_int(&t->props, "precision", &precision) || precision < 1 ||
        precision > INT32_MAX)
        return false;
    if (json_object_find(&t->props, "scale")->type != VALUE_MISSING &&
        !json_object_int(&t->props, "scale", &scale))
        return false;
    if (scale < 0 || scale > precision)
        return false;
    if (t->kind == AVRO_FIXED && (double)precision > (8.0 * (double)t->size - 1) * log10(2))
        return false;
    t->precision = (int)precision;
    t->scale = (int)scale;
    return true;
}

enum avro_category avro_logical_category(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(logicals); i++)
        if (bytes_eq_str(name, logicals[i].name))
            return logicals[i].category;
    return AVRO_PLAIN;
}

void avro_logical_find(struct avro *t)
{
    struct bytes name = json_object_text(&t->props, "logicalType");

    for (size_t i = 0; i < ARRAY_LEN(logicals); i++) {
        const struct avro_logical *l = &logicals[i];

        if (!bytes_eq_str(name, l->name) || (l->bases & 1u << t->kind) == 0)
            continue;
        if (t->kind == AVRO_FIXED && l->size != 0 && t->size != l->size)
            return;
        if (l->category != AVRO_DECIMAL || read_digits(t))
            t->logical = l;
    }
}
