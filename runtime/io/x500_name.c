// SPDX-License-Identifier: Apache-2.0
//
// A name is a SEQUENCE of relative names, each a SET of attributes, each a SEQUENCE of an object
// identifier and a value. The text has the last relative name first. Unlike GnuTLS, Java
//
//   - has keywords for nine attributes only, and writes the others as OID=#DER;
//   - escapes every "=" and "#", and every space of a run at either end of a value;
//   - reads the bytes of every type of string as UTF-8.
#include "runtime/io/x500_name.h"

#include "runtime/base/assert.h"
#include "runtime/base/hex.h"

enum {
    TAG_UTF8 = 12,
    TAG_PRINTABLE = 19,
    TAG_T61 = 20,
    TAG_IA5 = 22,
    TAG_GENERAL = 27,
    TAG_BMP = 30,
    RELATIVE_NAMES_MAX = 128, // more than fit into a principal
};

struct element {
    uint8_t tag;
    struct bytes whole, contents;
};

static const struct {
    const char *oid, *keyword;
} keywords[] = {
    {"2.5.4.3", "CN"},
    {"2.5.4.6", "C"},
    {"2.5.4.7", "L"},
    {"2.5.4.8", "ST"},
    {"2.5.4.9", "STREET"},
    {"2.5.4.10", "O"},
    {"2.5.4.11", "OU"},
    {"0.9.2342.19200300.100.1.1", "UID"},
    {"0.9.2342.19200300.100.1.25", "DC"},
};

// Removes the first DER element from `rest`.
static bool take_element(struct bytes *rest, struct element *out)
{
    if (rest->n < 2)
        return false;
    bool is_long = rest->p[1] >= 0x80;
    size_t header = 2 + (is_long ? rest->p[1] & 0x7fU : 0);
    size_t n = is_long ? 0 : rest->p[1];

    if (header > 6 || header > rest->n)
        return false;
    for (size_t i = 2; i < header; i++)
        n = n << 8 | rest->p[i];
    if (n > rest->n - header)
        return false;
    *out =
        (struct element){rest->p[0], bytes_of(rest->p, header + n), bytes_of(rest->p + header, n)};
    *rest = bytes_of(rest->p + out->whole.n, rest->n - out->whole.n);
    return true;
}

static bool put_oid(struct bytes oid, struct buf *out)
{
    size_t start = out->n;
    unsigned long long arc = 0;

    for (size_t i = 0; i < oid.n; i++) {
        if (arc >> 57 != 0)
            return false;
        arc = arc << 7 | (oid.p[i] & 0x7fU);
        if (oid.p[i] >= 0x80)
            continue;
        if (out->n == start) { // the first number holds two arcs
            unsigned long long first = arc < 80 ? arc / 40 : 2;

            buf_printf(out, "%llu", first);
            arc -= 40 * first;
        }
        buf_printf(out, ".%llu", arc);
        arc = 0;
    }
    return out->n > start && arc == 0;
}

// Returns the length of the first character, or of as much of it as Java replaces by one U+FFFD.
static size_t character_length(struct bytes text)
{
    uint8_t lead = text.p[0];
    size_t wanted = 2U + (lead >= 0xe0) + (lead >= 0xf0);
    size_t n = 1;

    if (lead < 0xc2 || lead > 0xf4 || text.n == 1 || (lead == 0xe0 && text.p[1] < 0xa0) ||
        (lead == 0xf0 && text.p[1] < 0x90) || (lead == 0xf4 && text.p[1] >= 0x90))
        return 1;
    while (n < wanted && n < text.n && (text.p[n] & 0xc0) == 0x80)
        n++;
    return n;
}

static void put_string(struct bytes text, struct buf *out)
{
    size_t start = 0;
    size_t end = text.n;

    while (start < end && text.p[start] == ' ')
        start++;
    while (start < end && text.p[end - 1] == ' ')
        end--;
    for (size_t i = 0; i < text.n;) {
        struct bytes c = bytes_of(text.p + i, character_length(bytes_of(text.p + i, text.n - i)));

        if (c.p[0] == 0)
            buf_append_str(out, "\\00");
        else if (i < start || i >= end || strchr("\"#+,;<=>\\", c.p[0]) != NULL)
            buf_printf(out, "\\%c", c.p[0]);
        else
            buf_append_bytes(out, bytes_is_utf8(c) ? c : BYTES_LIT("\xef\xbf\xbd"));
        i += c.n;
    }
}

static bool is_string(uint8_t tag)
{
    return tag == TAG_UTF8 || tag == TAG_PRINTABLE || tag == TAG_T61 || tag == TAG_IA5 ||
           tag == TAG_GENERAL || tag == TAG_BMP;
}

static bool put_attribute(struct bytes attribute, struct buf *out)
{
    struct element oid;
    struct element value;
    size_t start = out->n;
    const char *keyword = NULL;

    if (!take_element(&attribute, &oid) || !take_element(&attribute, &value) ||
        !put_oid(oid.contents, out))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(keywords); i++)
        if (bytes_eq_str(bytes_of(out->p + start, out->n - start), keywords[i].oid))
            keyword = keywords[i].keyword;
    if (keyword != NULL) {
        out->n = start;
        buf_append_str(out, keyword);
    }
    buf_append_byte(out, '=');
    if (keyword == NULL || !is_string(value.tag)) {
        buf_append_byte(out, '#');
        hex_append(value.whole, out);
        return true;
    }
    put_string(value.contents, out);
    // The UTF-16 of two Chinese characters can be the UTF-8 of "root".
    return value.tag != TAG_BMP || !bytes_is_utf8(value.contents) ||
           memchr(value.contents.p, 0, value.contents.n) != NULL;
}

bool x500_name_format(struct bytes der, struct buf *out)
{
    struct element name;
    struct element parts[RELATIVE_NAMES_MAX];
    size_t n = 0;

    if (!take_element(&der, &name))
        return false;
    while (name.contents.n > 0)
        if (n == RELATIVE_NAMES_MAX || !take_element(&name.contents, &parts[n++]))
            return false;
    while (n > 0) {
        struct bytes rest = parts[--n].contents;
        struct element attribute;

        do {
            if (!take_element(&rest, &attribute) || !put_attribute(attribute.contents, out))
                return false;
            buf_append_str(out, rest.n > 0 ? "+" : "");
        } while (rest.n > 0);
        buf_append_str(out, n > 0 ? "," : "");
    }
    return true;
}
