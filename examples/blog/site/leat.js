// A client of leat for browsers, without dependencies. `token` returns the user's current JWT.
export function connect(base, token) {
    let position; // of the last command; queries wait for it, so users read their own writes

    // Throws an error with leat's `status` and `code` unless the request succeeds.
    async function call(path, options = {}) {
        const headers = { Authorization: `Bearer ${await token()}`, ...options.headers };
        const response = await fetch(base + path, { ...options, headers });
        if (response.ok) return response;
        const { detail = response.statusText, code } = await response.json().catch(() => ({}));
        throw Object.assign(new Error(detail), { status: response.status, code });
    }

    async function query(path, params = {}, signal) {
        const headers = position ? { "Leat-Min-Position": position } : {};
        return (await call(`${path}?${new URLSearchParams(params)}`, { headers, signal })).json();
    }

    async function send(path, params) {
        const headers = { "Content-Type": "application/json" };
        let response = await call(path, { method: "POST", headers, body: JSON.stringify(params) });
        while (response.status === 202) response = await call(response.headers.get("Location"));
        const result = await response.json();
        position = result.position ?? position;
        return result;
    }

    // Yields the rows of a live query whenever they change. It reconnects when the stream ends, and
    // throws if leat refuses the request. Leaving the loop closes the stream, and so does `signal`.
    async function* watch(path, signal) {
        const options = { headers: { Accept: "text/event-stream" }, cache: "no-store", signal };
        while (!signal?.aborted) {
            try {
                let rows;
                for await (const { event, data } of events(await call(path, options))) {
                    if (event === "rows") yield rows = data;
                    if (event === "diff") {
                        const pool = [...rows, ...data.added, ...data.changed];
                        yield rows = data.order.flatMap(([start, n]) => pool.slice(start, start + n));
                    }
                }
            } catch (error) {
                if (error.status < 500) throw error;
            }
            await new Promise((resolve) => setTimeout(resolve, 1000));
        }
    }

    return { query, send, watch };
}

// Parses leat's Server-Sent Events. EventSource would do that, but it cannot send a token.
async function* events(response) {
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    const field = (block, name) => block.split("\n").filter((line) => line.startsWith(name))
        .map((line) => line.slice(name.length)).join("\n");
    let rest = "";
    try {
        for (let piece; !(piece = await reader.read()).done; ) {
            const blocks = (rest + piece.value).split("\n\n");
            rest = blocks.pop();
            for (const block of blocks) {
                const data = field(block, "data: ");
                if (data) yield { event: field(block, "event: "), data: JSON.parse(data) };
            }
        }
    } finally {
        await reader.cancel();
    }
}
