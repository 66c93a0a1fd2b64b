// SPDX-License-Identifier: Apache-2.0
//
// Handlers for soft and hard deletes. A soft delete hides a version, but its id is still served,
// because records carry it. A hard delete (permanent=true) then removes it. References block
// deletion: a live referrer blocks the soft delete, and even a soft-deleted referrer blocks the
// hard delete.
#include "runtime/record/json_put.h"
#include "runtime/registry/handler_context.h"

// Checks that no schema references `version`. With IMAGE_LATEST, checks that no other subject
// references any version of this subject.
static bool is_unreferenced(struct registry_call *c, int32_t version, bool permanent)
{
    for (const struct image_version **v = call_referrers(c, version, permanent); *v != NULL; v++) {
        if (version == IMAGE_LATEST && (*v)->subject == c->known)
            continue;
        if (!call_sees(c, (*v)->subject->name))
            return call_refuse(c, REGISTRY_REFERRED_TO,
                               "a subject that you may not read refers to it");
        return call_refuse(c, REGISTRY_REFERRED_TO,
                           "version %d of subject %s refers to it; delete that one first%s",
                           (*v)->number, (*v)->subject->name, permanent ? ", permanently" : "");
    }
    return true;
}

// Ends a hard delete. Logs the highest schema id, so that it is not reused after compaction.
static void finish_removal(struct registry_call *c, bool was_last)
{
    if (was_last)
        records_put_rules(&c->decision->records, c->subject, (struct registry_rules){0}, 0);
    records_put_highest_id(&c->decision->records);
}

static bool may_delete_subject(struct registry_call *c, bool permanent)
{
    if (!call_has_versions(c, true) || !call_may_change(c))
        return false;

    bool live = image_version(c->known, IMAGE_LATEST, false) != NULL;
    if (permanent && live)
        return call_refuse(c, REGISTRY_SUBJECT_NOT_DELETED,
                           "subject %s must be deleted before it can be deleted permanently",
                           c->subject.p);
    if (!permanent && !live)
        return call_refuse(c, REGISTRY_SUBJECT_DELETED,
                           "subject %s is already deleted; permanent=true removes it",
                           c->subject.p);
    return is_unreferenced(c, IMAGE_LATEST, permanent);
}

void delete_api_subject(struct registry_call *c)
{
    bool permanent = call_flag(c, "permanent");

    if (!may_delete_subject(c, permanent))
        return;
    json_put_open(&c->out, NULL, '[');
    for (size_t i = 0; i < c->known->versions.n; i++) {
        const struct image_version *v = c->known->versions.items[i];

        if (v->deleted == permanent)
            json_put_int(&c->out, NULL, v->number);
        if (permanent)
            records_remove_version(&c->decision->records, v);
    }
    json_put_close(&c->out, ']');
    if (permanent)
        finish_removal(c, true);
    else
        records_delete_subject(&c->decision->records, image_version(c->known, IMAGE_LATEST, true));
}

// Finds the version to delete. For a hard delete, "latest" may be a soft-deleted version.
static const struct image_version *version_to_delete(struct registry_call *c, bool permanent)
{
    int32_t number = 0;

    if (!call_version_number(c, &number))
        return NULL;

    const struct image_version *v = call_version(c, permanent || number != IMAGE_LATEST);
    if (v == NULL || !call_may_change(c))
        return NULL;
    if (permanent && !v->deleted)
        call_refuse(c, REGISTRY_VERSION_NOT_DELETED,
                    "version %d of subject %s must be deleted before it can be deleted permanently",
                    v->number, c->subject.p);
    else if (!permanent && v->deleted)
        call_refuse(c, REGISTRY_VERSION_DELETED,
                    "version %d of subject %s is already deleted; permanent=true removes it",
                    v->number, c->subject.p);
    else if (is_unreferenced(c, v->number, permanent))
        return v;
    return NULL;
}

void delete_api_version(struct registry_call *c)
{
    bool permanent = call_flag(c, "permanent");
    const struct image_version *v = version_to_delete(c, permanent);

    if (v == NULL)
        return;
    json_put_int(&c->out, NULL, v->number);
    if (permanent) {
        records_remove_version(&c->decision->records, v);
        finish_removal(c, c->known->versions.n == 1);
        return;
    }
    records_put_version(&c->decision->records,
                        &(struct image_entry){c->subject, v->number, v->schema->id, v->schema->guid,
                                              v->schema->contents, .deleted = true});
}
