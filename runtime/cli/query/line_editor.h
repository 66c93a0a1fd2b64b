// SPDX-License-Identifier: Apache-2.0
//
// Line input for the query shell. On a terminal, libedit provides editing, persistent history and
// completion. The library is loaded with dlopen, so that a server does not depend on it. Without
// it, lines are read unedited.
//
// LEAT_LIBEDIT names another file for the library, which reads ~/.editrc. The history has the last
// 1,000 statements, and only its owner can read it.
#ifndef LEAT_CLI_QUERY_LINE_EDITOR_H
#define LEAT_CLI_QUERY_LINE_EDITOR_H

#include "runtime/cli/completion_candidates.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

enum prompt_result { PROMPT_LINE, PROMPT_CANCELED, PROMPT_END };

struct prompt;

// Adds completion candidates for the cursor position. `before` is the line up to the current word.
typedef void (*prompt_complete_cb)(void *arg, struct bytes before, struct candidates *o);

struct prompt *line_editor_new(void);
void line_editor_free(struct prompt *p);
// Enables line editing. Returns LEAT_EUNSUPPORTED if libedit is not installed.
int line_editor_edit(struct prompt *p, prompt_complete_cb complete, void *arg,
                     struct err *e) LEAT_CHECKED;
// Shows the prompt `text`, and appends the next line, with its newline, to `out`.
enum prompt_result line_editor_read(struct prompt *p, const char *text, struct buf *out);
void line_editor_add_history(struct prompt *p, const char *entry);

#endif
