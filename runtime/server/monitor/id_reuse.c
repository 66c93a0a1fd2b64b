// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/id_reuse.h"

#include "runtime/datadir/copied_directory.h"
#include "runtime/plan/sinks/sink_settings.h"
#include "runtime/server/server_internal.h"

static bool has_sinks(const struct server *s)
{
    return s->config.script.sinks != NULL && s->config.script.sinks->n > 0;
}

void id_reuse_warn_at_start(const struct server *s)
{
    if (has_sinks(s) && s->backend->broker != NULL)
        copied_directory_check(s->config.data_dir);
}

void id_reuse_note_stop(const struct server *s)
{
    if (s->has_started && s->backend->broker != NULL && has_sinks(s))
        copied_directory_mark(s->config.data_dir);
}
