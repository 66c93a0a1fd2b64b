// SPDX-License-Identifier: Apache-2.0
//
// A lexical scan of leat.lua that finds the line of a table's field, since Lua values have no
// positions.
#ifndef LEAT_SCRIPTS_CONFIG_SETTINGS_LINES_H
#define LEAT_SCRIPTS_CONFIG_SETTINGS_LINES_H

// Returns the line of `field` in `table = { field = ... }`. If the field is computed, returns the
// line of `table =`; if that is not found either, 0.
int settings_line_of(const char *source, const char *table, const char *field);

#endif
