// SPDX-License-Identifier: Apache-2.0
//
// Protobuf schemas with every kind of field, for the codec's unit test and its fuzzer.
#ifndef LEAT_TESTS_UNIT_SCHEMA_PROTOBUF_SAMPLES_H
#define LEAT_TESTS_UNIT_SCHEMA_PROTOBUF_SAMPLES_H

#define PROTO3 "syntax = 'proto3'; "
#define PROTO2 "syntax = 'proto2'; "

#define SAMPLE_PROTO3                                                                              \
    PROTO3                                                                                         \
    "enum E { A = 0; B = 1; } message M { int32 i = 1; uint64 u = 2; sint32 z = 3; "               \
    "float f = 4; double d = 5; string s = 6; bytes b = 7; E e = 8; M m = 9; "                     \
    "repeated sfixed32 r = 10; map<int32, M> by = 11; "                                            \
    "oneof o { bool yes = 12; M no = 13; } repeated E es = 14; map<string, bytes> t = 15; }"

// The same field numbers with other types, of which some can be read as those of SAMPLE_PROTO3.
#define SAMPLE_PROTO2                                                                              \
    PROTO2 "enum E { A = 3; B = 1; } message M { optional sint64 i = 1 [default = -5]; "           \
           "optional E u = 2; repeated bool z = 3; optional double f = 4 [default = nan]; "        \
           "optional string d = 5 [default = 'x']; optional string s = 6; optional M b = 7; "      \
           "repeated group G = 8 { required fixed64 n = 1; optional M m = 2; } "                   \
           "repeated M m = 9; optional int32 r = 10; map<bool, M> by = 11; extensions 20 to 30; }"

#define SAMPLE_WELL_KNOWN                                                                          \
    PROTO3 "import 'google/protobuf/timestamp.proto'; import 'google/protobuf/duration.proto'; "   \
           "import 'google/protobuf/struct.proto'; import 'google/protobuf/wrappers.proto'; "      \
           "import 'google/protobuf/any.proto'; import 'google/type/date.proto'; "                 \
           "import 'google/type/timeofday.proto'; import 'confluent/type/decimal.proto'; "         \
           "message M { google.protobuf.Timestamp at = 1; google.protobuf.Duration took = 2; "     \
           "google.type.Date day = 3; google.type.TimeOfDay clock = 4; "                           \
           "confluent.type.Decimal price = 5; google.protobuf.Value v = 6; "                       \
           "google.protobuf.UInt64Value n = 7; google.protobuf.Any any = 8; M m = 9; }"

#endif
