// SPDX-License-Identifier: Apache-2.0
//
// Values are literal apart from surrounding whitespace, since a password may contain a backslash or
// a #. Only Java's sasl.jaas.config may continue on the next line after a backslash.
//
// A comment begins with # or !. sasl.jaas.config is supported for PLAIN and SCRAM if it has only a
// user name and a password. Properties for serializers and for a schema registry are ignored.
#include "runtime/client/kafka/client_file.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>

#include "runtime/base/edited_text.h"
#include "runtime/client/kafka/property_names.h"

enum { FILE_BYTES_MAX = 64 * 1024, PROPERTIES_MAX = 256 };

static const char blanks[] = " \t\r";
static const char jaas[] = "sasl.jaas.config";

static int read_private(const char *path, char text[FILE_BYTES_MAX + 1], struct err *e)
{
    FILE *f = fopen(path, "re");
    size_t n = f != NULL ? fread(text, 1, FILE_BYTES_MAX, f) : 0;
    struct stat is;
    int rc = 0;

    text[n] = 0;
    if (f == NULL || ferror(f) || fstat(fileno(f), &is) != 0)
        rc = err_set(e, LEAT_EUSAGE, "cannot read %s: %s", path, strerror(errno));
    else if ((is.st_mode & (S_IRWXG | S_IRWXO)) != 0)
        rc = err_set(e, LEAT_EUSAGE,
                     "%s may contain passwords, and is accessible to other users: chmod 600 %s",
                     path, path);
    else if (n == FILE_BYTES_MAX || strlen(text) != n)
        rc = err_set(e, LEAT_EUSAGE, "%s must be a UTF-8 text file of less than %d KiB", path,
                     FILE_BYTES_MAX / 1024);
    if (f != NULL)
        (void)fclose(f);
    return rc;
}

static char *trim(char *text)
{
    size_t n = strlen(text);

    while (n > 0 && strchr(blanks, text[n - 1]) != NULL)
        text[--n] = 0;
    return text + strspn(text, blanks);
}

// Consumes the next logical line of *rest, and adds its number of physical lines to *n_lines.
static char *next_line(char **rest, int *n_lines)
{
    char *line = *rest + strspn(*rest, blanks), *end = line + strcspn(line, "\n");

    for (++*n_lines; *end != 0 && strncmp(line, jaas, strlen(jaas)) == 0; ++*n_lines) {
        char *last = end[-1] == '\r' ? end - 2 : end - 1;
        if (*last != '\\')
            break;
        *last = *end = ' ';
        end += strcspn(end, "\n");
    }
    *rest = end + (*end != 0);
    *end = 0;
    return trim(line);
}

// Adds the credentials of `...LoginModule required username="u" password="p";`. Returns false for
// anything more, such as other options or escapes, which the user must translate manually.
static bool take_login(const char *text, struct arena *a, struct kafka_access *access)
{
    char module[128], name[2][16], quote;
    struct bytes value[2];
    int n = 0;

    if (strchr(text, '\\') != NULL || sscanf(text, "%127s required%n", module, &n) != 1 || n == 0 ||
        (strstr(module, ".PlainLoginModule") == NULL &&
         strstr(module, ".ScramLoginModule") == NULL))
        return false;
    text += n;
    for (int i = 0; i < 2; i++) {
        const char *end;
        if (sscanf(text, " %15[a-z] = %c%n", name[i], &quote, &n) != 2 ||
            (quote != '"' && quote != '\'') || (end = strchr(text + n, quote)) == NULL ||
            (strcmp(name[i], "username") != 0 && strcmp(name[i], "password") != 0))
            return false;
        value[i] = bytes_of(text + n, (size_t)(end - text - n));
        text = end + 1;
    }
    if (strcmp(text + strspn(text, blanks), ";") != 0)
        return false;
    for (int i = 0; i < 2; i++)
        kafka_access_add(access, a,
                         (struct kafka_property){arena_printf(a, "sasl.%s", name[i]),
                                                 (const char *)arena_copy(a, value[i]).p});
    return true;
}

// Returns whether the property configures a Java program's serializers or schema registry.
static bool is_for_others(const char *name)
{
    static const char *const patterns[] = {"*serializer", "schema.registry.*", "basic.auth.*"};

    for (size_t i = 0; i < ARRAY_LEN(patterns); i++)
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

static int take_line(const char *path, char *line, struct arena *a, struct kafka_access *access,
                     struct err *e)
{
    char *equals = strchr(line, '=');

    if (line[0] == 0 || line[0] == '#' || line[0] == '!')
        return 0;
    if (equals == NULL)
        return err_set(e, LEAT_EUSAGE, "this line is not name=value");
    if (access->n_properties >= PROPERTIES_MAX)
        return err_set(e, LEAT_EUSAGE, "more than %d client properties", PROPERTIES_MAX);
    *equals = 0;
    struct kafka_property p = {trim(line), trim(equals + 1)};
    if (strcmp(property_canonical_name(p.name), "bootstrap.servers") == 0) {
        access->brokers = p.value;
        return 0;
    }
    if (is_for_others(p.name) || (strcmp(p.name, jaas) == 0 && take_login(p.value, a, access)))
        return 0;
    kafka_access_add(access, a, kafka_property_in_file(a, p, path));
    return property_check(p, e);
}

int client_file_read(const char *path, struct arena *a, struct kafka_access *access, struct err *e)
{
    char *rest = arena_alloc(a, FILE_BYTES_MAX + 1);
    int n_lines = 0, rc = read_private(path, rest, e);

    (void)edited_text_normalize(rest, strlen(rest));
    while (rc == 0 && *rest != 0) {
        int number = n_lines + 1;
        rc = take_line(path, next_line(&rest, &n_lines), a, access, e);
        if (rc != 0)
            err_wrap(e, rc, "%s:%d", path, number);
    }
    return rc;
}
