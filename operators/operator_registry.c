// SPDX-License-Identifier: Apache-2.0
//
// The lists of all operators and all aggregate functions, in the order of the reference. X(where)
// means `word_where` and X(sum) means `agg_sum`, which their own files define.
#include "operators/operator_registry.h"

#define WORDS(X)                                                                                   \
    X(from)                                                                                        \
    X(from_outbox)                                                                                 \
    X(from_table)                                                                                  \
    X(every)                                                                                       \
    X(entity)                                                                                      \
    X(command)                                                                                     \
    X(events)                                                                                      \
    X(where)                                                                                       \
    X(select)                                                                                      \
    X(set)                                                                                         \
    X(map)                                                                                         \
    X(flatmap)                                                                                     \
    X(explode)                                                                                     \
    X(time)                                                                                        \
    X(split)                                                                                       \
    X(merge)                                                                                       \
    X(by)                                                                                          \
    X(sort)                                                                                        \
    X(dedupe)                                                                                      \
    X(lag)                                                                                         \
    X(window)                                                                                      \
    X(late)                                                                                        \
    X(aggregate)                                                                                   \
    X(final)                                                                                       \
    X(changes)                                                                                     \
    X(changelog)                                                                                   \
    X(join)                                                                                        \
    X(process)                                                                                     \
    X(match)                                                                                       \
    X(into)                                                                                        \
    X(to)                                                                                          \
    X(http)                                                                                        \
    X(postgres)                                                                                    \
    X(name)

#define AGGREGATES(X)                                                                              \
    X(count)                                                                                       \
    X(sum)                                                                                         \
    X(avg)                                                                                         \
    X(min)                                                                                         \
    X(max)                                                                                         \
    X(min_by)                                                                                      \
    X(max_by)                                                                                      \
    X(first)                                                                                       \
    X(last)                                                                                        \
    X(stddev)                                                                                      \
    X(quantile)                                                                                    \
    X(distinct)                                                                                    \
    X(top)                                                                                         \
    X(collect)

#define DECLARE_WORD(name) extern const struct word word_##name;
#define DECLARE_AGGREGATE(name) extern const struct agg_function agg_##name;
#define LIST_WORD(name) &word_##name,
#define LIST_AGGREGATE(name) &agg_##name,

WORDS(DECLARE_WORD)
AGGREGATES(DECLARE_AGGREGATE)

static const struct word *const words[] = {WORDS(LIST_WORD) NULL};
static const struct agg_function *const aggregates[] = {AGGREGATES(LIST_AGGREGATE) NULL};

const struct language job_language = {.words = words, .aggregates = aggregates};
