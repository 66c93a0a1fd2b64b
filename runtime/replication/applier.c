// SPDX-License-Identifier: Apache-2.0
//
// Idempotent physical redo. After a crash a file may hold pages of any state between `base` and
// the end of the log, even torn ones. Every byte that differs between those states is in a later
// shipment, so applying them all repairs the file. Until then its checksum means nothing, and so
// checks begin at the end that the log had when the applier was opened.
#include "runtime/replication/applier.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/replication/checksums_file.h"
#include "runtime/replication/directory_copy.h"
#include "runtime/replication/erasure/purge_mark.h"
#include "runtime/replication/shipment_stage.h"

// A takeover has to sync what is dirty, so a busy standby syncs more often than once a minute.
enum { SYNC_EVERY_MS = 60 * 1000, BUSY_SYNC_EVERY_MS = 1000, BUSY_PAGES = 8192 };

struct applier {
    const struct replica_place *place;
    struct directory_copy *copy;
    struct shipment_decoder *decoder;
    struct shipment_stage stage;
    struct shipment_header expected; // the header that continues the staged shipment
    struct base_file base;           // the contents of the file
    struct uuid log_id;

    int64_t position;
    int64_t check_from;           // the log's end at the survey
    struct shipment_trailer last; // the last trailer that was read
    int64_t last_offset;          // its offset, or -1
    struct uuid last_owner;       // the id of the term that wrote it
    bool stamp_matches; // whether the files had the stamp of `base` and `checksums` at the start
    struct directory_checksums stored; // the contents of `checksums`, until the first trailer
    bool verified;
    bool only_from_log;   // whether the files were rebuilt, and have not been verified since
    bool keeps_discarded; // whether it has set a damaged copy aside
    bool repeats_rebuild; // whether the last rebuild has failed its checksums
    bool failed;
    struct err damage;
    struct scrub_schedule scrub;

    int64_t dirty_pages;   // the pages written since the last sync
    int64_t warned_offset; // the last shipment that had an image which contradicts the copy
    int64_t synced_ms;     // the time of the last sync, or -1
    int64_t purge_mark;    // as in struct applier_status
};

static int write_base(struct applier *a, const struct base_file *base, struct err *e)
{
    int rc = base_file_write(a->place->fs, a->place->directory, base, e);

    if (rc == 0)
        a->base = *base;
    return rc;
}

// Returns the `base` of a standby whose files hold the last trailer.
static struct base_file current_base(const struct applier *a)
{
    struct base_file base = a->base;

    base.state = BASE_STANDBY;
    base.log_id = a->log_id;
    base.stamp = 0;
    if (a->last_offset >= 0) {
        base.offset = a->last_offset;
        base.origin = a->last.origin;
        snprintf(base.peer, sizeof base.peer, "%s", a->last.peer);
    }
    return base;
}

// Makes sure that `base` exists and has no stamp. A power cut can keep a write and lose the
// modification time, so the stamp must be gone before the first write.
static int prepare_to_write(struct applier *a, struct err *e)
{
    struct base_file base = a->base;

    if (base.state == BASE_STANDBY && base.stamp == 0)
        return 0;
    base.state = BASE_STANDBY;
    base.log_id = a->log_id;
    base.stamp = 0;
    return write_base(a, &base, e);
}

static bool was_rebuilding(const struct survey *s)
{
    return s->base.state == BASE_STANDBY && s->base.offset < 0;
}

// Makes room for setting the files aside, unless they are left by a rebuild that has not verified:
// the discarded copy may then be the better one.
static int delete_older_discarded(const struct replica_place *place, const struct survey *s,
                                  struct err *e)
{
    if (was_rebuilding(s) && !fail_switch("discard_twice"))
        return 0;
    int rc = directory_copy_has_standby_files(place->fs, place->directory, e);

    if (rc == 0)
        rc = directory_copy_has_databases(place->fs, place->directory, e);
    return rc > 0 ? directory_copy_delete_discarded(place->fs, place->directory, e) : rc;
}

// Writes `base` before the first file is renamed or deleted.
static int become_standby(struct applier *a, const struct survey *s, struct err *e)
{
    const struct replica_place *place = a->place;
    struct base_file base = s->base;
    uint64_t stamp = 0;
    int rc = s->verdict == SURVEY_REBUILD ? delete_older_discarded(place, s, e) : 0;

    if (s->verdict == SURVEY_REBUILD)
        base = (struct base_file){.offset = -1};
    base.state = BASE_STANDBY;
    base.log_id = s->bounds.id;
    snprintf(base.peer, sizeof base.peer, "%s", s->tail.trailer.peer);
    if (rc == 0 && s->base.state != BASE_ABSENT &&
        (s->base.state != BASE_STANDBY || s->base.offset != base.offset ||
         strcmp(s->base.peer, base.peer) != 0))
        rc = write_base(a, &base, e);
    if (rc == 0 && s->verdict == SURVEY_REBUILD)
        rc = directory_copy_set_aside(place->fs, place->directory, e);
    if (rc == 0)
        rc = directory_copy_open(place->fs, place->directory, &a->copy, e);
    if (rc == 0 && s->verdict == SURVEY_REBUILD)
        rc = directory_copy_conform(a->copy, &(struct shipment_trailer){0}, e);
    if (rc == 0 && base.stamp != 0)
        rc = directory_copy_stamp(place->fs, place->directory, &stamp, e);
    a->stamp_matches = stamp != 0 && stamp == base.stamp &&
                       checksums_file_load(place->fs, place->directory, stamp, &a->stored);
    return rc;
}

enum replica_outcome applier_open(const struct replica_place *place, const struct survey *survey,
                                  size_t stage_bytes, struct applier **out,
                                  struct replica_problem *p)
{
    struct applier *a = heap_alloc(sizeof *a);
    bool rebuilds = survey->verdict == SURVEY_REBUILD;
    int64_t snapshot = survey->tail.offset >= 0 ? survey->tail.trailer.snapshot_offset : -1;

    ASSERT(rebuilds || survey->verdict == SURVEY_REDO);
    *a = (struct applier){
        .place = place,
        .decoder = shipment_decoder_new(),
        .base = survey->base,
        .log_id = survey->bounds.id,
        .position = rebuilds ? max_i64(snapshot, survey->bounds.start) : survey->base.offset,
        .check_from = survey->bounds.end,
        .last_offset = -1,
        .verified = survey->tail.offset < 0,
        .only_from_log = rebuilds,
        .keeps_discarded = survey->is_damaged,
        .repeats_rebuild = survey->is_damaged && was_rebuilding(survey),
        .synced_ms = -1,
        .scrub = scrub_schedule_new(place->scrubs),
    };
    shipment_stage_init(&a->stage, place->fs, place->directory, stage_bytes);
    if (become_standby(a, survey, &p->err) != 0) {
        applier_close(a, false);
        return replica_problem_of_disk(p);
    }
    *out = a;
    return REPLICA_OUTCOME_DONE;
}

// Syncs the files, and then moves `base` to the last trailer.
static int move_base(struct applier *a, bool stamped, struct err *e)
{
    struct base_file base = current_base(a);
    int rc = fail_switch("early_base") ? 0 : directory_copy_sync(a->copy, e);

    if (rc == 0 && stamped)
        rc = directory_copy_stamp(a->place->fs, a->place->directory, &base.stamp, e);
    if (rc == 0 && stamped) {
        struct directory_checksums checksums = {0};

        applier_checksums(a, &checksums);
        checksums_file_store(a->place->fs, a->place->directory, base.stamp, &checksums);
        directory_checksums_deinit(&checksums);
    }
    a->dirty_pages = 0;
    return rc != 0 ? rc : write_base(a, &base, e);
}

void applier_close(struct applier *a, bool keep_progress)
{
    if (a == NULL)
        return;
    if (keep_progress && !a->failed && a->last_offset >= 0 && !a->only_from_log &&
        (a->base.stamp == 0 || !a->stamp_matches)) // a failure costs only a redo and a scan
        (void)move_base(a, directory_copy_mismatch(a->copy, &a->last) == NULL, NULL);
    directory_copy_close(a->copy);
    directory_checksums_deinit(&a->stored);
    shipment_stage_deinit(&a->stage);
    shipment_decoder_free(a->decoder);
    shipment_trailer_deinit(&a->last);
    heap_free(a);
}

// --- shipments ---

static enum replica_outcome bad_record(struct applier *a, int64_t offset, struct replica_problem *p)
{
    err_wrap(&p->err, p->err.code, "offset %lld", (long long)offset);
    return replica_problem_of_log(p, a->place->log);
}

// Writes a change, except for a snapshot's image of a file that already matches the trailer. The
// owner notices damage on its disk only after it has shipped the images of the whole file.
static int apply_change(struct applier *a, const struct shipment_change *change,
                        const struct shipment_file *listed, struct err *e)
{
    bool differs = false;
    int rc = fail_switch("apply_damaged_image")
                 ? 0
                 : directory_copy_needs_no_image(a->copy, change, listed, &differs, e);

    if (differs && a->warned_offset != a->last_offset) {
        a->warned_offset = a->last_offset;
        warn_server(CODE("file-rebuilt"), a->place->directory,
                    "page %u of %s differs from the snapshot by %s, and is kept while the copy is "
                    "checked: look for disk errors on both machines",
                    change->page, change->file, a->last.peer);
    }
    if (rc != 0)
        return rc < 0 ? rc : 0;
    a->dirty_pages++;
    return directory_copy_change(a->copy, change, listed, e);
}

// Applies one record's changes. They may name only pages that the trailer lists.
static enum replica_outcome apply_record(struct applier *a, struct bytes record,
                                         struct replica_problem *p)
{
    struct shipment_change change;
    int rc = shipment_decoder_open(a->decoder, record, &p->err);

    while (rc == 0 && (rc = shipment_decoder_next(a->decoder, &change, &p->err)) == 1) {
        const struct shipment_file *listed = shipment_trailer_find(&a->last, change.file);

        if (listed == NULL || change.page == 0 || change.page > listed->pages) {
            err_set(&p->err, LEAT_ECORRUPT, "a change names page %u of %s, which its trailer lacks",
                    change.page, change.file);
            return bad_record(a, a->last_offset, p);
        }
        ASSERT(shipment_is_file_name(change.file));
        if ((rc = apply_change(a, &change, listed, &p->err)) != 0)
            return replica_problem_of_disk(p);
    }
    return rc < 0 ? bad_record(a, a->last_offset, p) : REPLICA_OUTCOME_MORE;
}

// Applies the staged records, and makes the files conform to the last trailer.
static enum replica_outcome apply_staged(struct applier *a, struct replica_problem *p)
{
    enum replica_outcome outcome = REPLICA_OUTCOME_MORE;
    struct bytes record;
    int rc = prepare_to_write(a, &p->err);

    while (rc == 0 && (rc = shipment_stage_take(&a->stage, &record, &p->err)) == 1) {
        outcome = apply_record(a, record, p);
        if (outcome != REPLICA_OUTCOME_MORE)
            return outcome;
        rc = 0;
    }
    shipment_stage_clear(&a->stage);
    a->expected = (struct shipment_header){0};
    a->verified = false;
    if (rc == 0)
        rc = directory_copy_conform(a->copy, &a->last, &p->err);
    return rc != 0 ? replica_problem_of_disk(p) : outcome;
}

static enum replica_outcome take_trailer(struct applier *a, const struct state_log_record *record,
                                         struct replica_problem *p)
{
    bool has_origin = a->last_offset >= 0 || a->base.offset >= 0;
    struct uuid origin = a->last_offset >= 0 ? a->last.origin : a->base.origin;

    if (shipment_decode_trailer(record->value, &a->last, &p->err) != 0)
        return bad_record(a, record->offset, p);
    if (has_origin && !uuid_eq(origin, a->last.origin))
        return replica_problem_lost(p, REPLICA_LOG_REPLACED, a->place->log,
                                    "holds the state of another directory");
    a->last_offset = record->offset;
    if (record->offset == a->base.offset && a->stamp_matches) {
        directory_copy_trust(a->copy, &a->last, &a->stored);
        directory_checksums_deinit(&a->stored);
        return REPLICA_OUTCOME_MORE;
    }
    return apply_staged(a, p);
}

static bool continues_shipment(const struct applier *a, const struct shipment_header *header)
{
    return header->index == a->expected.index && header->number == a->expected.number &&
           uuid_eq(header->owner, a->expected.owner);
}

static enum replica_outcome take_record(struct applier *a, const struct state_log_record *record,
                                        struct replica_problem *p)
{
    struct shipment_header header;

    if (shipment_decode_header(record->value, &header, &p->err) != 0)
        return bad_record(a, record->offset, p);
    if (header.is_trailer)
        a->last_owner = header.owner;
    if (a->last_offset < 0 && a->base.offset >= 0) { // the trailer that `base` names comes first
        if (header.is_trailer && record->offset == a->base.offset)
            return take_trailer(a, record, p);
        return replica_problem_lost(p, REPLICA_LOG_REPLACED, a->place->log,
                                    "no longer has the shipment that this copy applied last, or "
                                    "the copy's file `base` is damaged");
    }
    if (header.index == 0 && !fail_switch("apply_unfinished"))
        shipment_stage_clear(&a->stage);
    if (header.index != 0 && !continues_shipment(a, &header)) {
        err_set(&p->err, LEAT_ECORRUPT, "the records before record %u of shipment %lld are missing",
                header.index, (long long)header.number);
        return bad_record(a, record->offset, p);
    }
    if (header.is_trailer)
        return take_trailer(a, record, p);
    a->expected = header;
    a->expected.index++;
    if (prepare_to_write(a, &p->err) != 0 ||
        shipment_stage_add(&a->stage, record->value, &p->err) != 0)
        return replica_problem_of_disk(p);
    return REPLICA_OUTCOME_MORE;
}

// --- checks ---

// Syncs a verified copy that has a new purge mark, so that no power cut brings old pages back.
static enum replica_outcome sync_purge(struct applier *a, struct replica_problem *p)
{
    int64_t mark = purge_mark_of(buf_bytes(&a->last.versions));

    if (mark == a->purge_mark || a->last.snapshot_offset < 0)
        return REPLICA_OUTCOME_MORE;
    if (move_base(a, false, &p->err) != 0)
        return replica_problem_of_disk(p);
    a->purge_mark = mark;
    return REPLICA_OUTCOME_MORE;
}

static enum replica_outcome verify(struct applier *a, struct replica_problem *p)
{
    // Before the first snapshot is complete there is nothing that a copy could be used for.
    bool skip = a->last.snapshot_offset < 0 || fail_switch("no_checksum");
    int rc = skip ? 0 : directory_copy_scan(a->copy, &a->last, &p->err);

    if (rc != 0)
        return rc < 0 ? replica_problem_of_disk(p) : REPLICA_OUTCOME_MORE;
    const char *mismatch = skip ? NULL : directory_copy_mismatch(a->copy, &a->last);

    if (mismatch == NULL) {
        bool ends_rebuild = a->only_from_log && a->last.snapshot_offset >= 0;

        a->verified = true;
        a->only_from_log = a->only_from_log && !ends_rebuild;
        if (ends_rebuild && !a->keeps_discarded &&
            directory_copy_delete_discarded(a->place->fs, a->place->directory, &p->err) != 0)
            return replica_problem_of_disk(p);
        return sync_purge(a, p);
    }
    // The local disk may fail during a rebuild too, so only a second failure is blamed on the log.
    if (!a->only_from_log || !a->repeats_rebuild) {
        err_set(&a->damage, LEAT_ECORRUPT, "%s/%s did not match the checksum in the state log",
                a->place->directory, mismatch);
        p->reason = REPLICA_REASON_NONE;
        return REPLICA_OUTCOME_RESTART;
    }
    err_set(&p->err, LEAT_ECORRUPT, "%s, as read from the last snapshot, has the wrong checksum",
            mismatch);
    return bad_record(a, a->last_offset, p);
}

static enum replica_outcome read_record(struct applier *a, int64_t wait_ms,
                                        struct replica_problem *p)
{
    struct state_log *log = a->place->log;
    struct state_log_record record;
    int found = log->read(log, a->position, wait_ms, &record, &p->err);

    if (found < 0)
        return replica_problem_of_log(p, log);
    ASSERT(record.offset >= a->position);
    a->position = record.offset + found;
    return found ? take_record(a, &record, p) : REPLICA_OUTCOME_DONE;
}

static enum replica_outcome note_outcome(struct applier *a, enum replica_outcome outcome)
{
    a->failed = outcome == REPLICA_OUTCOME_RESTART || outcome == REPLICA_OUTCOME_STOP;
    return outcome;
}

enum replica_outcome applier_step(struct applier *a, int64_t wait_ms, struct replica_problem *p)
{
    ASSERT(!a->failed);
    if (a->verified || a->position < a->check_from)
        return note_outcome(a, read_record(a, wait_ms, p));
    if (a->last_offset >= 0)
        return note_outcome(a, verify(a, p));
    return note_outcome(a, replica_problem_lost(p, REPLICA_LOG_DAMAGED, a->place->log,
                                                "has lost records while they were read"));
}

void applier_status(const struct applier *a, struct applier_status *out)
{
    *out = (struct applier_status){
        .position = a->position,
        .verified = a->verified,
        .last = a->last_offset >= 0 ? &a->last : NULL,
        .last_offset = a->last_offset,
        .last_owner = a->last_owner,
        .purge_mark = a->purge_mark,
        .damage = a->damage.code != 0 ? a->damage.text : NULL,
    };
}

// Another error, such as a lack of descriptors, says nothing about the copy.
enum replica_outcome applier_scrub(struct applier *a, int64_t now_ms, struct replica_problem *p)
{
    struct err e;

    ASSERT(!a->failed);
    if (!a->verified || now_ms < scrub_schedule_due(&a->scrub, now_ms) ||
        fail_switch("no_standby_scrub"))
        return REPLICA_OUTCOME_DONE;
    int rc = directory_copy_scrub(a->copy, scrub_schedule_begin(&a->scrub), &e);

    if (rc == LEAT_ECORRUPT) {
        a->damage = e;
        p->reason = REPLICA_REASON_NONE;
        return note_outcome(a, REPLICA_OUTCOME_RESTART);
    }
    if (rc < 0)
        scrub_requests_fail(a->place->scrubs, rc, e.text);
    scrub_schedule_end(&a->scrub, rc != 0, now_ms);
    return now_ms < scrub_schedule_due(&a->scrub, now_ms) ? REPLICA_OUTCOME_DONE
                                                          : REPLICA_OUTCOME_MORE;
}

void applier_checksums(const struct applier *a, struct directory_checksums *out)
{
    directory_copy_checksums(a->copy, out);
}

enum replica_outcome applier_checkpoint(struct applier *a, int64_t now_ms,
                                        struct replica_problem *p)
{
    // Until a rebuild has verified, `base` says that the files are worth nothing.
    if (a->synced_ms < 0 || a->last_offset <= a->base.offset || a->only_from_log) {
        a->synced_ms = now_ms;
        return REPLICA_OUTCOME_DONE;
    }
    // Commands on a standby read the owner's address from `base`.
    bool urgent = a->dirty_pages >= BUSY_PAGES || a->base.offset < 0 ||
                  strcmp(a->base.peer, a->last.peer) != 0;
    if (now_ms - a->synced_ms < (urgent ? BUSY_SYNC_EVERY_MS : SYNC_EVERY_MS))
        return REPLICA_OUTCOME_DONE;
    a->synced_ms = now_ms;
    return note_outcome(a, move_base(a, false, &p->err) != 0 ? replica_problem_of_disk(p)
                                                             : REPLICA_OUTCOME_DONE);
}

enum replica_outcome applier_promote(struct applier *a, const char *peer, struct base_file *base,
                                     struct replica_problem *p)
{
    ASSERT(!a->failed && a->verified);
    *base = current_base(a);
    base->state = BASE_OWNER;
    if (a->last_offset < 0)
        base->origin = uuid_random();
    snprintf(base->peer, sizeof base->peer, "%s", peer);
    shipment_stage_clear(&a->stage);
    a->failed = true;
    if (directory_copy_publish(a->copy, &a->last, &p->err) != 0 ||
        write_base(a, base, &p->err) != 0)
        return replica_problem_of_disk(p);
    if (a->last_offset < 0 && !a->place->starts_empty)
        trace(TRACE_INFO, "replica", "%s: the job begins with empty state", a->place->log->name);
    return REPLICA_OUTCOME_DONE;
}
