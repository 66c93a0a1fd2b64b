// SPDX-License-Identifier: Apache-2.0
//
// Graceful shutdown of a command on Ctrl-C or SIGTERM: the signal sets a flag, and the command
// finishes its work. A library may block on an unreachable server, so the process is also
// terminated by a second signal or after a timeout.
#ifndef LEAT_CLI_INTERRUPT_SIGNAL_H
#define LEAT_CLI_INTERRUPT_SIGNAL_H

#include <stdatomic.h>

// Installs the signal handlers. The returned flag is set by the first signal; the process is
// terminated `seconds` later.
const atomic_bool *interrupt_catch(int seconds);
// Makes SIGHUP set the flag too. A second one does not terminate: a closed terminal may send two.
void interrupt_catch_hangup(void);
// Restores the default handlers, which terminate the process immediately.
void interrupt_release(void);

#endif
