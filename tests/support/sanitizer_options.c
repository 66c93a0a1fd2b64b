// SPDX-License-Identifier: Apache-2.0
//
// Linked into each program of the build with ASan and UBSan. Undefined behaviour executes a trap
// instruction there, and these options make ASan report it with its stack.
const char *asan_default_options(void) __asm__("__asan_default_options");

const char *asan_default_options(void)
{
    return "handle_sigill=1:handle_sigtrap=1";
}
