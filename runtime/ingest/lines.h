// SPDX-License-Identifier: Apache-2.0
//
// Records from text: lines, JSON, CSV. Pure: text in, one record at a time out, errors with the
// line. Each format is a file of its own: json_lines.c, csv_to_records.c.
//
// CSV is read twice where it can be: the first time (`looking`) only the columns are learnt.
#ifndef LEAT_INGEST_LINES_H
#define LEAT_INGEST_LINES_H

#include "runtime/ingest/csv_columns.h"
#include "runtime/record/json_text.h"

enum lines_format { LINES_PLAIN, LINES_JSON, LINES_CSV };

// A field added to every object: --set name=value.
struct lines_set {
    struct bytes name, json; // json: the value as JSON text
};

struct lines_options {
    const struct lines_set *sets;
    size_t n_sets;
    const char *key; // the field whose value is the record key; may be NULL
    // CSV
    uint8_t separator; // the byte between cells; 0: find it from the rows
    const char *names; // column names, "a,b,c", or NULL; an empty name omits its column
    int64_t header;    // line of the names; 0: the first one that is not empty
    int64_t last;      // the last line to read; 0: read all
};

struct lines {
    const struct lines_options *options;
    struct csv_columns *columns; // column types and notes, shared by the files of a command
    enum lines_format format;
    const char *file;    // the file's name, for messages
    bool looking;        // this is the first reading, in which CSV rows only get a size
    int64_t line;        // line of the last record, from 1
    int64_t unseen_from; // the first line that the first reading did not reach
    // internal
    int64_t at; // line of the next byte
    struct arena arena;
    struct {
        bool in_array, behind_element, any;
        bool in_line; // something follows the last value on its line
        struct json_extent extent;
        struct bytes wrapped; // the member of the only value so far that seems to hold the records
        size_t n_wrapped;     // elements of that member; 0 if there is no such member
    } json;
    struct {
        struct csv_row row;
        struct column **of; // the column of each cell; NULL if it is left out
        bool *unnamed;      // per cell: its column has no name, so it must be empty
        size_t n;           // number of columns; 0 until the names are read
        size_t key;         // the cell that gives the key; n: none
        size_t name_bytes;
        int64_t sum_line; // line of the latest row if its label is "Total", else 0
        char sum[COLUMN_SAMPLE_SIZE];
        int64_t n_sums, n_rules, n_repeats; // rows of each kind that were met, for the notes
        int64_t empty_string_line; // line of the first "", or 0
        bool has_bare_cell; // a word or an empty cell has no quotes
        struct buf out;
    } csv;
};

struct lines_record {
    struct bytes key;   // BYTES_NULL when none
    struct bytes value; // valid until the next call; none while looking at CSV
    size_t size;        // bytes of the value; a close estimate while looking at CSV
};

void lines_init(struct lines *l, enum lines_format format, const struct lines_options *o,
                struct csv_columns *columns);
void lines_deinit(struct lines *l);

// Takes one record from the front of `in` (the rest of the text so far). 1: a record; *used bytes
// are done with. 0: needs more text (or, at `end`, there is no more). LEAT_EDECODE:
// "readings.csv:12: ...".
int lines_next(struct lines *l, struct bytes in, bool end, size_t *used, struct arena *a,
               struct lines_record *out, struct err *e) LEAT_CHECKED;

// Whether --set gives a field of this name.
bool lines_is_set(const struct lines_options *o, struct bytes name);
// The JSON text of what --set gives: a number in JSON syntax stays one, else a string.
void lines_set_json(struct bytes value, struct buf *out);

// --- between the files of the formats ---

// The input of one call: what is left of it, and where records go.
struct lines_call {
    struct bytes in;
    bool end;
    struct arena *arena;
    struct lines_record *out;
    struct err *e;
};

void lines_skip(struct lines *l, struct lines_call *c, size_t n); // uses up n bytes, counts lines
// Whether the current line is read for the first time. Notes about it are made only then.
bool lines_first_sight(const struct lines *l);
void lines_append_sets(const struct lines *l, struct buf *out, bool first);
// The set field of the key's name, or NULL.
const struct lines_set *lines_set_of_key(const struct lines *l);
int lines_key_of_json(struct bytes json, struct arena *a, struct bytes *key,
                      struct err *e) LEAT_CHECKED;
int lines_not_utf8(struct bytes text, struct err *e);
int json_lines_next(struct lines *l, struct lines_call *c) LEAT_CHECKED;
int csv_lines_next(struct lines *l, struct lines_call *c) LEAT_CHECKED;

#endif
