// SPDX-License-Identifier: Apache-2.0
//
// Parsers for the strings in which databases write values that JSON has no type for, so that the
// Avro encoder can write them as their logical types. None of them rounds.
#ifndef LEAT_SCHEMA_AVRO_AVRO_TEXT_VALUES_H
#define LEAT_SCHEMA_AVRO_AVRO_TEXT_VALUES_H

#include "runtime/record/timestamp.h"

enum { AVRO_BIG_BYTES = 128, AVRO_BIG_DIGITS = 300 }; // the decoder's limits for a decimal
enum { AVRO_DURATION_PARTS = 3 };                     // months, days and milliseconds

// Reads "12:30:00" or "12:30:00.123456", without an offset, as the time since midnight.
bool avro_text_time_of_day(struct bytes text, struct timestamp *out);
// Reads "NaN", "Infinity" or "-Infinity".
bool avro_text_not_finite(struct bytes text, double *out);
// Reads an ISO 8601 duration such as "P1Y2M3DT4H5M6.789S". It must be whole milliseconds, and no
// part may be negative.
bool avro_text_duration(struct bytes text, uint32_t parts[AVRO_DURATION_PARTS]);
// Returns the number of digits after the point of a number such as "-12.50".
int avro_text_scale(struct bytes text);
// Multiplies such a number by 10^scale, and returns it in the shortest two's complement, which is
// stored in `room`. Returns BYTES_NULL unless it is an integer of at most `precision` digits.
struct bytes avro_text_unscaled(struct bytes text, int precision, int scale,
                                uint8_t room[AVRO_BIG_BYTES]);

#endif
