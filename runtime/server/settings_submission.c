// SPDX-License-Identifier: Apache-2.0
//
// The file has the line "format 1", and then a line for each topic and each broker setting:
//
//   topic NAME PARTITIONS [SETTING=VALUE]...
//   broker SETTING VALUE
#include "runtime/server/settings_submission.h"

#include "runtime/auth/audit.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/broker_settings.h"
#include "runtime/broker/metadata/metadata_command_queue.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/log/checkpoint.h"

#define FILE_NAME "submitted-settings"
#define FORMAT_LINE "format 1\n"
#define BROKER_PREFIX "broker "

struct submission {
    struct broker *broker;
    const struct declared_settings *declared;
    bool is_first;        // whether the node has never submitted anything
    struct buf before;    // the file
    struct hashmap lines; // its lines, without the newline
    struct buf after;
};

static bool is_replaced(const struct declared_settings *d, const struct server_topic *t)
{
    return d->audit != NULL && strcmp(t->name, d->audit->name) == 0;
}

static int check_topic(const struct server_topic *t, struct err *e)
{
    struct topic_config config;
    int rc = metadata_check_spelling(bytes_str(t->name), e);

    topic_config_default(&config);
    for (int i = 0; rc == 0 && i < t->n_settings; i++)
        rc = topic_config_set(&config, bytes_str(t->settings[i].name),
                              bytes_str(t->settings[i].value), e);
    return rc != 0 ? err_wrap(e, rc, "topic %s", t->name) : 0;
}

int settings_submission_prepare(struct broker *b, const struct declared_settings *d, bool forms,
                                struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < d->n_topics; i++)
        rc = check_topic(&d->topics[i], e);
    for (size_t i = 0; rc == 0 && forms && i < d->n_topics; i++)
        if (strcmp(d->topics[i].name, AUDIT_TOPIC) != 0)
            rc = topics_ensure(b, &d->topics[i], 1, e);
    return rc;
}

// Consumes the next line of `rest`. Returns false at the end.
static bool next_line(struct bytes *rest, struct bytes *line)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->p, '\n', rest->n) : NULL;

    if (end == NULL)
        return false;
    *line = bytes_of(rest->p, (size_t)(end - rest->p));
    *rest = bytes_of(end + 1, rest->n - line->n - 1);
    return true;
}

// A file that is damaged, or of another format, counts as missing: that reverts nothing.
static int read_file(struct submission *s, struct err *e)
{
    int rc = file_read(fs_posix(), s->declared->data_dir, FILE_NAME, &s->before, e);
    struct bytes line;

    s->is_first = !bytes_starts(buf_bytes(&s->before), BYTES_LIT(FORMAT_LINE));
    if (s->is_first)
        buf_clear(&s->before);
    for (struct bytes rest = buf_bytes(&s->before); next_line(&rest, &line);)
        hashmap_put(&s->lines, line, s);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

// Ends the line that begins at `start` in the new file. Returns whether the old file lacks it.
static bool end_line(struct submission *s, size_t start)
{
    bool is_new = hashmap_get(&s->lines, bytes_of(s->after.p + start, s->after.n - start)) == NULL;

    buf_append_byte(&s->after, '\n');
    return is_new || fail_switch("submit_unchanged_settings");
}

static int ensure_audit_topic(struct broker *b, const struct server_topic *t, struct err *e)
{
    int rc = broker_create_reserved(b, t->name, t->settings, t->n_settings, e);

    return rc == LEAT_EEXISTS ? broker_configure_reserved(b, t->name, t->settings, t->n_settings, e)
                              : rc;
}

static int submit_topic(struct submission *s, const struct server_topic *t, struct err *e)
{
    size_t start = s->after.n;
    struct broker_topic info;

    buf_printf(&s->after, "topic %s %d", t->name, t->n_partitions);
    for (int i = 0; i < t->n_settings; i++)
        buf_printf(&s->after, " %s=%s", t->settings[i].name, t->settings[i].value);
    if (!end_line(s, start) ||
        (s->is_first && broker_topic_info(s->broker, bytes_str(t->name), &info, NULL) == 0))
        return 0;
    int rc = t == s->declared->audit ? ensure_audit_topic(s->broker, t, e)
                                     : topics_ensure(s->broker, t, 1, e);

    if (rc == LEAT_EEXISTS) // another node was faster
        return s->is_first ? 0 : topics_ensure(s->broker, t, 1, e);
    if (rc != LEAT_EINVAL && rc != LEAT_ELIMIT && rc != LEAT_ERANGE)
        return rc;
    trace(TRACE_ERROR, "topics", "the settings of topic %s are ignored: %s", t->name, e->text);
    s->after.n = start; // the next start tries again
    return 0;
}

static int submit_setting(struct submission *s, struct bytes name, struct bytes value,
                          struct err *e)
{
    struct topic_setting setting = {name, value};

    return broker_configure(s->broker,
                            &(struct metadata_command){.kind = METADATA_SETTINGS,
                                                       .resource = RESOURCE_DECLARED,
                                                       .settings = &setting,
                                                       .n_settings = 1,
                                                       .keep = true},
                            e);
}

// Returns the last value that leat.lua and the flags give a broker setting, or NULL.
static const char *declared_value(const struct declared_settings *d, struct bytes name)
{
    for (int i = d->n_broker; i-- > 0;)
        if (bytes_eq_str(name, d->broker[i].name))
            return d->broker[i].value;
    return NULL;
}

static int submit_broker_settings(struct submission *s, struct err *e)
{
    struct config_entry entry;
    struct bytes line;
    int rc = 0;

    for (size_t i = 0; rc == 0 && broker_settings_next(&i, &entry);) {
        const char *value = declared_value(s->declared, bytes_str(entry.name));
        size_t start = s->after.n;

        if (value == NULL || entry.at == offsetof(struct broker_config, node_id))
            continue;
        buf_printf(&s->after, BROKER_PREFIX "%s %s", entry.name, value);
        if (end_line(s, start) &&
            !(s->is_first && broker_settings_is_declared(s->broker, entry.name)))
            rc = submit_setting(s, bytes_str(entry.name), bytes_str(value), e);
    }
    for (struct bytes rest = buf_bytes(&s->before); rc == 0 && next_line(&rest, &line);) {
        if (!bytes_starts(line, BYTES_LIT(BROKER_PREFIX)))
            continue;
        const char *text = (const char *)line.p + strlen(BROKER_PREFIX);
        struct bytes name = bytes_of(text, strcspn(text, " \n"));

        if (declared_value(s->declared, name) == NULL)
            rc = submit_setting(s, name, BYTES_NULL, e);
    }
    return rc;
}

int settings_submit(struct broker *b, const struct declared_settings *d, struct err *e)
{
    struct submission s = {.broker = b, .declared = d};

    hashmap_init(&s.lines, 0);
    buf_append_str(&s.after, FORMAT_LINE);
    int rc = read_file(&s, e);

    if (rc == 0) // the comparisons need the cluster's present metadata
        rc = broker_configure(b, &(struct metadata_command){.kind = METADATA_BARRIER}, e);
    if (rc == 0)
        rc = submit_broker_settings(&s, e);
    if (rc == 0 && d->audit != NULL)
        rc = submit_topic(&s, d->audit, e);
    for (size_t i = 0; rc == 0 && i < d->n_topics; i++)
        if (!is_replaced(d, &d->topics[i]))
            rc = submit_topic(&s, &d->topics[i], e);
    if (rc == 0 && !bytes_eq(buf_bytes(&s.before), buf_bytes(&s.after)))
        rc = file_replace(fs_posix(), d->data_dir, FILE_NAME, buf_bytes(&s.after), true, e);
    hashmap_deinit(&s.lines);
    buf_deinit(&s.before);
    buf_deinit(&s.after);
    return rc != 0 ? err_wrap(e, rc, "cannot submit the topics and settings of leat.lua") : 0;
}
