// SPDX-License-Identifier: Apache-2.0
//
// The texts that the Data page writes: the statement for a page of a table, and a named query.
import { readTime } from "./format.js";

export const PAGE_ROWS = 100;
const NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/;
const quote = (text, mark) => mark + String(text).replaceAll(mark, mark + mark) + mark;
const name = (text) => quote(text, '"');

function literal(value, type) {
    if (type === "blob" && /^([a-z\d+/]{4})*([a-z\d+/]{2}[a-z\d+/=]=)?$/i.test(value)) {
        const digits = (c) => c.charCodeAt().toString(16).padStart(2, 0);
        return `x'${atob(value).replace(/[^]/g, digits)}'`;
    }
    return typeof value !== "string" && NUMBER.test(value) ? String(value) : quote(value, "'");
}

// "x", "=x", "!=x", "<x", ">=x", "x*", "null" or "!=null". After "=" all is meant as it is written.
function filter({ name: column, type }, text) {
    const [, sign, rest] = /^(=|(?:!=|[<>]=?) *|)([^]*)/.exec(text), c = name(column);
    if (rest === "null" && sign !== "=") return `${c} is ${sign && "not "}null`;
    if (!sign && rest.includes("*")) return `${c} like ${
        literal(rest.replace(/[%_^]/g, "^$&").replaceAll("*", "%"))} escape '^'`;
    const value = literal(type === "time" && readTime(rest) || rest, type);
    const isNumber = NUMBER.test(rest) && !/text|blob/.test(type);
    if (isNumber && type === "any" && sign.length < 2 && !/[<>]/.test(sign))
        return `${c} in (${rest}, ${value})`;
    return `${c} ${sign.trim() || "="} ${isNumber ? rest : value}`;
}

// The rows that follow the one with these values. Null sorts first. A real is a parameter, since
// SQLite may read its digits as a neighbour.
function following([column, ...more], [value, ...values], down, params) {
    const c = name(column.name), tie = more[0] && following(more, values, down, params);
    if (value == null) return `(${c} is ${down ? "null and" : "not null or"} ${tie ?? 0})`;
    const isReal = typeof value !== "string" && /\d[.e]/.test(value), sign = down ? "<" : ">";
    const v = isReal ? ":after" + more.length : literal(value, column.type);
    if (isReal) params[v.slice(1)] = String(value);
    return `(${tie ? `${c} ${sign}= ${v} and (${c} ${sign} ${v} or ${tie})` : `${c} ${sign} ${v}`}${
        down && !column.key ? ` or ${c} is null` : ""})`;
}

// One page of a table of the schema. `after` is what `next` made of the last row before it.
export function browse(table, query, after) {
    const down = query.sort?.[0] === "-", params = {}, keyed = table.key.length > 0;
    const order = [...new Set([query.sort?.slice(+down), ...table.key])].flatMap((wanted) =>
        table.columns.filter((c) => c.name === wanted)
            .map((c) => ({ ...c, key: table.key.includes(wanted) })));
    const where = table.columns.flatMap((c) =>
        (query["f." + c.name] ? filter(c, query["f." + c.name]) : []));
    const filtered = where.length > 0, skipped = !keyed && +after?.[0] || 0;
    if (keyed && after) where.push(following(order, after, down, params));
    const sql = [`select * from ${name(table.name)}`, where[0] && "where " + where.join(" and "),
        order[0] && "order by " + order.map((c) => name(c.name) + (down ? " desc" : "")).join(", "),
        "limit " + (PAGE_ROWS + 1), skipped && "offset " + skipped].filter(Boolean).join(" ");
    return { sql, params, filtered,
        next: (row) => (keyed ? order.map((c) => row[c.name]) : [skipped + PAGE_ROWS]) };
}

// Finds parameters and line ends, and passes over what is quoted or a comment.
const PIECES = /'[^']*'|"[^"]*"|--.*|\/\*[^]*?\*\/|[:@$]([a-z_]\w*)|\n */gi;

export const parameters = (sql) =>
    [...new Set([...sql.matchAll(PIECES)].flatMap((found) => found[1] ?? []))];

// A named query's statement without its margin. A field cannot say null, so that is written in.
export const forEditing = (sql, values) => sql.replace(PIECES, (piece, p) =>
    (values[p] === null ? "null" : piece.replace(RegExp("^\n" + /^ */.exec(sql)), "\n"))).trim();

export const guessType = (text) => (/^-?(0|[1-9]\d*)$/.test(text) ? "integer"
    : /^-?\d+\.\d+$/.test(text) ? "real" : /^\d{4}-\d\d-\d\d/.test(text) ? "time" : "text");

const LUA_WORDS = "and break do else elseif end false for function goto if in local nil not or " +
    "repeat return then true until while";

// The declaration for a job file. `types` has pairs of a parameter and its type.
export function declaration(called, sql, types) {
    const params = types.map(([p, type]) =>
        `${LUA_WORDS.split(" ").includes(p) ? `["${p}"]` : p} = ${JSON.stringify(type)}`);
    const indented = sql.trim().replace(PIECES, (piece) => piece.replace(/^\n/, "\n    "));
    let level = "";
    while (sql.includes(`]${level}]`)) level += "=";
    return `query ${JSON.stringify(called)} {\n${
        params[0] ? `  params = { ${params.join(", ")} },\n` : ""
    }  sql = [${level}[\n    ${indented}\n  ]${level}],\n}`;
}
