// SPDX-License-Identifier: Apache-2.0
//
// Named failpoints and negative-control switches, in test builds only (release builds compile them
// away). The environment variable LEAT_FAIL arms them: "before_commit=kill@3,nosync" means: at the
// third passage of `before_commit` the process kills itself with SIGKILL, and the switch `nosync`
// is on. Actions: kill, eio, enospc, sleep (until killed), stop (until SIGCONT), drop. @N counts
// passages from 1; without it every passage acts. "lua_call=kill#bad" kills when the value that
// passes has "bad" in it.
#ifndef LEAT_BASE_FAILPOINT_H
#define LEAT_BASE_FAILPOINT_H

#include <stdbool.h>

#include "runtime/base/bytes.h"

#if LEAT_TESTING
// Passes the failpoint `name`. Returns 0 to go on, LEAT_EIO or LEAT_ENOSPC to pretend that the step
// failed in that way, or LEAT_ECANCELED (the action "drop") to skip the step.
int failpoint(const char *name);
// Passes a failpoint that acts only if `value` contains the text given after '#'.
void failpoint_value(const char *name, struct bytes value);
// Whether LEAT_FAIL names this switch. A switch is named without an action.
bool fail_switch(const char *name);
// Replaces what LEAT_FAIL said; for unit tests. The text is copied. NULL disarms.
void failpoint_arm(const char *spec);
// Appends a line to the file from which tests/tools/run-test learns what a test has done.
void failpoint_log(const char *event, const char *name);
#else
#define failpoint(name) 0
#define failpoint_value(name, value) (void)0
#define fail_switch(name) false
#define failpoint_log(event, name) (void)0
#endif

// Tests whether an optimisation is enabled. The switch `plain_NAME` selects the plain path that it
// replaces, and `plain` selects all of them. NAME is a string literal.
#define fast_path(name) (!fail_switch("plain") && !fail_switch("plain_" name))

#endif
