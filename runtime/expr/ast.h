// SPDX-License-Identifier: Apache-2.0
//
// The typed tree of an expression and what makes it: lexer, parser, functions, operators. Private
// to runtime/expr.
#ifndef LEAT_EXPR_AST_H
#define LEAT_EXPR_AST_H

#include "runtime/base/reference_entry.h"
#include "runtime/base/zone.h"
#include "runtime/expr/expr.h"

// --- tokens ---
enum token_kind {
    TOKEN_END,
    TOKEN_NAME,
    TOKEN_META,  // $name
    TOKEN_CONST, // number or text
    TOKEN_BIND,  // ?
    TOKEN_OP,    // everything else; `op` says which
};

enum op {
    OP_NONE,
    OP_OR,
    OP_AND,
    OP_LT,
    OP_GT,
    OP_LE,
    OP_GE,
    OP_NE,
    OP_EQ,
    OP_CONCAT,
    OP_ADD,
    OP_SUB,
    OP_MUL,
    OP_DIV,
    OP_IDIV,
    OP_MOD,
    OP_POW,
    OP_NOT,
    OP_NEG,
    OP_LEN,
    OP_OPEN,      // (
    OP_CLOSE,     // )
    OP_BRACKET,   // [
    OP_UNBRACKET, // ]
    OP_DOT,
    OP_COMMA,
};

// How an operator is written; "" for OP_NONE.
const char *op_text(enum op op);

struct token {
    enum token_kind kind;
    enum op op;
    uint32_t start, end; // the token's place in the text
    struct bytes name;   // the name of a TOKEN_NAME or TOKEN_META
    struct value value;  // the value of a TOKEN_CONST
};

struct lexer {
    struct bytes text;
    uint32_t at;         // the offset of the next byte to read
    bool hyphens;        // whether user-id is read as one name
    struct arena *arena; // holds the texts whose escapes were resolved
    struct err *e;
};

int lexer_next(struct lexer *x, struct token *out) LEAT_CHECKED;

// --- tree ---
enum meta {
    META_KEY,
    META_TIME,
    META_NOW,
    META_TOPIC,
    META_PARTITION,
    META_OFFSET,
    META_HEADER, // the header that node.name names
    META_OLD,
    META_VALUE, // the whole value; $value['a b'] is parsed as a path instead
    META_MESSAGE,
};

enum expr_kind {
    EXPR_CONST,  // the constant in `value`
    EXPR_PATH,   // the field that `steps` lead to
    EXPR_META,   // the $name that `meta` says
    EXPR_INDEX,  // args[0] [ args[1] ]
    EXPR_UNARY,  // op args[0]
    EXPR_BINARY, // args[0] op args[1], where op may also be `and` or `or`
    EXPR_CALL,   // fn(args)
};

struct builtin;

struct node {
    enum expr_kind kind;
    const struct type *type; // what is known of its value
    enum op op;
    enum meta meta;
    uint32_t start, end; // the node's place in the text, for messages
    int depth;           // the depth of the tree under this node
    int n_args;
    struct node **args;
    const struct builtin *fn;
    const struct zone *zone; // the time zone that a call names, or NULL
    struct value value;
    struct bytes name; // the header's name, for META_HEADER
    // For a difference a-b without blanks, the tree in which a-b is one name. Otherwise NULL.
    const struct node *alternative;
    struct path_step *steps;
    size_t n_steps;
    size_t n_sure; // how many of the first steps are fields of a known type
};

struct parser {
    struct lexer lexer;
    struct token token; // the next token
    const struct expr_binds *binds;
    struct expr_scope scope; // none of the scope's types is NULL here
    int n_bound;             // how many of the constants for ? have been used
    unsigned metas;          // a bit for each enum meta that the text has
    const char *doubtful_time; // see expr_doubtful_time
    int depth;
    struct arena *arena;
    struct err *e;
};

// Parses the whole text into a checked and folded tree in the arena.
int parser_run(struct parser *p, struct node **out) LEAT_CHECKED;
// Sets the node's type, and refuses what cannot be right for any record. The node's arguments must
// have been checked.
int check_node(struct parser *p, struct node *n) LEAT_CHECKED;
int check_path(struct parser *p, struct node *n) LEAT_CHECKED;
// Joins the names of the steps from..to with dots. Returns BYTES_NULL for a single step, and when
// one of the steps is an index.
struct bytes path_join(const struct path_step *steps, size_t from, size_t to, struct arena *a);
// Appends the tree's canonical text.
void node_print(const struct node *n, struct buf *out);

// --- meaning ---
// These apply an operator other than `and` and `or`. The operands must have been forced.
int op_unary(enum op op, const struct value *a, struct value *out, struct err *e) LEAT_CHECKED;
int op_binary(enum op op, const struct value *a, const struct value *b, struct arena *arena,
              struct value *out, struct err *e) LEAT_CHECKED;
// Sets the error for a decimal that meets a float, or for a result that would not be exact.
int op_not_exact(enum op op, bool with_float, struct err *e);
int op_index(const struct value *of, const struct value *index, struct arena *arena,
             struct value *out, struct err *e) LEAT_CHECKED;

struct call {
    const struct value *args;
    int n;
    struct arena *arena;
    struct err *e;
    const struct zone *zone; // the zone that the call names; NULL: UTC
    int64_t near;            // the record's event time; 0: there is none
    const struct node *node; // the call in its expression; NULL: it comes from Lua
};

enum gives {
    GIVES_BOOL,
    GIVES_INTEGER,
    GIVES_TIME,
    GIVES_DECIMAL,
    GIVES_NUMBER,
    GIVES_TEXT,
    GIVES_BYTES,
    GIVES_SAME,   // the number type of its argument
    GIVES_WHOLE,  // an integer, or a float when the argument is too large for one
    GIVES_ROUND,  // as GIVES_WHOLE, or with a number of digits the argument's number type
    GIVES_EITHER, // one of its arguments
    GIVES_ANY,
};

// How a function reads an argument that is a field with a number in it.
enum digits {
    DIGITS_NO,      // the number is read as usual
    DIGITS_TEXT,    // an integer is read as its digits, even beyond 64 bits
    DIGITS_DECIMAL, // the number is read as it is written, where a float would round it
};

// A function that expressions can call.
struct builtin {
    struct reference_entry term;
    int n_min, n_max; // how many arguments it takes; a negative n_max means any number
    // One letter for each argument; the last letter also stands for all further arguments.
    //   t  text       d  text or an integer             c  text or an array
    //   n  number     z  the constant name of a zone    s  text or a number
    //   i  integer    *  anything
    // At run time, builtin_call checks t, n, i and d, and leaves the others to the function.
    const char *takes;
    enum gives gives;
    bool nil_first_only; // only a nil in the first argument makes the result nil
    bool same;           // the other arguments are compared with the first
    bool of_time;        // the first argument is a time, and a time(6) is rounded down
    // The function's code. It is NULL for coalesce, which is compiled to jumps.
    int (*call)(const struct call *c, struct value *out);
    enum digits digits;
};

// Finds a function by name. For an unknown name it returns NULL, and *like is a hint in the arena
// at what may have been meant, or "".
const struct builtin *builtin_find(struct bytes name, struct arena *a, const char **like);
const struct builtin *builtin_at(int i); // function i of the table; NULL after the last
// Calls the function, unless an argument makes the result nil or has the wrong type.
int builtin_call(const struct builtin *fn, const struct call *c, struct value *out) LEAT_CHECKED;
// Fails with LEAT_EINVAL when the function does not take n arguments.
int builtin_check_count(const struct builtin *fn, int n, struct err *e) LEAT_CHECKED;
// Refuses a constant second argument that is wrong whatever the first one will be.
int builtin_check_constant(const struct builtin *fn, const struct call *c) LEAT_CHECKED;
// What argument i must be, as its letter in `takes` and in words.
char builtin_letter(const struct builtin *fn, int i);
const char *builtin_wants(const struct builtin *fn, int i);

// How a word or function of another language is written here; NULL when the name is not known.
const char *meant_by_word(struct bytes name);
const char *meant_by_function(struct bytes name);

#endif
