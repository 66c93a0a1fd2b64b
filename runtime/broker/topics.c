// SPDX-License-Identifier: Apache-2.0
//
// The in-process API for looking up, creating and configuring topics.
#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/topic_owner.h"
#include "runtime/db/db_query.h"

static void topic_copy(const struct topic *t, struct broker_topic *out)
{
    memcpy(out->name, t->name, sizeof out->name);
    out->id = t->id;
    out->n_partitions = t->n_partitions;
    out->internal = t->internal;
    out->config = t->config;
}

int broker_topic_info(struct broker *b, struct bytes name, struct broker_topic *out, struct err *e)
{
    pthread_mutex_lock(&b->slots.lock); // keeps the topic from being deleted
    struct topic *t = metadata_topic(&b->metadata, name);
    if (t != NULL)
        topic_copy(t, out);
    pthread_mutex_unlock(&b->slots.lock);
    return t == NULL ? err_set(e, LEAT_ENOTFOUND, "no such topic: %.*s", BYTES_FMT(name)) : 0;
}

size_t describe_topics_page(struct broker *b, struct bytes after, size_t limit, struct arena *a,
                            struct broker_topic **out)
{
    size_t n;

    pthread_mutex_lock(&b->slots.lock);
    struct topic **all = metadata_topics_page(&b->metadata, after, limit, &n);
    *out = arena_alloc(a, n * sizeof **out);
    for (size_t i = 0; i < n; i++)
        topic_copy(all[i], &(*out)[i]);
    pthread_mutex_unlock(&b->slots.lock);
    heap_free(all);
    return n;
}

size_t describe_all_topics(struct broker *b, struct arena *a, struct broker_topic **out)
{
    return describe_topics_page(b, BYTES_NULL, SIZE_MAX, a, out);
}

int describe_check_output(struct broker *b, struct bytes name, struct err *e)
{
    struct broker_topic info;

    if (broker_topic_info(b, name, &info, NULL) != 0)
        return metadata_check_name(&b->metadata, name, e);
    if (info.internal)
        return err_set(e, LEAT_EINVAL, "topic %s is internal: only the server can write to it",
                       info.name);
    return 0;
}

static int create_with(struct broker *b, struct metadata_command c,
                       const struct broker_setting *settings, int n_settings, struct err *e)
{
    struct topic_setting *list = heap_alloc((size_t)n_settings * sizeof *list);

    c.kind = METADATA_TOPIC_CREATE;
    c.settings = list;
    c.n_settings = n_settings;
    for (int i = 0; i < n_settings; i++)
        list[i] = (struct topic_setting){bytes_str(settings[i].name), bytes_str(settings[i].value)};
    int rc = broker_create(b, &c, e);
    heap_free(list);
    return rc;
}

int broker_topic_create(struct broker *b, struct bytes name, int32_t n_partitions,
                        const struct broker_setting *settings, int n_settings, struct err *e)
{
    struct metadata_command c = {.name = name, .n_partitions = n_partitions};

    return create_with(b, c, settings, n_settings, e);
}

// Appends to `out` the settings that a topic had when it was deleted, if meta.db still has them.
static int read_deleted_settings(struct metadata *m, const char *name, struct buf *out,
                                 struct err *e)
{
    pthread_mutex_lock(&m->db_lock);
    int rc =
        db_query_append(m->db, "select value from meta where key = '" METADATA_DELETED "' || ?",
                        DB_ARGS(db_str(name)), out, e);
    pthread_mutex_unlock(&m->db_lock);
    return rc < 0 ? rc : 0;
}

static int create_as_before(struct broker *b, const char *name, char *was, struct err *e)
{
    struct broker_setting *settings = heap_alloc(strlen(was) * sizeof *settings);
    struct buf shown = BUF_EMPTY;
    char *rest = was + strcspn(was, " "), *line;
    int32_t n_partitions = (int32_t)strtol(rest, &rest, 10);
    int n = 0;

    while ((line = strsep(&rest, "\n")) != NULL)
        if (strchr(line, '=') != NULL) {
            buf_printf(&shown, ", %s", line);
            settings[n].name = strsep(&line, "=");
            settings[n++].value = line;
        }
    int rc = broker_topic_create(b, bytes_str(name), n_partitions, settings, n, e);
    if (rc == 0)
        warn_server(CODE("topic-recreated"), "topics",
                    "topic %s was deleted, and is recreated empty because a job writes to it. It "
                    "has its earlier settings: partitions=%d%s",
                    name, n_partitions, buf_cstr(&shown));
    buf_deinit(&shown);
    heap_free(settings);
    return rc;
}

int broker_topic_recreate(struct broker *b, const char *name, struct err *e)
{
    struct buf was = BUF_EMPTY;
    int rc = read_deleted_settings(&b->metadata, name, &was, e);

    (void)buf_cstr(&was);
    if (rc == 0 && was.n > 0)
        rc = create_as_before(b, name, (char *)was.p, e);
    else if (rc == 0)
        rc = broker_topic_create(b, bytes_str(name), -1, NULL, 0, e);
    buf_deinit(&was);
    return rc;
}

int broker_create_reserved(struct broker *b, const char *topic,
                           const struct broker_setting *settings, int n_settings, struct err *e)
{
    struct metadata_command c = {.name = bytes_str(topic), .n_partitions = 1, .internal = true};

    return create_with(b, c, settings, n_settings, e);
}

void broker_reserve_topic(struct broker *b, const char *topic)
{
    const char *_Atomic *place = &b->metadata.claimed[b->metadata.claimed[0] != NULL];

    ASSERT(!b->started || b->config.replicated);
    if (!metadata_is_claimed(&b->metadata, bytes_str(topic))) {
        ASSERT(*place == NULL);
        *place = topic;
    }
    pthread_mutex_lock(&b->slots.lock); // keeps the topic from being deleted
    struct topic *t = metadata_topic(&b->metadata, bytes_str(topic));
    if (t != NULL)
        t->internal = true;
    pthread_mutex_unlock(&b->slots.lock);
}

bool broker_is_replicated(const struct broker *b)
{
    return b->config.replicated;
}

// Sets the topic's id in `c`. Returns 1 if the command would change its settings, and 0 if not.
static int prepare_configuration(struct broker *b, struct bytes name, struct metadata_command *c,
                                 struct err *e)
{
    const struct topic *t = metadata_topic(&b->metadata, name);

    if (t == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no such topic: %.*s", BYTES_FMT(name));
    if (t->internal && !c->internal)
        return err_set(e, LEAT_EINVAL, "the topic %s is internal", t->name);
    if (topic_owner_check_change(t, c, e) != 0)
        return LEAT_EINVAL;
    c->id = t->id;
    return !config_list_has_all(t->settings, t->n_settings, c->settings, c->n_settings);
}

static int configure_with(struct broker *b, struct bytes name, struct metadata_command c,
                          const struct broker_setting *settings, struct err *e)
{
    struct topic_setting *list = heap_alloc((size_t)c.n_settings * sizeof *list);

    ASSERT(!b->started || b->changes.applier != NULL);
    c.kind = METADATA_TOPIC_CONFIG;
    c.keep = true;
    c.settings = list;
    for (int i = 0; i < c.n_settings; i++)
        list[i] = (struct topic_setting){bytes_str(settings[i].name), bytes_str(settings[i].value)};
    pthread_mutex_lock(&b->slots.lock); // keeps the topic from being changed
    int rc = prepare_configuration(b, name, &c, e);
    pthread_mutex_unlock(&b->slots.lock);
    // Skips the write if nothing changes, so that the server can start on a full disk.
    if (rc == 1)
        rc = broker_configure(b, &c, e);
    heap_free(list);
    return rc;
}

int broker_topic_configure(struct broker *b, struct bytes name,
                           const struct broker_setting *settings, int n_settings, struct err *e)
{
    return configure_with(b, name, (struct metadata_command){.n_settings = n_settings}, settings,
                          e);
}

int broker_configure_reserved(struct broker *b, const char *topic,
                              const struct broker_setting *settings, int n_settings, struct err *e)
{
    struct metadata_command c = {.internal = true, .n_settings = n_settings};

    return configure_with(b, bytes_str(topic), c, settings, e);
}
