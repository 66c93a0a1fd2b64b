// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/topics/proto_options.h"

#include "scripts/proto_files.h"

static const char *const files[] = {"--proto", "--key-proto"};
static const char *const messages[] = {"--message", "--key-message"};

struct message_choice proto_options_message(const struct args *a, bool is_key)
{
    return (struct message_choice){args_get(a, messages[is_key], NULL), messages[is_key],
                                   args_has(a, files[is_key])};
}

int proto_options_load(const struct args *a, bool is_key, struct arena *arena,
                       const struct schema **out, struct err *e)
{
    const char *path = args_get(a, files[is_key], NULL);
    struct schema_text text;
    struct err why = {0};

    *out = NULL;
    if (path == NULL)
        return 0;
    if (proto_files_read(path, 0, NULL, arena, &text, &why) != 0)
        return err_set(e, LEAT_EUSAGE, "%s: %s", files[is_key], why.text);
    if (schema_parse(&text, SCHEMA_AS_NEW, arena, out, &why) != 0 ||
        message_choose(out, proto_options_message(a, is_key), arena, &why) != 0)
        return err_set(e, LEAT_EUSAGE, "%s: %s", path, why.text);
    return 0;
}
