// SPDX-License-Identifier: Apache-2.0
//
// RE2-compatible matching on top of PCRE2. Kafka uses RE2 syntax, but RE2 has no C interface.
// Look-around, back references and recursion, which only PCRE2 has, are rejected.
//
// Matching runs on the broker's event loop, so its work is limited to WORK_MAX for all names
// together. PCRE2's backtracking matcher runs first, with a callout that counts its steps. If one
// name needs too many, PCRE2's DFA matcher takes over. It is charged its worst case: the length of
// the name times the square of the number of states.
#include "runtime/broker/topic_name_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "runtime/base/assert.h"

// Limit PATTERN_BYTES_MAX (Broker, bytes): Length of a subscription pattern with
// `group.protocol=consumer`. A longer one gets 128 INVALID_REGULAR_EXPRESSION. That error also goes
// to a pattern that needs more than about 2 million steps to match all topics, even if later topics
// cause that.
#define PATTERN_BYTES_MAX 4096
#define WORK_MAX 20000000 // limit on matching work, in units of a few nanoseconds
#define ITEMS_PER_NAME_MAX 4000
#define STATES_MIN 16
#define STATES_MAX 1024
#define INTS_PER_STATE 6

struct matcher {
    const pcre2_code *code;
    pcre2_match_data *match;
    pcre2_match_context *context;
    uint32_t n_captures;
    size_t n_items; // steps that the backtracking matcher has taken on the current name
    size_t work;
};

// Returns whether the rest of a pattern starts with a construct that RE2 does not have.
static bool is_unsupported(struct bytes rest)
{
    static const char *const starts[] = {"(*",  "(?=", "(?!", "(?<=", "(?<!", "(?<*", "(?*", "(?>",
                                         "(?(", "(?|", "(?R", "(?&",  "(?+",  "(?P>", "\\g", "\\K"};
    size_t digit = bytes_starts(rest, BYTES_LIT("(?-")) ? 3 : 2;

    for (size_t i = 0; i < ARRAY_LEN(starts); i++)
        if (bytes_starts(rest, bytes_str(starts[i])))
            return true;
    return bytes_starts(rest, BYTES_LIT("(?")) && rest.n > digit && rest.p[digit] >= '0' &&
           rest.p[digit] <= '9';
}

// Detects possessive groups such as "(a)*+", which make the DFA matcher recurse beyond its bound.
static bool ends_possessive_group(struct bytes item)
{
    return item.n > 2 && item.p[0] == ')' && memchr(item.p + 2, '+', item.n - 2) != NULL;
}

static int check_item(pcre2_callout_enumerate_block *item, void *arg)
{
    const struct bytes *pattern = arg;
    size_t pos = item->pattern_position;

    if (pos >= pattern->n)
        return 0;
    return is_unsupported(bytes_of(pattern->p + pos, pattern->n - pos)) ||
           ends_possessive_group(bytes_of(pattern->p + pos, item->next_item_length));
}

static int compile(struct bytes pattern, pcre2_code **out, struct err *e)
{
    uint32_t options = PCRE2_ANCHORED | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS, n_references;
    PCRE2_UCHAR why[128];
    size_t pos;
    int code;

    if (pattern.n > PATTERN_BYTES_MAX)
        return err_set(e, LEAT_ELIMIT, "the pattern is longer than %d bytes", PATTERN_BYTES_MAX);
    *out = pcre2_compile(pattern.p, pattern.n, options, &code, &pos, NULL);
    if (*out == NULL) {
        pcre2_get_error_message(code, why, sizeof why);
        return err_set(e, LEAT_EINVAL, "invalid pattern at byte %zu: %s", pos, (char *)why);
    }
    pcre2_pattern_info(*out, PCRE2_INFO_BACKREFMAX, &n_references);
    if (n_references > 0 || is_unsupported(pattern) ||
        pcre2_callout_enumerate(*out, check_item, &pattern) != 0)
        return err_set(e, LEAT_EINVAL,
                       "the pattern is not in RE2's syntax, which has no look-around, "
                       "back reference or recursion");
    return 0;
}

static int count_item(pcre2_callout_block *at, void *arg)
{
    struct matcher *m = arg;

    // Count the worst case of a matching step: it scans the whole name and copies all captures.
    m->work += 4 + at->subject_length / 8 + m->n_captures / 4;
    return ++m->n_items > ITEMS_PER_NAME_MAX ? PCRE2_ERROR_CALLOUT : 0;
}

static int match_without_backtracking(struct matcher *m, struct bytes name)
{
    int room[STATES_MAX * INTS_PER_STATE], found = PCRE2_ERROR_DFA_WSSIZE;

    for (size_t n = STATES_MIN; n <= STATES_MAX && found == PCRE2_ERROR_DFA_WSSIZE; n *= 2) {
        m->work += name.n * n * n / 8;
        if (m->work <= WORK_MAX)
            found = pcre2_dfa_match(m->code, name.p, name.n, 0, 0, m->match, NULL, room,
                                    n * INTS_PER_STATE);
    }
    if (found >= 0 && pcre2_get_ovector_pointer(m->match)[1] != name.n) // only a prefix matched
        return PCRE2_ERROR_NOMATCH;
    return found;
}

static int match_all(const pcre2_code *code, struct bytes *names, size_t *n, struct err *e)
{
    struct matcher m = {.code = code,
                        .match = pcre2_match_data_create(1, NULL),
                        .context = pcre2_match_context_create(NULL)};
    size_t n_kept = 0;
    int rc = 0;

    pcre2_pattern_info(code, PCRE2_INFO_CAPTURECOUNT, &m.n_captures);
    if (m.match == NULL || m.context == NULL)
        rc = err_set(e, LEAT_ENOMEM, "no memory to match a pattern");
    else
        pcre2_set_callout(m.context, count_item, &m);
    for (size_t i = 0; rc == 0 && i < *n; i++) {
        int found =
            pcre2_match(code, names[i].p, names[i].n, 0, PCRE2_ENDANCHORED, m.match, m.context);

        m.n_items = 0;
        if (found < 0 && found != PCRE2_ERROR_NOMATCH)
            found = match_without_backtracking(&m, names[i]);
        if (m.work > WORK_MAX || (found < 0 && found != PCRE2_ERROR_NOMATCH))
            rc = err_set(e, LEAT_ELIMIT, "the pattern is too costly to match with %zu names", *n);
        else if (found >= 0)
            names[n_kept++] = names[i];
    }
    *n = n_kept;
    pcre2_match_context_free(m.context);
    pcre2_match_data_free(m.match);
    return rc;
}

int pattern_filter(struct bytes pattern, struct bytes *names, size_t *n, struct err *e)
{
    pcre2_code *code = NULL;
    int rc = compile(pattern, &code, e);

    if (rc == 0)
        rc = match_all(code, names, n, e);
    pcre2_code_free(code);
    return rc;
}
