// SPDX-License-Identifier: Apache-2.0
//
// Compares the names that two plans give to the numbers of a Protobuf source's fields and enum
// values (plan_protobuf_names_json). A record has only numbers, so renaming is a compatible schema
// change. A job's code, tables and state have names, which then no longer match.
//
// The fingerprint cannot cover these names, because adding one must not require a rebuild.
//
// Renaming or removing a value of an enum that the job uses needs a new version, or --from-now. If
// whole records reach :process, :sort or a stream join, that applies to every field and enum value;
// with --from-now, a stored record that has the old name is parked when it is written. A job that
// uses an Any needs a new version when any field is renamed or removed. If plain records had an
// enum value before the file did, the job has read it as digits, which a new version corrects. A
// changed message name, or a used field's number or type, always needs a new version.
#ifndef LEAT_PROJECTIONS_DEPLOY_PROTOBUF_NAMES_H
#define LEAT_PROJECTIONS_DEPLOY_PROTOBUF_NAMES_H

#include "projections/deploy/sketch.h"

// Describes the first name that `is` has changed or removed, or returns NULL.
const char *protobuf_name_lost(const struct sketch_node *was, const struct sketch_node *is,
                               struct arena *a);
// Describes the first enum value that `is` has added to a .proto file, or returns NULL.
const char *protobuf_symbol_added(const struct sketch_node *was, const struct sketch_node *is,
                                  struct arena *a);

#endif
