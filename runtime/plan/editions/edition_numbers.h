// SPDX-License-Identifier: Apache-2.0
//
// The editions of the job language that this release knows. editions.h has their rules.
#ifndef LEAT_PLAN_EDITIONS_EDITION_NUMBERS_H
#define LEAT_PLAN_EDITIONS_EDITION_NUMBERS_H

enum {
    EDITION_OLDEST = 2,
    EDITION_DEFAULT = 3, // of a new job that declares none
    EDITION_NEWEST = 5,  // closed, like all released editions: a further rule needs edition 6
};

// Where a job's edition comes from, in ascending precedence.
enum edition_origin { EDITION_ASSUMED, EDITION_CONFIGURED, EDITION_STORED, EDITION_DECLARED };

#endif
