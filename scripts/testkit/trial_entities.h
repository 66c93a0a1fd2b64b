// SPDX-License-Identifier: Apache-2.0
//
// The test methods t:given, t:command and t:rebuild.
#ifndef LEAT_SCRIPTS_TESTKIT_TRIAL_ENTITIES_H
#define LEAT_SCRIPTS_TESTKIT_TRIAL_ENTITIES_H

#include "scripts/testkit/testing.h"

int test_given(lua_State *L);
int test_command(lua_State *L);
int test_rebuild(lua_State *L); // trial_rebuild.c

// Loads another file of the job under test, until the test ends. A `name` with a line break is the
// code itself. `word` names the method in failures, and *o gets the options with which the file was
// found. In trial_upgrade.c.
struct plan *test_load_version(lua_State *L, struct testing *t, const char *word, const char *name,
                               struct script_options *o);
// Does the same, but fails the test for a job with automatic versions.
struct plan *test_load_numbered(lua_State *L, struct testing *t, const char *word, const char *name,
                                struct script_options *o);

#endif
