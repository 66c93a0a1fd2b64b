// SPDX-License-Identifier: Apache-2.0
//
// The topics that the jobs of this process have declared for the commands of their entities. A
// topic stays listed after its job has been removed. The functions are thread-safe.
#ifndef LEAT_ENGINE_ENTITIES_COMMAND_TOPICS_H
#define LEAT_ENGINE_ENTITIES_COMMAND_TOPICS_H

#include "runtime/base/buf.h"

struct plan;

// Lists the plan's topic of commands, if it has entities.
void command_topics_add(const struct plan *p);
bool command_topics_contain(struct bytes topic);

#endif
