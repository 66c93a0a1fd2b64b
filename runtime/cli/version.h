// SPDX-License-Identifier: Apache-2.0
//
// Version and build information.
#ifndef LEAT_CLI_VERSION_H
#define LEAT_CLI_VERSION_H

// Prints the version and commit and, with `libraries`, the paths of the loaded shared libraries.
void version_print(bool libraries);

#endif
