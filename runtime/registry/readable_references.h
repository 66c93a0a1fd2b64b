// SPDX-License-Identifier: Apache-2.0
//
// A reachability search over schema references. A schema cannot be parsed without the versions that
// it refers to, so whoever may read a subject may also read those versions.
#ifndef LEAT_REGISTRY_READABLE_REFERENCES_H
#define LEAT_REGISTRY_READABLE_REFERENCES_H

#include "runtime/registry/schema_api_request.h"
#include "runtime/registry/state_image.h"

// Returns whether a subject that the viewer may read refers to this version, directly or through
// other references. Soft-deleted versions count, since records may still use them. The search
// visits each schema at most once.
bool readable_references_reach(const struct image *m, const struct registry_viewer *viewer,
                               struct bytes subject, int32_t version);

#endif
