// SPDX-License-Identifier: Apache-2.0
//
// The options of commands that read records from files or standard input.
#ifndef LEAT_CLI_RECORD_INPUT_OPTIONS_H
#define LEAT_CLI_RECORD_INPUT_OPTIONS_H

#include "runtime/cli/command.h"
#include "runtime/ingest/record_reader.h"

// clang-format off
#define INPUT_FIELD_OPTIONS \
    {"--key", 'k', "FIELD", "take the record's key from this field"}, \
    {"--header-field", 0, "[NAME=]FIELD", \
     "add a header from this field, where a record has it; repeatable"}
#define INPUT_OPTIONS \
    {"--set", 's', "NAME=VALUE", "add a field to every record; repeatable"}, \
    {"--csv", 0, NULL, "the input is CSV"}, \
    {"--lines", 0, NULL, "send each line as it is"}, \
    {"--encoding", 0, "NAME", "the input's encoding, if not UTF-8: windows-1252"}, \
    {"--separator", 0, "SIGN", "CSV: the character between cells, or tab"}, \
    {"--decimal", 0, "SIGN", "CSV: the decimal separator, a comma or a point"}, \
    {"--text", 0, "COLUMN", "send this CSV column or --set field as text; repeatable"}, \
    {"--type", 0, "COLUMN=TYPE", \
     "CSV: a column's type: text, number or bool; repeatable"}, \
    {"--null", 0, "TEXT", "CSV: treat cells with this text as empty; repeatable"}, \
    {"--header", 0, "LINE", "CSV: the line number of the header"}, \
    {"--columns", 0, "NAMES", "CSV: use these names for the columns: a,b,c"}, \
    {"--last", 0, "LINE", "stop reading after this line"}
// clang-format on

// Reads the options and opens the files. Returns EXIT_OK, or prints the error and returns the exit
// code.
int input_open(struct input *in, const struct args *a);
// Opens one input file (NULL: standard input), with record keys taken from the field `key`.
int input_open_file(struct input *in, const char *path, const char *key,
                    struct err *e) LEAT_CHECKED;
// Prints each line of an input's notes as a warning.
void input_notes_print(struct bytes notes);

#endif
