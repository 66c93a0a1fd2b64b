// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/term/plot.h"

#include <math.h>

#include "runtime/base/early_return.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/array.h"

enum { HEIGHT = 10, WIDTH_MAX = 80, AXIS_WIDTH = 12, NAME_WIDTH = 14, LABEL_WIDTH = 26 };

static_assert((int)PLOT_LINES_MAX <= (int)HEIGHT, "each label has a row of its own");

struct drawn_line {
    double values[WIDTH_MAX];
    size_t counts[WIDTH_MAX];
    size_t first, end; // the range of screen columns that this series covers
    double last;
};

struct drawing {
    struct drawn_line lines[PLOT_LINES_MAX];
    size_t n_lines, width;
    int height;
    double low, high;
    size_t labels[HEIGHT]; // for each screen row: 1 + the index of the series named there, or 0
    bool color;
};

void plot_deinit(struct plot *p)
{
    for (size_t i = 0; i < p->n_lines; i++)
        buf_deinit(&p->names[i]);
    heap_free(p->points);
}

void plot_add(struct plot *p, struct bytes name, size_t step, double value)
{
    struct plot_point point = {.step = step, .value = value};

    ASSERT(isfinite(value) && (p->n_points == 0 || step >= p->points[p->n_points - 1].step));
    while (point.line < p->n_lines && !bytes_eq(buf_bytes(&p->names[point.line]), name))
        point.line++;
    if (point.line == PLOT_LINES_MAX) {
        p->truncated = true;
        return;
    }
    if (point.line == p->n_lines)
        buf_append_bytes(&p->names[p->n_lines++], name);
    ARRAY_PUSH(p->points, p->n_points, p->cap, point);
}

// Maps the points' x positions to screen columns, averaging the values that share a column. With
// `stretch`, one x position may take several columns.
static void condense(const struct plot *p, bool stretch, struct drawing *d)
{
    size_t first = p->points[0].step, steps = p->points[p->n_points - 1].step - first + 1;
    size_t n = steps < d->width ? steps : d->width, each = stretch ? d->width / n : 1;

    d->width = n * each;
    for (const struct plot_point *at = p->points; at < p->points + p->n_points; at++) {
        struct drawn_line *l = &d->lines[at->line];
        size_t k = ((at->step - first + 1) * n - 1) / steps * each;
        double count = (double)++l->counts[k];

        l->values[k] += at->value / count - l->values[k] / count;
        l->first = l->end == 0 ? k : l->first;
        l->end = k + each;
        l->last = at->value;
    }
}

// Fills empty columns with the previous value, and computes the range of the y axis.
static void fill_and_scale(struct drawing *d)
{
    d->low = INFINITY;
    d->high = -INFINITY;
    for (struct drawn_line *l = d->lines; l < d->lines + d->n_lines; l++) {
        for (size_t k = l->first; k < l->end; k++) {
            if (k > l->first && l->counts[k] == 0)
                l->values[k] = l->values[k - 1];
            d->low = fmin(d->low, l->values[k]);
            d->high = fmax(d->high, l->values[k]);
        }
    }
    if (d->high - d->low < 1e-9) {
        d->low -= 1;
        d->high += 1;
    }
}

// Maps a y value to a screen row. The operands are halved so that their difference cannot overflow.
static int row_of(const struct drawing *d, double v)
{
    double range = d->high / 2 - d->low / 2;

    return range > 0 ? (int)lround((d->high / 2 - v / 2) / range * (d->height - 1)) : d->height / 2;
}

// Puts each series' label in the free screen row nearest to the series' last value.
static void place_labels(struct drawing *d)
{
    for (size_t i = 0; i < d->n_lines; i++) {
        const struct drawn_line *l = &d->lines[i];
        if (l->end == 0)
            continue;
        int row = row_of(d, l->values[l->end - 1]);
        for (int hop = 1; row < 0 || row >= d->height || d->labels[row] != 0; hop++)
            row += hop % 2 == 1 ? hop : -hop;
        d->labels[row] = i + 1;
    }
}

// Returns the box-drawing character of series `l` at `row` and column `k`, or NULL if it has none
// there.
static const char *glyph(const struct drawing *d, const struct drawn_line *l, int row, size_t k)
{
    if (k < l->first || k >= l->end)
        return NULL;
    int at = row_of(d, l->values[k]), before = k > l->first ? row_of(d, l->values[k - 1]) : at;
    if (row == at && row == before)
        return "─";
    if (row == at)
        return at < before ? "╭" : "╰";
    if (row == before)
        return at < before ? "╯" : "╮";
    return (row > at) != (row > before) ? "│" : NULL;
}

static void put_colored(const struct drawing *d, size_t line, struct bytes text, struct buf *out)
{
    static const int colors[PLOT_LINES_MAX] = {36, 33, 35, 32, 31, 34, 39, 90};

    if (d->color)
        buf_printf(out, "\x1b[%dm%.*s\x1b[0m", colors[line], BYTES_FMT(text));
    else
        buf_append_bytes(out, text);
}

static void put_label(const struct plot *p, const struct drawing *d, size_t line, struct buf *out)
{
    SCOPED(buf_deinit) struct buf label = BUF_EMPTY;

    escape_append(&label, buf_bytes(&p->names[line]), ESCAPE_LINE);
    if (escape_width(buf_bytes(&label)) > NAME_WIDTH) {
        label.n = escape_prefix(buf_bytes(&label), NAME_WIDTH - 1).n;
        buf_append_str(&label, "…");
    }
    buf_printf(&label, fabs(d->lines[line].last) < 1e6 ? " %g" : " %.3g", d->lines[line].last);
    buf_append_byte(out, ' ');
    put_colored(d, line, buf_bytes(&label), out);
}

static void put_row(const struct drawing *d, int row, struct buf *out)
{
    double share = (double)row / (d->height - 1), value = d->high * (1 - share) + d->low * share;

    buf_printf(out, d->low > -1e5 && d->high < 1e6 ? " %9.2f ┤" : "%10.3g ┤", value);
    for (size_t k = 0; k < d->width; k++) {
        const char *sign = NULL;
        size_t i = 0;
        while (i < d->n_lines && (sign = glyph(d, &d->lines[i], row, k)) == NULL)
            i++;
        if (sign != NULL)
            put_colored(d, i, bytes_str(sign), out);
        else
            buf_append_byte(out, ' ');
    }
}

void plot_append(const struct plot *p, const struct table_style *style, const char *left,
                 const char *right, struct buf *out)
{
    bool named = p->n_lines > 1 || p->names[0].n > 0;
    int room = style->width - AXIS_WIDTH - (named ? LABEL_WIDTH : 0);
    struct drawing d = {.n_lines = p->n_lines, .width = WIDTH_MAX, .color = named && style->color};

    if (p->n_points == 0)
        return;
    if (style->width > 0 && room < WIDTH_MAX)
        d.width = room > 10 ? (size_t)room : 10;
    d.height = p->flat ? PLOT_LINES_MAX : HEIGHT;
    condense(p, style->width > 0, &d);
    fill_and_scale(&d);
    if (named)
        place_labels(&d);
    for (int row = 0; row < d.height; row++) {
        put_row(&d, row, out);
        if (d.labels[row] != 0)
            put_label(p, &d, d.labels[row] - 1, out);
        buf_append_byte(out, '\n');
    }
    int gap = (int)d.width - (int)strlen(left) - (int)strlen(right);
    buf_printf(out, "%*s%s%*s%s\n", AXIS_WIDTH, "", left, gap > 1 ? gap : 1, "", right);
    if (p->truncated)
        buf_printf(out, "%*sonly the first %d lines are drawn\n", AXIS_WIDTH, "", PLOT_LINES_MAX);
}
