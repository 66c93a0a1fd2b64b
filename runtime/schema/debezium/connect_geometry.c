// SPDX-License-Identifier: Apache-2.0
//
// Formats Debezium's geometries as PostgreSQL prints them. Its built-in geometric types arrive as
// structs of coordinates, or as well-known binary (WKB) with the type's name in `extensions`. All
// other geometries get PostGIS's text: the WKB, extended by the SRID, in upper-case hexadecimal.
#include "runtime/schema/debezium/connect.h"

#include <endian.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/hex.h"
#include "runtime/schema/json_object.h"

enum { WKB_HEADER_BYTES = 5, WKB_POINT_BYTES = 16, WKB_LITTLE_ENDIAN = 1, EWKB_HAS_SRID = 0x20 };
enum { WKB_LINE_STRING = 2, WKB_POLYGON = 3 };

// Appends the shortest digits, with an exponent below 1e-4 and from 1e15.
static void put_double(struct buf *out, double f)
{
    char text[32];
    int decimals = 0;

    if (!isfinite(f)) {
        buf_append_str(out, isnan(f) ? "NaN" : f < 0 ? "-Infinity" : "Infinity");
        return;
    }
    for (;; decimals++) {
        snprintf(text, sizeof text, "%.*e", decimals, f);
        if (strtod(text, NULL) == f)
            break;
    }

    int exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 15)
        buf_append_str(out, text);
    else
        buf_printf(out, "%.*f", decimals > exponent ? decimals - exponent : 0, f);
}

// Appends `before` and a field that is a number, or the name of one that is not finite.
static bool put_field(struct buf *out, const char *before, const struct value_object *o,
                      const char *name, struct arena *a)
{
    struct value v = *json_object_find(o, name);

    if (value_force(&v, a, NULL) != 0)
        return false;
    buf_append_str(out, before);
    if (v.type == VALUE_TEXT)
        buf_append_bytes(out, v.s);
    else if (v.type == VALUE_INT || v.type == VALUE_FLOAT)
        put_double(out, v.type == VALUE_INT ? (double)v.i : v.f);
    else
        return false;
    return true;
}

static bool put_point(struct buf *out, const struct value *point, struct arena *a)
{
    struct value_object o = connect_members(point, a);
    bool ok = value_is_object(point) && put_field(out, "(", &o, "x", a) &&
              put_field(out, ",", &o, "y", a);

    buf_append_byte(out, ')');
    return ok;
}

static void put_ewkb(struct buf *out, struct bytes wkb, int64_t srid)
{
    uint8_t header[WKB_HEADER_BYTES + sizeof(uint32_t)];
    bool is_little = wkb.p[0] == WKB_LITTLE_ENDIAN;
    uint8_t *flags = &header[is_little ? 4 : 1];
    size_t n = WKB_HEADER_BYTES;

    memcpy(header, wkb.p, n);
    if (srid > 0 && !(*flags & EWKB_HAS_SRID)) {
        *flags |= EWKB_HAS_SRID;
        for (int i = 0; i < 4; i++)
            header[n++] = (uint8_t)(srid >> 8 * (is_little ? i : 3 - i));
    }
    hex_append(bytes_of(header, n), out);
    hex_append(bytes_of(wkb.p + WKB_HEADER_BYTES, wkb.n - WKB_HEADER_BYTES), out);
    for (size_t i = 0; i < out->n; i++)
        if (out->p[i] >= 'a')
            out->p[i] = (uint8_t)(out->p[i] - 'a' + 'A');
}

static void put_wkb_point(struct buf *out, const uint8_t *point)
{
    for (int i = 0; i < 2; i++) {
        uint64_t bits;
        double f;

        memcpy(&bits, point + (size_t)i * sizeof bits, sizeof bits);
        bits = le64toh(bits);
        memcpy(&f, &bits, sizeof f);
        buf_append_byte(out, i == 0 ? '(' : ',');
        put_double(out, f);
    }
    buf_append_byte(out, ')');
}

// Appends a box, lseg, path or polygon. Its WKB is a line string, or a polygon of one closed ring.
static bool put_builtin(struct buf *out, struct bytes wkb, const struct value_object *extensions)
{
    struct bytes type = json_object_text(extensions, "type");
    bool is_ring = wkb.p[1] == WKB_POLYGON, is_box = bytes_eq_str(type, "box");
    bool is_closed = is_ring || bytes_eq_str(json_object_text(extensions, "closed"), "true");
    size_t start = WKB_HEADER_BYTES + (is_ring ? 2 : 1) * sizeof(uint32_t);

    if (wkb.p[0] != WKB_LITTLE_ENDIAN || (!is_ring && wkb.p[1] != WKB_LINE_STRING) ||
        wkb.n <= start || (wkb.n - start) % WKB_POINT_BYTES != 0)
        return false;

    size_t n = (wkb.n - start) / WKB_POINT_BYTES;
    n -= is_ring && n > 1;
    if (!is_box)
        buf_append_byte(out, is_closed ? '(' : '[');
    for (size_t i = 0; i < n; i += is_box ? 2 : 1) { // of a box, two opposite corners
        buf_append_str(out, i > 0 ? "," : "");
        put_wkb_point(out, wkb.p + start + i * WKB_POINT_BYTES);
    }
    if (!is_box)
        buf_append_byte(out, is_closed ? ')' : ']');
    return true;
}

static bool put_geometry(struct buf *out, const struct value_object *o, int64_t srid,
                         struct arena *a)
{
    const struct value *more = json_object_find(o, "extensions");
    struct value_object extensions = connect_members(more, a);
    struct bytes wkb;

    if (!connect_bytes(json_object_find(o, "wkb"), a, &wkb) || wkb.n < WKB_HEADER_BYTES)
        return false;
    if (value_is_object(more) && json_object_text(&extensions, "type").n > 0)
        return put_builtin(out, wkb, &extensions);
    put_ewkb(out, wkb, srid);
    return true;
}

bool connect_convert_geometry(enum connect_kind kind, struct value *v, struct arena *a)
{
    struct buf text = BUF_EMPTY;
    int64_t srid = 0;
    bool ok;

    if (!value_is_object(v))
        return false;

    struct value_object o = connect_members(v, a);
    (void)connect_int(&o, "srid", &srid);
    if (kind == CONNECT_LINE) {
        ok = put_field(&text, "{", &o, "a", a) && put_field(&text, ",", &o, "b", a) &&
             put_field(&text, ",", &o, "c", a);
        buf_append_byte(&text, '}');
    } else if (kind == CONNECT_CIRCLE) {
        buf_append_byte(&text, '<');
        ok = put_point(&text, json_object_find(&o, "center"), a) &&
             put_field(&text, ",", &o, "radius", a);
        buf_append_byte(&text, '>');
    } else {
        ok = kind == CONNECT_POINT && srid <= 0 ? put_point(&text, v, a)
                                                : put_geometry(&text, &o, srid, a);
    }
    *v = value_text(arena_move(a, &text));
    return ok;
}
