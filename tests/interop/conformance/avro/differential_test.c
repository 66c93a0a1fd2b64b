// SPDX-License-Identifier: Apache-2.0
//
// Differential test against Apache Avro: sends generated schemas and values to java/Oracle.java,
// and compares its results with leat's.
//
//   avro_compare ask N | java Oracle | avro_compare judge N
//
// `ask` and `judge` both generate the same N cases, from the seeds 0 to N - 1.
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/schema/avro_generator.h"

enum { TEXT, VERDICT, SEEN, BYTES, RESOLVED, PARTS };

struct trial {
    uint64_t seed;
    struct arena arena;
    const struct schema *writer, *reader;
    bool tame; // the value has no integer that Java would round when it reads it as a float
    struct value value;
    struct buf written, ours;
    long n_compatible, n_resolved, n_unresolved, n_wrong;
};

static void make(struct trial *t)
{
    struct random dice = {t->seed};
    struct err e;

    arena_reset(&t->arena);
    buf_clear(&t->written);
    t->writer = generate_schema(t->seed, t->seed % 3 > 0 ? 0 : 1, &t->arena);
    t->reader = generate_schema(t->seed, t->seed % 6 == 0 ? 0 : 2, &t->arena);
    t->tame = t->seed % 5 > 1;
    t->value = generate_value(t->writer, &dice, t->tame, &t->arena);
    if (schema_write(t->writer, &t->value, &(struct schema_writing){.arena = &t->arena},
                     &t->written, &e) != 0) {
        fprintf(stderr, "seed %llu: %s\n", (unsigned long long)t->seed, e.text);
        exit(1);
    }
}

static void ask(const struct trial *t)
{
    printf("%.*s\t%.*s\t", BYTES_FMT(t->writer->source.text), BYTES_FMT(t->reader->source.text));
    for (size_t i = 0; i < t->written.n; i++)
        printf("%02x", t->written.p[i]);
    printf("\n");
}

static void differs(struct trial *t, const char *what, const char *ours, const char *theirs)
{
    if (++t->n_wrong <= 5)
        printf("seed %llu: %s\n  writer %.*s\n  reader %.*s\n  leat   %s\n  Avro   %s\n",
               (unsigned long long)t->seed, what, BYTES_FMT(t->writer->source.text),
               BYTES_FMT(t->reader->source.text), ours, theirs);
}

// Decodes the bytes, compares the value with Java's JSON, and returns the value.
static struct value expect_read(struct trial *t, const char *what, const struct schema *reader,
                                struct bytes raw, const char *json)
{
    struct value v = VALUE_OF_MISSING, ours, theirs;
    struct err e;

    buf_clear(&t->ours);
    if (read_generated(t->writer, reader, raw, &t->arena, &v, &e) != 0 ||
        value_write_json(&v, &t->ours, &e) != 0 ||
        value_decode(FORMAT_JSON, buf_bytes(&t->ours), &t->arena, &ours, &e) != 0 ||
        value_decode(FORMAT_JSON, bytes_str(json), &t->arena, &theirs, &e) != 0 ||
        value_force(&ours, &t->arena, &e) != 0 || value_force(&theirs, &t->arena, &e) != 0)
        differs(t, what, e.text, json);
    else if (!value_eq(&ours, &theirs, &t->arena))
        differs(t, what, buf_cstr(&t->ours), json);
    return v;
}

static struct bytes of_hex(char *hex)
{
    size_t n = strlen(hex) / 2;

    for (size_t i = 0; i < n; i++)
        hex[i] = (char)strtol((char[]){hex[2 * i], hex[2 * i + 1], 0}, NULL, 16);
    return bytes_of(hex, n);
}

static void judge(struct trial *t, char *line)
{
    struct findings f = {.arena = &t->arena};
    char *part[PARTS];

    for (int i = 0; i < PARTS; i++)
        part[i] = strsep(&line, "\t\n");
    if (part[RESOLVED] == NULL) {
        differs(t, "an exception", "", part[0]);
        return;
    }
    buf_clear(&t->ours);
    schema_print(t->writer, 0, &t->ours);
    if (strcmp(buf_cstr(&t->ours), part[TEXT]) != 0)
        differs(t, "the canonical text", buf_cstr(&t->ours), part[TEXT]);

    bool compatible =
        schema_reads(t->reader, t->writer, SCHEMA_STRICT, &f, NULL) == 0 && !findings_refuse(&f);
    t->n_compatible += compatible;
    if (compatible != (strcmp(part[VERDICT], "yes") == 0))
        differs(t, "the verdict", f.first != NULL ? f.first->text : "yes", part[VERDICT]);

    struct value back =
        expect_read(t, "the bytes that Java wrote", NULL, of_hex(part[BYTES]), part[SEEN]);
    if (!value_eq(&back, &t->value, &t->arena))
        differs(t, "the value after its way through Java", "another", part[SEEN]);
    // Java forgets the aliases of a record's fields when the record has moved to another namespace.
    const char *text = (const char *)t->reader->source.text.p;
    if (!compatible || !t->tame ||
        (strstr(text, "moved") != NULL && strstr(text, "aliases") != NULL))
        return;
    if (strcmp(part[RESOLVED], "-") == 0) {
        t->n_unresolved++;
        return;
    }
    t->n_resolved++;
    (void)expect_read(t, "the reader's value", t->reader, buf_bytes(&t->written), part[RESOLVED]);
}

int main(int argc, char **argv)
{
    uint64_t n = argc == 3 ? strtoull(argv[2], NULL, 10) : 0;
    bool asks = n > 0 && strcmp(argv[1], "ask") == 0;
    struct trial t = {0};
    char *line = NULL;
    size_t room = 0;

    arena_init(&t.arena);
    for (; t.seed < n && (asks || getline(&line, &room, stdin) > 0); t.seed++) {
        make(&t);
        if (asks)
            ask(&t);
        else
            judge(&t, line);
    }
    if (!asks)
        printf("%llu pairs, %ld compatible, %ld values resolved, %ld that Java could not, %ld "
               "differences\n",
               (unsigned long long)t.seed, t.n_compatible, t.n_resolved, t.n_unresolved, t.n_wrong);
    free(line);
    buf_deinit(&t.written);
    buf_deinit(&t.ours);
    arena_deinit(&t.arena);
    return n == 0 || t.seed < n || t.n_wrong > 0;
}
