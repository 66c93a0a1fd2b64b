// SPDX-License-Identifier: Apache-2.0
//
// Layout of the screens that are redrawn continuously. No line reaches the terminal's last column,
// since a wrapped line would leave residue on redraw.
#include "runtime/cli/server/status_overview.h"

#include <math.h>

#include "runtime/cli/term/terminal.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/record/json_get.h"

enum { NAME_BYTES_MAX = 22, DAY_MS = 86400000 };

enum column { JOB, STATE, IN, OUT, LAG, PARKED, LATE, EVENT_TIME, COMMIT, SPARKLINE, COLUMNS };

static const struct {
    const char *title;
    int rank; // a narrow terminal drops the columns with the highest rank first
    bool number;
} columns[COLUMNS] = {
    {"job", 0, false},  {"state", 1, false},      {"in/s", 3, true},
    {"out/s", 7, true}, {"lag", 2, true},         {"parked", 4, true},
    {"late", 6, true},  {"event time", 5, false}, {"commit p50 / p99", 8, true},
    {"", 9, false},
};

// --- formatting statistics ---

static const char *rate_text(struct arena *a, double rate)
{
    if (isnan(rate))
        return "?";
    if (rate >= 1e3)
        return arena_printf(a, "%.1f%c", rate / (rate >= 1e6 ? 1e6 : 1e3), rate >= 1e6 ? 'M' : 'k');
    return arena_printf(a, "%.*f", rate > 0 && rate < 10, rate);
}

static const char *size_text(struct arena *a, double bytes)
{
    double mib = bytes / 1024 / 1024;

    return mib < 1024 ? arena_printf(a, "%.0f MiB", mib) : arena_printf(a, "%.1f GiB", mib / 1024);
}

static const char *span_text(struct arena *a, double ms)
{
    if (ms < 120e3)
        return arena_printf(a, "%.0f s", ms / 1e3);
    if (ms < 7200e3)
        return arena_printf(a, "%.0f min", ms / 60e3);
    return ms < 2 * DAY_MS ? arena_printf(a, "%.0f h", ms / 3600e3)
                           : arena_printf(a, "%.0f days", ms / DAY_MS);
}

// Returns the age of the timestamp in the job's status field `name`, or NaN if it is missing.
static double age_ms(struct overview *o, const struct value *job, const char *name)
{
    int64_t now, then;

    if (datetime_parse(bytes_str(overview_text(o, &o->status, "now")), &now) != 0)
        now = clock_wall_ms(clock_system());
    return datetime_parse(bytes_str(overview_text(o, job, name)), &then) == 0 ? (double)(now - then)
                                                                              : NAN;
}

// Formats the watermark's lag. A job that receives no records is shown as quiet, not as lagging.
static const char *event_time_text(struct overview *o, const struct value *job)
{
    double behind = age_ms(o, job, "watermark"), quiet = age_ms(o, job, "quiet_since");

    if (isnan(behind))
        return "none yet";
    if (behind >= DAY_MS)
        return arena_printf(&o->arena, "%.10s", overview_text(o, job, "watermark"));
    if (!isnan(quiet))
        return arena_printf(&o->arena, "quiet for %s", span_text(&o->arena, quiet));
    return behind < 1000 ? "live" : arena_printf(&o->arena, "%s ago", span_text(&o->arena, behind));
}

static const char *sparkline_text(struct arena *a, const double *v)
{
    static const char *const bars[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    const char *text = "";
    double top = 1;

    for (int i = 0; i < OVERVIEW_SPARKLINE; i++)
        top = fmax(top, v[i]);
    for (int i = 0; i < OVERVIEW_SPARKLINE; i++)
        text = arena_printf(a, "%s%s", text, bars[(int)(v[i] / top * 7)]);
    return text;
}

// Formats a job's name. A job that failed to load is named by its path, so only the last component
// is shown.
static const char *name_text(struct overview *o, size_t i)
{
    const char *name = overview_job_name(o, i);
    const char *slash = strrchr(overview_text(o, &o->jobs[i].status, "job"), '/');
    struct buf text = BUF_EMPTY;

    buf_append_str(&text, !o->selectable ? "" : i == o->selected ? "> " : "  ");
    buf_append_cut(&text, bytes_str(slash != NULL ? slash + 1 : name), NAME_BYTES_MAX);
    name = arena_move_str(&o->arena, &text);
    return name;
}

static void read_cells(struct overview *o, size_t i, const char *cells[COLUMNS])
{
    const struct value *job = &o->jobs[i].status;
    struct arena *a = &o->arena;

    cells[JOB] = name_text(o, i);
    cells[STATE] = overview_text(o, job, "state");
    cells[IN] = rate_text(a, json_get_real(job, "in_per_s", NAN, a));
    cells[OUT] = rate_text(a, json_get_real(job, "out_per_s", NAN, a));
    cells[LAG] = isnan(json_get_real(job, "lag", NAN, a)) ? "?" : overview_text(o, job, "lag");
    cells[PARKED] = overview_text(o, job, "parked");
    cells[LATE] = overview_text(o, job, "late");
    cells[EVENT_TIME] = event_time_text(o, job);
    cells[COMMIT] =
        arena_printf(a, "%.1f / %.1f ms", json_get_real(job, "commit_p50_us", NAN, a) / 1000,
                     json_get_real(job, "commit_p99_us", NAN, a) / 1000);
    cells[SPARKLINE] = sparkline_text(a, o->jobs[i].sparkline);
}

// --- the table ---

// Returns the highest `rank` among the table columns that fit the terminal. Rates and times get
// spare width, so that columns do not appear and disappear as values change.
static int last_rank(const char *const *cells, size_t rows)
{
    static const size_t reserved[COLUMNS] = {[JOB] = 5, [IN] = 6, [OUT] = 6, [EVENT_TIME] = 17};
    size_t by_rank[COLUMNS], used = 0, room = (size_t)terminal_width(stdout);
    int rank = 0;

    for (size_t k = 0; k < COLUMNS; k++) {
        size_t width = reserved[k] > 0 ? reserved[k] : strlen(columns[k].title);

        for (size_t i = 0; i < rows; i++)
            if (strlen(cells[i * COLUMNS + k]) > width)
                width = strlen(cells[i * COLUMNS + k]);
        by_rank[columns[k].rank] = 2 + (k == SPARKLINE ? OVERVIEW_SPARKLINE : width);
    }
    while (rank < COLUMNS && (rank == 0 || room == 0 || used + by_rank[rank] <= room))
        used += by_rank[rank++];
    return rank - 1;
}

static void write_table(struct overview *o, size_t rows, struct buf *out)
{
    const char **cells = arena_alloc(&o->arena, rows * COLUMNS * sizeof *cells), *titles[COLUMNS];
    size_t first = o->selected >= rows ? o->selected - rows + 1 : 0, n = 0;

    for (size_t i = 0; i < rows; i++)
        read_cells(o, first + i, &cells[i * COLUMNS]);
    int rank = last_rank(cells, rows);
    for (size_t k = 0; k < COLUMNS; k++)
        if (columns[k].rank <= rank)
            titles[n++] = k == JOB && o->selectable ? "  job" : columns[k].title;
    struct table_print *t = table_print_new(titles, n);
    for (size_t i = 0; i < rows * COLUMNS; i++)
        if (columns[i % COLUMNS].rank <= rank)
            table_print_cell(t, bytes_str(cells[i]), columns[i % COLUMNS].number);
    table_print_append(t, &(struct table_style){.color = o->color}, out);
}

// --- screens ---

static void write_machine(struct overview *o, struct buf *out)
{
    struct value m = json_get(&o->status, "machine", &o->arena);
    double lasts = json_get_real(&m, "disk_lasts_ms", NAN, &o->arena),
           left = json_get_real(&m, "disk_free_bytes", NAN, &o->arena);
    double connections = json_get_real(&m, "kafka_connections", NAN, &o->arena);
    double budget = json_get_real(&m, "memory_budget_bytes", NAN, &o->arena);
    struct arena *a = &o->arena;

    if (!isnan(left))
        wrap_append(out, stdout, 1, "disk %s free%s%s   memory %s%s%s", size_text(a, left),
                    isnan(lasts) ? "" : ", lasts ", isnan(lasts) ? "" : span_text(a, lasts),
                    size_text(a, json_get_real(&m, "memory_bytes", NAN, &o->arena)),
                    isnan(budget) ? "" : arena_printf(a, " of %s", size_text(a, budget)),
                    isnan(connections) ? "" : arena_printf(a, "   connections %.0f", connections));
    overview_cluster(o, 1, out);
}

int overview_move_lines(struct buf *from, int max, struct buf *to)
{
    size_t at = 0;
    int n = 0;

    while (at < from->n && n < max)
        n += from->p[at++] == '\n';
    if (at > 0) {
        buf_append(to, from->p, at);
        buf_consume(from, at);
    }
    return n;
}

// Moves as much of `text` as fits to `out`, with a last line that marks any truncation. Frees
// `text`.
static int end_screen(struct buf *text, int height, bool more, struct buf *out)
{
    int n = overview_move_lines(text, height - 1, out);

    if ((more || text->n > 0) && n < height)
        n += wrap_append(out, stdout, 1, "… more: `leat status`");
    buf_deinit(text);
    return n;
}

// If the problem list and the job table do not both fit, each may take half of the screen.
int overview_screen(struct overview *o, int height, struct buf *out)
{
    struct buf text = BUF_EMPTY, problems = BUF_EMPTY;
    int room = height - 4; // lines left after the summary, a blank, the headings and the footer
    int spare = room - (int)o->n_jobs;

    overview_summary(o, &text);
    overview_problems(o, NULL, &problems);
    room -= overview_move_lines(&problems, spare > room / 2 ? spare : room / 2, &text);
    size_t rows = room > (int)o->n_jobs ? o->n_jobs : room > 0 ? (size_t)room : 0;
    bool more = problems.n > 0 || rows < o->n_jobs;
    buf_deinit(&problems);
    if (rows > 0) {
        buf_append_byte(&text, '\n');
        write_table(o, rows, &text);
    }
    buf_append_byte(&text, '\n');
    overview_notes(o, NULL, false, &text);
    write_machine(o, &text);
    return end_screen(&text, height, more, out);
}

int overview_job_screen(struct overview *o, int height, struct buf *out)
{
    static const char *const fields[][2] = {
        {"read", "records_in"}, {"published", "records_out"}, {"unpublished", "outbox_waiting"},
        {"skipped", "skipped"}, {"watermark", "watermark"},   {"held by", "watermark_by"},
        {"file", "file"}};
    const struct value *job = &o->jobs[o->selected].status;
    const char *name = overview_text(o, job, "job"), *cells[COLUMNS];
    struct buf text = BUF_EMPTY;

    read_cells(o, o->selected, cells);
    wrap_append(&text, stdout, 1, "%s, version %s: %s  %s", overview_job_name(o, o->selected),
                overview_text(o, job, "version"), cells[STATE], cells[SPARKLINE]);
    overview_problems(o, name, &text);
    overview_notes(o, name, false, &text);
    buf_append_byte(&text, '\n');
    for (int k = IN; k < SPARKLINE; k++)
        wrap_append(&text, stdout, 1, "%-17s %s", columns[k].title, cells[k]);
    if (overview_owner(o, o->selected)[0] != 0)
        wrap_append(&text, stdout, 1, "%-17s %s", "owner", overview_owner(o, o->selected));
    if (overview_standbys(o, o->selected)[0] != 0)
        wrap_append(&text, stdout, 1, "%-17s %s", "standbys", overview_standbys(o, o->selected));
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (overview_text(o, job, fields[i][1])[0] != 0)
            wrap_append(&text, stdout, 1, "%-17s %s", fields[i][0],
                        overview_text(o, job, fields[i][1]));
    return end_screen(&text, height, false, out);
}
