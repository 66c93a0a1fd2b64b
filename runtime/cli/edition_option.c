// SPDX-License-Identifier: Apache-2.0
//
// Chooses the default edition from the command line and leat.lua.
#include "runtime/cli/edition_option.h"

#include <unistd.h>

#include "runtime/base/number.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/plan/editions/edition_notes.h"
#include "scripts/settings.h"

int edition_option_apply(const struct args *a, int configured, struct script_options *o,
                         struct err *e)
{
    const char *text = args_get(a, "--edition", NULL);
    int64_t edition = configured;

    if (text != NULL && (number_parse_int(bytes_str(text), &edition) != 0 ||
                         edition < EDITION_OLDEST || edition > EDITION_NEWEST))
        return err_set(e, LEAT_EUSAGE, "--edition expects a number from %d to %d, not \"%s\"",
                       EDITION_OLDEST, EDITION_NEWEST, text);
    o->editions.fallback = (int)edition;
    return 0;
}

int edition_of_project(void)
{
    struct settings s;

    if (access("leat.lua", F_OK) != 0)
        return 0;
    settings_init(&s);
    int edition = settings_load(&s, "leat.lua", &(struct err){0}) == 0 ? s.edition : 0;
    settings_deinit(&s);
    return edition;
}

void edition_notes_print(const struct plan *p)
{
    SCOPED(arena_deinit) struct arena a = {0};

    for (const struct edition_note *n = edition_notes(p, &a); n != NULL; n = n->next)
        if (n->is_warning)
            terminal_warning(CODE("edition-harmful"), "%s", n->text);
}
