// SPDX-License-Identifier: Apache-2.0
//
// The first start of a release on a data directory.
#include "runtime/server/first_start.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/marker_file.h"
#include "runtime/jobs/upgrade_report.h"
#include "runtime/record/json_get.h"
#include "runtime/registry/schema_registry.h"

bool first_start_begin(const char *data_dir)
{
    struct upgrade_report report = {0};
    struct arena a = {0};

    upgrade_report_directory(&report, data_dir, &a);
    for (int i = 0; i < report.n; i++)
        trace(TRACE_INFO, "server", "upgrade: %s", report.notes[i].text);

    bool is_unnamed = datadir_check(fs_posix(), data_dir, NULL) > 0 &&
                      marker_read(arena_printf(&a, PATH_RELEASE, data_dir), &a)[0] == 0;
    arena_deinit(&a);
    return is_unnamed;
}

// Tests whether an element of the registry's list of schemas is Avro's primitive type "bytes".
static bool is_avro_bytes(const struct value *entry, struct arena *a)
{
    struct value schema;

    if (strcmp(json_get_text(entry, "schemaType", "AVRO", a), "AVRO") != 0 ||
        value_decode(FORMAT_JSON, json_get_bytes(entry, "schema", a), a, &schema, NULL) != 0)
        return false;
    if (value_is_object(&schema))
        schema = json_get(&schema, "type", a);
    return value_force(&schema, a, NULL) == 0 && schema.type == VALUE_TEXT &&
           bytes_eq_str(schema.s, "bytes");
}

// The two encodings cannot be told apart, since any first byte may also be data.
static void warn_of_avro_bytes(struct registry *registry, struct arena *a)
{
    struct registry_reply reply;
    struct value all, entry;
    struct value_iter each;
    struct bytes name;

    registry_call(registry, &(struct registry_request){.method = "GET", .path = "/schemas"}, a,
                  &reply);
    if (reply.status != 200 || value_decode(FORMAT_JSON, reply.body, a, &all, NULL) != 0)
        return;
    value_iter_init(&each, &all, a);
    while (value_iter_next(&each, &name, &entry, NULL) == 1)
        if (is_avro_bytes(&entry, a))
            warn_server(
                CODE("older-release-data"), "server",
                "subject %s has the Avro schema \"bytes\": records that an early leat 0.2.0 wrote "
                "with it now begin with their length; see `leat docs upgrading`",
                json_get_text(&entry, "subject", "", a));
}

void first_start_finish(struct server *s, bool is_from_unnamed_release)
{
    const char *data_dir = server_settings(s)->data_dir;
    struct arena a = {0};

    if (is_from_unnamed_release)
        warn_of_avro_bytes(server_registry(s), &a);
    // After a failure, the next start only repeats the warnings.
    (void)!marker_write(arena_printf(&a, PATH_RELEASE, data_dir), LEAT_VERSION, NULL);
    arena_deinit(&a);
}
