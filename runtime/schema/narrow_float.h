// SPDX-License-Identifier: Apache-2.0
//
// Shows a 32-bit float that has been widened to a double without the digits that widening adds.
#ifndef LEAT_SCHEMA_NARROW_FLOAT_H
#define LEAT_SCHEMA_NARROW_FLOAT_H

// Returns the number with the fewest digits that is the same 32-bit float as `f`: 0.1 for
// 0.10000000149011612. A number beyond the range of a float is returned as it is.
double narrow_float_shortest(double f);

#endif
