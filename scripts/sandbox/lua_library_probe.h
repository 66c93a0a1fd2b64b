// SPDX-License-Identifier: Apache-2.0
//
// A known-answer test of the loaded Lua library. leat reads, rewrites and interprets bytecode,
// whose format is no part of Lua's interface.
#ifndef LEAT_SCRIPTS_SANDBOX_LUA_LIBRARY_PROBE_H
#define LEAT_SCRIPTS_SANDBOX_LUA_LIBRARY_PROBE_H

#include "runtime/base/err.h"

// Returns LEAT_EUNSUPPORTED if leat cannot use the library. Only the first call runs the test.
int library_probe_lua(struct err *e) LEAT_CHECKED;

#endif
