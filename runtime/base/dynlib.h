// SPDX-License-Identifier: Apache-2.0
//
// Shared libraries that are loaded on first use, so that a command which does not need one neither
// depends on it nor pays for it at startup. A library stays loaded until the process exits.
#ifndef LEAT_BASE_DYNLIB_H
#define LEAT_BASE_DYNLIB_H

#include <stddef.h>

struct err;

// Loads the file that the environment variable names, or `soname` if `variable` is NULL, unset or
// empty. Returns NULL on failure.
void *dynlib_open(const char *variable, const char *soname);
// Loads a library from `n` bytes in memory. `name` appears in /proc. Returns NULL on failure.
void *dynlib_open_image(const char *name, const void *image, size_t n, struct err *e);
// Stores the address of a function in the function pointer at `slot`. Stores NULL and returns false
// if the function is missing or `library` is NULL.
bool dynlib_bind(void *library, const char *name, void *slot);
// Returns the message for this thread's last dynamic linker error, and clears that error.
const char *dynlib_error(void);

#endif
