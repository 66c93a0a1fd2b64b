// SPDX-License-Identifier: Apache-2.0
//
// The test method t:raw_records of test builds.
#ifndef LEAT_SCRIPTS_TESTKIT_TRIAL_RAW_RECORDS_H
#define LEAT_SCRIPTS_TESTKIT_TRIAL_RAW_RECORDS_H

#include "scripts/testkit/testing.h"

int test_raw_records(lua_State *L);

#endif
