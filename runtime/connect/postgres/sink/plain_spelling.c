// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/plain_spelling.h"

#include <pthread.h>
#include <regex.h>

#include "runtime/base/datetime.h"

#define WHOLE(pattern) "^[[:space:]]*(" pattern ")[[:space:]]*$"
#define FRACTION "(\\.[0-9]+)?"
#define NUMBER "[+-]?(([0-9]+\\.?[0-9]*|\\.[0-9]+)(e[+-]?[0-9]+)?|inf|infinity)|nan"
#define OCTET "(0|[1-9][0-9]*)" // other programs read a leading zero as octal

// The year has four digits, and comes first unless the month has its name.
#define MONTH "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*"
#define DATE                                                                                       \
    "([0-9]{4,6}[-/.][0-9]{1,2}[-/.][0-9]{1,2}|((mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"          \
    "([0-9]{1,2}( " MONTH " |-" MONTH "-)|" MONTH " [0-9]{1,2},? )[0-9]{4})"
// PostgreSQL reads 10:30.5 as minutes and seconds, and UTC+2 as two hours west.
#define CLOCK "[0-9]{1,2}:[0-9]{2}(:[0-9]{2}" FRACTION ")?( ?[ap]m)?"
#define OFFSET "(z|utc|gmt|[+-]([0-9]{4}|[0-9]{1,2}(:[0-9]{2}){0,2}))"
#define ZONE "(" OFFSET "|[a-z]+(/[a-z_-]+)+)"
#define TIMESTAMP DATE "((t|,? )" CLOCK "( ?" ZONE ")?| " ZONE ")?( bc)?|[+-]?infinity|epoch"

// A number has a unit, and a month has no fraction. IntervalStyle decides whether a minus also
// applies to the fields after it, so these need signs of their own. 1:30 may be 90 seconds.
#define FIELD                                                                                      \
    "[0-9]+( ?(y|yrs?|years?|mons?|months?)|" FRACTION " ?(w|weeks?|d|days?|h|hrs?|hours?|m|"      \
    "mins?|minutes?|s|secs?|seconds?|ms|milliseconds?|us|microseconds?)),? *"
#define HOURS "[0-9]+:[0-9]{2}:[0-9]{2}" FRACTION
#define INTERVAL                                                                                   \
    "(@ )?(" FIELD ")*(" HOURS "|([+-]" FIELD ")*([+-]" HOURS ")?)( ?ago)?|0|[+-]?infinity|"       \
    "P(-?[0-9]+([YM]|" FRACTION "[WD]))*(T(-?[0-9]+" FRACTION "[HMS])+)?"

struct plain_spelling {
    const char *advice, *pattern;
    int flags;            // for regcomp
    bool has_leats_times; // whether all that datetime_parse reads is plain too
    const char *types[8]; // ends with NULL
    bool is_compiled;
    regex_t compiled;
};

static struct plain_spelling spellings[] = {
    {"a plain decimal number such as 1234 or 12.50", WHOLE(NUMBER), REG_ICASE,
     .types = {"int2", "int4", "int8", "numeric", "float4", "float8", "money"}},
    {"a decimal number without leading zeros", WHOLE(OCTET), .types = {"oid"}},
    {"a date such as 2026-03-05", WHOLE(TIMESTAMP), REG_ICASE, true, .types = {"date"}},
    {"a time such as 2026-03-05T10:00:00+01:00", WHOLE(TIMESTAMP), REG_ICASE, true,
     .types = {"timestamp", "timestamptz"}},
    {"a time of day such as 10:00:00", WHOLE(CLOCK "( ?" OFFSET ")?|allballs"), REG_ICASE,
     .types = {"time", "timetz"}},
    // The case matters here, since PostgreSQL reads 1M as a minute.
    {"a duration such as P1DT2H or 1 day 2 hours", WHOLE(INTERVAL), .types = {"interval"}},
    {"a whole address such as 10.0.0.0/8", WHOLE(OCTET "(\\." OCTET "){3}(/[0-9]+)?|.*:.*"),
     .types = {"inet", "cidr"}},
};

struct plain_spelling *plain_spelling_of(const char *type)
{
    for (size_t i = 0; i < ARRAY_LEN(spellings); i++)
        for (const char **name = spellings[i].types; *name != NULL; name++)
            if (strcmp(*name, type) == 0)
                return &spellings[i];
    return NULL;
}

bool plain_spelling_matches(struct plain_spelling *s, const char *text)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    int64_t ms;

    if (s->has_leats_times && datetime_parse(bytes_str(text), &ms) == 0)
        return true;
    pthread_mutex_lock(&lock);
    if (!s->is_compiled)
        s->is_compiled =
            regcomp(&s->compiled, s->pattern, s->flags | REG_EXTENDED | REG_NOSUB) == 0;
    ASSERT(s->is_compiled);
    bool matches = regexec(&s->compiled, text, 0, NULL, 0) == 0;
    pthread_mutex_unlock(&lock);
    return matches;
}

const char *plain_spelling_advice(const struct plain_spelling *s)
{
    return s->advice;
}
