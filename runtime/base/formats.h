// SPDX-License-Identifier: Apache-2.0
//
// Format versions and feature levels, as in Kafka's KIP-584. Each version of a format belongs to a
// feature level. Processes that share data use one level, and write nothing of a higher one, so
// each of them can go back to its previous release until the level is raised.
//
// Anything that the previous release would reject or misread needs a new version in formats.def,
// with the level FEATURE_LEVEL, and data in tests/golden/formats.txt. Its writer must compare
// LEVEL_OF(name) with feature_level(), and keep writing the previous version until that is reached.
// No writer compares with FEATURE_LEVEL, which the next release raises. If writers already wait for
// a row's level, give the new version a row of its own, so that they do not wait for the new level.
#ifndef LEAT_BASE_FORMATS_H
#define LEAT_BASE_FORMATS_H

#include <stdint.h>

enum {
    FEATURE_LEVEL_FIRST = 1, // the level of 0.2.0, and of any process that reports none
    FEATURE_LEVEL = 3,       // the highest level that this release knows; 0.3.0 knows 2
};

// The columns of a row of formats.def. The linker finds them, so a new row recompiles only
// formats.c, which also has the assertions that need them at compile time.
#define VERSION_OF(name) FORMAT_SYMBOL(format_version_##name)
#define LEVEL_OF(name) FORMAT_SYMBOL(format_level_##name)
#define FORMAT_SYMBOL(symbol)                                                                      \
    ({                                                                                             \
        extern const uint8_t symbol;                                                               \
        symbol;                                                                                    \
    })

// What the other live processes of replicated jobs have announced.
struct peer_levels {
    bool have_replied; // they have had the time to answer this process's announcement
    bool is_complete;  // announcements have arrived without a gap for a whole session timeout
    bool is_held;      // one of them holds the level
    bool is_lower;     // one of them uses a level below FEATURE_LEVEL
    int highest_used;
    int common;         // the highest level that they and this process all know
    char outdated[256]; // the address of one that does not know FEATURE_LEVEL, or ""
};

// Returns the level that this process may use: FEATURE_LEVEL, unless it has peers. Thread-safe.
int feature_level(void);
void feature_level_set(int level);
// Marks this process as one for which only a command may raise the level.
void feature_level_hold(void);
bool feature_level_is_held(void);

#endif
