// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/retained_input_ranges.h"

#include "projections/jobfile.h"
#include "runtime/datadir/job_path.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/datadir/datadir.h"
#include "runtime/broker/metadata/metadata_peek.h"
#include "runtime/datadir/layout.h"
#include "runtime/engine/class.h"
#include "runtime/io/file.h"
#include "runtime/io/fs.h"
#include "runtime/connect/kafka/cluster_check.h"
#include "runtime/log/checkpoint.h"
#include "runtime/log/cleaner.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_query_routing.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/outbox_settings.h"

// One input topic of a job: how much the previous version has read, and how much is retained.
struct input {
    const char *name;
    bool external; // the topic is on an external cluster, so its files cannot be inspected
    bool compacted;
    struct uuid id;         // the topic's current id, which changes if it is recreated
    int64_t read;           // records of this topic that the previous version read
    int64_t read_elsewhere; // records read from an earlier topic with the same name
    int64_t first, end;     // log start and end offsets, summed over the shard's partitions
};

static int add_read(void *arg, const struct jobfile_input *in)
{
    struct input *i = arg;

    if (strcmp(in->topic, i->name) != 0)
        return 0;
    if (i->external || uuid_eq(in->topic_id, i->id))
        i->read += in->next;
    else
        i->read_elsewhere += in->next;
    return 0;
}

// Adds a partition's start and end offsets to `i`, from its recovery-point file. The broker
// rewrites that file whenever the start offset moves, so a running server is no problem.
static void inspect_partition(struct input *i, const char *partition)
{
    struct fs *fs = fs_posix();
    char *path = heap_printf("%s/recovery-point", partition);
    struct checkpoint c = {0};
    struct fs_file *f;

    i->compacted = i->compacted || partition_dir_cleaned(fs, partition) > 0;
    if (fs->open(fs, path, FS_READ, &f, NULL) == 0) {
        if (checkpoint_load(fs, f, &c, NULL) == 1) {
            i->first += c.start_offset;
            i->end += c.offset;
        }
        fs->close(fs, f);
    }
    heap_free(path);
}

static void inspect_topic(struct input *i, const char *data_dir, const struct plan *p)
{
    char text[UUID_TEXT_SIZE];
    struct arena a = {0};

    if (metadata_peek_topic(arena_printf(&a, PATH_META, data_dir), i->name, &i->id, NULL) == 1) {
        uuid_text(i->id, text);
        const char *dir = arena_printf(&a, PATH_TOPIC, data_dir, text);
        for (const char **name = io_file_names(dir, &a); *name != NULL; name++) {
            int64_t partition;

            if (number_parse_int(bytes_str(*name), &partition) >= 0 &&
                !plan_partition_is_foreign(p, bytes_str(i->name), partition))
                inspect_partition(i, arena_printf(&a, "%s/%s", dir, *name));
        }
    }
    arena_deinit(&a);
}

static void inspect_external(struct input *i, const struct checked_topic *t, const struct plan *p)
{
    i->compacted = t->compacted;
    for (int32_t k = 0; k < t->n_partitions; k++) {
        if (plan_partition_is_foreign(p, bytes_str(i->name), k))
            continue;
        i->first += t->start[k];
        i->end += t->end[k];
    }
}

static enum input_loss inspect_input(struct retained_input *l, const char *data_dir,
                                     const char *before, const struct plan *p,
                                     const struct plan_source *s,
                                     const struct cluster_check *external)
{
    struct input i = {.name = s->topic,
                      .external = external != NULL ||
                                  datadir_check(fs_posix(), data_dir, NULL) == DATADIR_EXTERNAL};
    const struct checked_topic *t =
        external != NULL ? cluster_check_find(external, s->topic, USE_INPUT) : NULL;
    bool may_be_kept = s->outbox.path != NULL && s->outbox.after == OUTBOX_BACKUP;
    int64_t gone, rows;

    if (t != NULL && t->records >= 0) {
        inspect_external(&i, t, p);
    } else if (s->postgres.address != NULL) {
        i.compacted = i.external = s->changelog;
    } else if (s->outbox.table == NULL) {
        inspect_topic(&i, data_dir, p);
    }
    int rc = jobfile_inputs(before, add_read, &i, NULL);
    if (class_is_passing(rc)) {
        buf_printf(&l->notes, " What the job has read of %s cannot be found out now.\n", i.name);
        return LOSS_RECORDS;
    }
    if (rc != 0)
        i.read = i.read_elsewhere = 0;
    if (s->from_latest) { // a rebuild reads none of the records, whether they are kept or not
        buf_printf(&l->notes, " A rebuild begins at the end of %s (from = \"latest\").\n", i.name);
        return i.read + i.read_elsewhere == 0 ? LOSS_NONE : LOSS_RECORDS;
    }
    if (s->outbox.table == NULL) {
        gone = i.first + i.read_elsewhere;
        l->there += (i.read > i.end ? i.read : i.end) - i.first;
    } else { // an outbox table: its offsets are row numbers, which begin at 1
        rows = i.read + i.read_elsewhere > 0 ? i.read + i.read_elsewhere - 1 : 0;
        bool unreadable = outbox_deletes(&s->outbox) || outbox_names_mark(s);
        gone = unreadable || s->outbox.path == NULL ? rows : 0;
        l->there += rows - gone;
    }
    if (gone > 0)
        buf_printf(&l->where, "%s%s%lld of %s", l->gone > 0 ? ", " : "",
                   may_be_kept ? "up to " : "", (long long)gone, i.name);
    l->gone += gone;
    if (i.read + i.read_elsewhere == 0 || (gone == 0 && !i.compacted))
        return LOSS_NONE;
    // A captured table has all its rows, which is what its reader expects.
    if (gone == 0 && s->postgres.address == NULL)
        buf_printf(&l->notes, " Compaction may have removed records of %s.\n", i.name);
    return gone == 0 && s->changelog ? LOSS_VERSIONS : LOSS_RECORDS;
}

void retained_input_inspect(struct retained_input *l, const char *data_dir, const struct plan *p,
                            int before, const struct cluster_check *external)
{
    char *path = job_version_path(data_dir, plan_instance(p), before);

    *l = (struct retained_input){.losses = heap_zalloc((size_t)p->n_nodes * sizeof *l->losses)};
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && !plan_is_command_source(&p->nodes[i]))
            l->losses[i] = inspect_input(l, data_dir, path, p, &p->nodes[i].source, external);
    heap_free(path);
}

void retained_input_of_new_sources(const char *data_dir, const struct plan *p, int before,
                                   const struct cluster_check *external, struct missing_input *out)
{
    char *path = job_version_path(data_dir, plan_instance(p), before);

    for (int n = 0; n < p->n_nodes; n++) {
        if (!missing_state_needs_start(&p->nodes[n]))
            continue;
        struct input i = {.name = p->nodes[n].source.topic};
        const struct checked_topic *t =
            external != NULL ? cluster_check_find(external, i.name, USE_INPUT) : NULL;

        if (before != 0 && jobfile_inputs(path, add_read, &i, NULL) == 0 &&
            i.read + i.read_elsewhere > 0)
            continue;
        if (external == NULL)
            inspect_topic(&i, data_dir, p);
        else if (t != NULL && t->records >= 0)
            inspect_external(&i, t, p);
        out[n].deleted = i.first;
    }
    heap_free(path);
}

void retained_input_deinit(struct retained_input *l)
{
    buf_deinit(&l->where);
    buf_deinit(&l->notes);
    heap_free(l->losses);
}

bool retained_input_has_loss(const char *data_dir, const struct plan *p, int before)
{
    struct retained_input l;
    bool lacks = false;

    retained_input_inspect(&l, data_dir, p, before, NULL);
    for (int i = 0; i < p->n_nodes; i++)
        lacks = lacks || l.losses[i] == LOSS_RECORDS;
    retained_input_deinit(&l);
    return lacks;
}

struct resumption {
    const char *data_dir;
    const struct cluster_check *external;
    bool has_gap;
};

static int64_t start_of_partition(const struct resumption *r, const struct jobfile_input *in)
{
    const struct checked_topic *t =
        r->external != NULL ? cluster_check_find(r->external, in->topic, USE_INPUT) : NULL;
    char text[UUID_TEXT_SIZE];
    struct input i = {0};
    struct arena a = {0};

    if (r->external != NULL)
        return t != NULL && t->records >= 0 && in->partition < t->n_partitions
                   ? t->start[in->partition]
                   : 0;
    uuid_text(in->topic_id, text);
    inspect_partition(&i, arena_printf(&a, PATH_TOPIC "/%d", r->data_dir, text, in->partition));
    arena_deinit(&a);
    return i.first;
}

static int find_gap(void *arg, const struct jobfile_input *in)
{
    struct resumption *r = arg;

    r->has_gap = r->has_gap || start_of_partition(r, in) > in->next;
    return 0;
}

bool retained_input_can_resume(const char *data_dir, const char *path,
                               const struct cluster_check *external)
{
    struct resumption r = {data_dir, external, false};

    return jobfile_inputs(path, find_gap, &r, NULL) == 0 && !r.has_gap;
}

bool retained_input_is_missing(const char *data_dir, const char *topic,
                               const struct cluster_check *external)
{
    const struct checked_topic *t =
        external != NULL ? cluster_check_find(external, topic, USE_INPUT) : NULL;
    struct arena a = {0};
    struct uuid id;

    if (external != NULL)
        return t != NULL && t->presence == TOPIC_ABSENT;
    bool is_missing =
        datadir_check(fs_posix(), data_dir, NULL) != DATADIR_EXTERNAL &&
        metadata_peek_topic(arena_printf(&a, PATH_META, data_dir), topic, &id, NULL) == 0;
    arena_deinit(&a);
    return is_missing;
}
