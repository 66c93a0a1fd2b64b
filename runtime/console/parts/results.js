// SPDX-License-Identifier: Apache-2.0
//
// Query results for the Data page: running a query once or live, counting its rows, and downloading
// it. However large a result is, the page holds only its first rows.
import { count, download, entries, firstRows, h, notice, plural, redraw, request, server, stream,
    stringify, url } from "./common.js";

// The server cuts a page at 16 MiB, so only an export reaches charsMax.
export const SHOWN = { rowsMax: 1000, charsMax: 32 << 20 };
const DOWNLOAD_ROWS_MAX = 100_000, RECOUNT_MS = 5000;
const MEDIA_TYPES = { csv: "text/csv", ndjson: "application/x-ndjson" };

function follow({ address, body }, show, signal) {
    let rows;
    const emit = (id, more) =>
        show({ rows, next: null, position: id.replace(/#\w+$/, ""), ...more });
    stream(address, {
        rows: (all) => (rows = all),
        about: (about, id) => emit(id, about),
        diff({ added, changed, order }, id) {
            const pool = [...rows, ...added, ...changed];
            rows = order.flatMap(([start, n]) => pool.slice(start, start + n));
            emit(id);
        },
        end: ({ reason }) => show({ error: { detail: `Live query ended: ${reason}` } }),
        error: (error) => show({ error }),
    }, { signal, body });
}

function once(query, show, signal) {
    firstRows(query, SHOWN, signal).then(({ rows, headers, more }) => {
        const types = headers.get("Leat-Types")?.split(";");
        show({ rows, position: headers.get("Leat-Position") ?? "",
            truncated: more || headers.has("Leat-Truncated"), next: headers.get("Leat-Next"),
            columns: entries(rows[0] ?? {}).map(([name], i) => ({ name, type: types?.[i] })) });
    }, (error) => show(error.code === "no-row" ? { rows: [], position: null } : { error }));
}

// Returns a function from a query to its result, a new object after each change.
// Old rows remain until new ones arrive, unless `subject` changes.
export function queryRunner(page) {
    let lastKey, scope, result = {};
    return (subject, query) => {
        const text = stringify([subject, query]);
        if (text === lastKey) return result;
        lastKey = text;
        scope?.abort();
        scope = new AbortController();
        const signal = AbortSignal.any([scope.signal, page.signal]);
        result = { ...(query && result.subject === subject && result), subject,
            error: null, loading: !!query };
        if (query) (query.live ? follow : once)(query, (update) => {
            if (!signal.aborted) result = { ...result, error: null, loading: false, ...update };
            redraw();
        }, signal);
        return result;
    };
}

// Returns a function that renders how many rows a result has. If the page shows only a part, the
// statement `kind.counting` counts them, so that a slow count does not delay the rows.
export function rowCounter(page) {
    const here = queryRunner(page), everywhere = queryRunner(page), address = page.api + "/sql";
    let last = { at: 0 };
    return (kind, { position }, { shown, more, isFirst }) => {
        const isDue = !page.query.live || Date.now() - last.at > RECOUNT_MS;
        if (position !== last.position && isDue) last = { position, at: Date.now() };
        const { counting } = kind, subject = stringify([counting, server.shard]);
        const isWhole = isFirst && !more, epoch = [last.at, kind.runs];
        const own = here(subject, !isWhole && counting && { address, body: counting, epoch });
        const all = everywhere(subject, server.shard && kind.isTable && { address, epoch,
            allShards: true, body: { ...counting, merge: "select sum(n) as n from rows" } });
        const total = !own.error && own.rows?.[0].n, rows = plural(shown, "row");
        // The count is from another snapshot, so it is left out if it contradicts the rows.
        const text = isWhole ? rows
            : total > shown ? `${count(shown)} of ${plural(total, "row")}`
            : isFirst ? `First ${rows}` : `${more ? "Next" : "Last"} ${rows}`;
        return [h("b", text), server.shard && !kind.spansShards && ` in shard ${server.shard}`,
            own.error && h("span", { title: own.error.detail },
                own.error.code === "timeout" ? " (counting timed out)" : " (counting failed)"),
            all.error ? " (not all shards could be counted)"
                : all.rows && ` (${count(all.rows[0].n)} in all shards)`];
    };
}

// Downloads a result; for a table, from this page on. The browser streams the export of a named
// query to the disk.
export async function save(kind, { address, body }, format) {
    const name = `${kind.name ?? "rows"}.${format}`;
    const safe = format === "csv" && { spreadsheet: true };
    if (kind.addressOf) {
        const href = kind.addressOf("." + format, !kind.hasOwnSpreadsheet && safe);
        return Object.assign(document.createElement("a"), { href, download: name }).click();
    }
    const sql = kind.next ? kind.sql.replace(/limit \d+(?=( offset \d+)?$)/, "limit -1") : kind.sql;
    const { data, headers } = await request("POST", url(address, safe),
        { ...body, sql, limit: DOWNLOAD_ROWS_MAX },
        { headers: { Accept: MEDIA_TYPES[format], "Content-Type": "application/json" } });
    const truncated = headers.has("Leat-Truncated");
    // The browser has dropped the byte order mark while decoding the text.
    download(truncated ? "truncated-" + name : name, safe ? "\ufeff" + data : data);
    if (truncated) notice("Truncated. Use leat query --all for all rows.");
}
