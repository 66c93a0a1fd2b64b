// SPDX-License-Identifier: Apache-2.0
//
// The editions of the job language that this release knows. editions.h has their rules.
#ifndef LEAT_PLAN_EDITIONS_EDITION_NUMBERS_H
#define LEAT_PLAN_EDITIONS_EDITION_NUMBERS_H

enum { EDITION_OLDEST = 2, EDITION_DEFAULT = 3, EDITION_NEWEST = 4 };

// Where a job's edition comes from, in ascending precedence.
enum edition_origin { EDITION_ASSUMED, EDITION_CONFIGURED, EDITION_STORED, EDITION_DECLARED };

#endif
