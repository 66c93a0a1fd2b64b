// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/message_choice.h"

#include "runtime/schema/protobuf/protobuf.h"

int message_choose(const struct schema **s, struct message_choice choice, struct arena *a,
                   struct err *e)
{
    struct err why = {0};

    if ((*s)->source.kind != SCHEMA_PROTOBUF)
        return choice.name == NULL
                   ? 0
                   : err_set(e, LEAT_EINVAL, "its type is %s, and %s is only for Protobuf",
                             schema_kind_names[(*s)->source.kind], choice.option);

    const struct pb_file *file = pb_schema_of(*s)->file;
    if (choice.name == NULL && file->n_messages == 0)
        return err_set(e, LEAT_EINVAL, "it declares no message");
    if (choice.name == NULL && choice.unframed && file->n_messages > 1)
        return err_set(e, LEAT_EINVAL, "it declares %zu messages (%s, %s%s): choose one with %s",
                       file->n_messages, file->messages[0].name, file->messages[1].name,
                       file->n_messages > 2 ? ", ..." : "", choice.option);
    if (choice.name != NULL && pb_select(*s, choice.name, a, s, &why) != 0)
        return err_set(e, LEAT_EINVAL, "%s", why.text);
    if (!choice.unframed && pb_schema_of(*s)->message->file != pb_schema_of(*s)->file)
        return err_set(e, LEAT_EINVAL,
                       "%s is imported from %s, and a schema id can only stand for the messages of "
                       "its own file: use the subject of that file",
                       (*s)->name, pb_schema_of(*s)->message->file->name);
    return 0;
}
