// SPDX-License-Identifier: Apache-2.0
//
// The HTTP API client. A failed request throws an Error with the fields of the problem response; if
// there was no response, it has a `detail` but no `status`.
import { redraw } from "./parts/html.js";
import { parse, stringify } from "./parts/json.js";

const RETRY_MS = 2000;

// `epoch` is incremented to invalidate cached responses. `principal` is unset on a server without
// authentication, and null until the user has logged in. `shard` is set on a shard's pages.
export const server = { canWrite: false, epoch: 0 };

export const at = (texts, ...inserts) => String.raw(texts, ...inserts.map(encodeURIComponent));

export function url(path, query) {
    const pairs = Object.entries(query ?? {}).filter(([, value]) => (value ?? "") !== "");
    return pairs.length ? `${path}?${pairs.map(([n, v]) => at`${n}=${v}`).join("&")}` : path;
}

function noResponse(error) {
    if (error.name !== "AbortError") error.detail = "The server is not responding.";
    throw error;
}

async function read(response) {
    const text = await response.text().catch(noResponse);
    return /[/+]json/.test(response.headers.get("Content-Type")) ? parse(text) : text;
}

// On a shard's pages, a request about the job goes to that shard, unless it has `allShards` or
// names a shard.
async function send(address, { allShards, ...options }) {
    if (server.shard && !allShards && /^\/v1\/jobs\/(?!.*(reload$|[?&]shard=))/.test(address))
        address += `${/\?/.test(address) ? "&" : "?"}shard=${server.shard}`;
    const response = await fetch(address, options).catch(noResponse), { status } = response;
    if (response.ok) return response;
    if (status === 401) server.canWrite = false;
    const problem = await read(response);
    const detail = problem.detail ?? problem.error ?? `The server returned ${status}.`;
    throw Object.assign(new Error(detail), problem, { detail, status });
}

function headersFor(method) {
    const headers = method === "GET" ? {} : { "Content-Type": "application/json" };
    headers.Accept = "application/json, application/problem+json";
    if (sessionStorage.token) headers["Leat-Token"] = sessionStorage.token;
    return headers;
}

export async function request(method, address, body, options) {
    const response = await send(address,
        { method, headers: headersFor(method), body: body && stringify(body), ...options });
    return { data: await read(response), headers: response.headers, status: response.status };
}

// Reads the first rows of a query's result, and cancels the transfer if there are `more`.
export async function firstRows({ address, body, allShards }, { rowsMax, charsMax }, signal) {
    const method = body ? "POST" : "GET", Accept = "application/x-ndjson, application/problem+json";
    const response = await send(address, { method, signal, allShards,
        headers: { ...headersFor(method), Accept }, body: body && stringify(body) });
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    const rows = [], { headers } = response;
    for (let rest = "", chars = 0; ;) {
        const { value = "\n", done } = await reader.read().catch(noResponse);
        const lines = (rest + value).split("\n");
        rest = lines.pop();
        for (const text of lines.filter(Boolean)) {
            if (rows.length === rowsMax || chars > charsMax) {
                reader.cancel().catch(() => {});
                return { rows, headers, more: true };
            }
            chars += text.length;
            rows.push(parse(text));
        }
        if (done) return { rows, headers, more: false };
    }
}

export async function change(method, address, body, moreHeaders) {
    const headers = { ...headersFor(method), ...moreHeaders };
    try {
        return (await request(method, address, body, { headers })).data;
    } finally {
        server.epoch++;
        redraw();
    }
}

// The channel on which tabs share the session token; null requests it.
const tabs = new BroadcastChannel("session");

// Asks who is logged in, and adopts the session token if it is valid.
async function checkSession(token = "") {
    const { data } = await request("GET", "/v1/session", null, { headers: { "Leat-Token": token } })
        .catch((error) => (error.status === 401 ? { data: { principal: null } }
            : Promise.reject(error)));
    const valid = data.session ?? data.may_change;
    if (valid) sessionStorage.token = token;
    // The page must not keep what another user has loaded.
    if (data.principal && "principal" in server && data.principal !== server.principal)
        location.reload();
    else if (valid || token === (sessionStorage.token ?? ""))
        Object.assign(server, { canWrite: data.may_change, principal: data.principal, valid });
    redraw();
}

tabs.onmessage = ({ data: token }) => {
    if (token) checkSession(token).catch(() => {});
    else if (server.valid) tabs.postMessage(sessionStorage.token);
};

// Starts a session with a code from `leat console` or, without a code, checks for a session.
export async function login(code) {
    try {
        if (code)
            sessionStorage.token = (await request("POST", "/v1/session", { code })).data.token;
    } finally {
        await checkSession(sessionStorage.token);
        tabs.postMessage(server.valid ? sessionStorage.token : null);
    }
}

// Starts a session with a user's password or, without a user, with a token.
export async function loginWith({ user, secret }) {
    const pair = String.fromCharCode(...new TextEncoder().encode(`${user}:${secret}`));
    const headers = { "Content-Type": "application/json",
        Authorization: user ? `Basic ${btoa(pair)}` : `Bearer ${encodeURI(secret.trim())}` };
    await login((await request("POST", "/v1/session/codes", {}, { headers })).data.code);
}

async function* events(response) {
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", chunk; (chunk = (await reader.read().catch(noResponse)).value); redraw()) {
        const blocks = (rest + chunk).split("\n\n");
        rest = blocks.pop();
        yield blocks.map((block) => {
            const event = {};
            for (const [, name, text] of block.matchAll(/(?:^|\n)(\w+): ?([^\n]*)/g))
                event[name] = (event[name] ?? "") + text;
            return event;
        }).filter((event) => event.data);
    }
}

// Calls on[event](data, id) for each Server-Sent Event, and returns a stop function. Unless `once`
// is set, the stream reconnects automatically, and disconnects while the tab is hidden.
export function stream(address, on, { signal, once, body } = {}) {
    const headers = { Accept: "text/event-stream" }, scope = new AbortController();
    const options = { headers, ...(body && { method: "POST", body: stringify(body) }) };
    let attempt, timer;
    if (body) headers["Content-Type"] = "application/json";
    async function connect() {
        if (body && sessionStorage.token) headers["Leat-Token"] = sessionStorage.token;
        attempt?.abort();
        clearTimeout(timer);
        if (document.hidden && !once) return;
        attempt = new AbortController();
        const ended = AbortSignal.any([attempt, scope].map((c) => c.signal).concat(signal ?? []));
        try {
            for await (const batch of events(await send(address, { ...options, signal: ended }))) {
                for (const { event, data, id } of batch) {
                    if (id) headers["Last-Event-ID"] = id;
                    if (!ended.aborted) on[event]?.(parse(data), id);
                }
            }
        } catch (error) {
            if (ended.aborted) return;
            if (!error.detail) throw error;
            on.error?.(error);
            if (error.status < 500) scope.abort();
        }
        if (once) on.close?.();
        else timer = setTimeout(connect, RETRY_MS);
        redraw();
    }
    if (!once) document.addEventListener("visibilitychange", connect, { signal: scope.signal });
    signal?.addEventListener("abort", () => scope.abort());
    connect();
    return () => scope.abort();
}
