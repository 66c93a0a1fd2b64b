// SPDX-License-Identifier: Apache-2.0
//
// The topic name strategy of schema registries: TOPIC-key and TOPIC-value belong to TOPIC. A
// subject outside the default context has the context as a prefix: ":.eu:TOPIC-value".
//
// A tool that knows only the topic uses the default context if that has one of the topic's
// subjects, if no context has one, or if the registry's user may not list subjects.
#ifndef LEAT_SCHEMA_SUBJECT_TOPIC_H
#define LEAT_SCHEMA_SUBJECT_TOPIC_H

#include "runtime/base/bytes.h"

// A catalog's by_subject finds a topic's context by this prefix and the topic's name. The entry has
// only a `subject`: one of the topic's, or NULL if several contexts have one. LEAT_ENOTFOUND means
// the default context.
#define SUBJECT_ANY_CONTEXT ":*:"

// Returns the topic that a subject is named after, or BYTES_NULL if it has neither suffix.
struct bytes subject_topic(struct bytes subject);
// Returns the prefix that names a subject's context, such as ":.eu:". It is empty for the default
// context, and for a NULL subject.
struct bytes subject_context(const char *subject);

#endif
