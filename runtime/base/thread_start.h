// SPDX-License-Identifier: Apache-2.0
//
// The one place that starts threads, so that each has a name in top, perf and a debugger.
#ifndef LEAT_BASE_THREAD_START_H
#define LEAT_BASE_THREAD_START_H

#include <pthread.h>

// Starts run(arg) on a joinable thread, which inherits the caller's signal mask and priority.
// `name` has at most 15 bytes. Returns 0 or an errno value.
int thread_start(pthread_t *id, const char *name, void *(*run)(void *), void *arg);
// Starts a thread with these attributes. NULL selects the default ones.
int thread_start_with(pthread_t *id, const pthread_attr_t *attr, const char *name,
                      void *(*run)(void *), void *arg);

#endif
