// SPDX-License-Identifier: Apache-2.0
// Asserts the types of job.lua at compile time, then sends a command and reads its effect.
import createClient, { type MethodResponse } from "openapi-fetch";
import type { paths } from "./api.js";

declare const process: { argv: string[] };
const [baseUrl, token] = process.argv.slice(2);
const api = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });

type Query = Extract<keyof paths, `/q/blog/${string}`>;
type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
function returns<Q extends Query, T>(_: Equal<MethodResponse<typeof api, "get", Q>, T>) {}

returns<"/q/blog/article", {
    id: string; at: string; draft: boolean;
    author: { name: string; bio: string | null }; tags: string[];
}>(true);
returns<"/q/blog/authors", {
    author: string; n: number; latest: string; price: string | null;
}[]>(true);
returns<"/q/blog/nested", {
    articles: { at: string; draft: boolean; price: string | null }[]; first: { at: string } | null;
}[]>(true);
returns<"/q/blog/feed", { id: string; at: string }[]>(true);
returns<"/q/blog/visits", { page: string; n: number }[]>(true);
returns<"/q/blog/tagged", { id: string; tag: string | null; label: string }[]>(true);
returns<"/q/blog/total", { n: number; latest: string | null }[]>(true);
returns<"/q/blog/merged", { tag: string; n: number }[]>(true);
returns<"/q/blog/names", { name: string; n: number | null }[]>(true);
returns<"/q/blog/levels", { id: string; depth: number }[]>(true);
returns<"/q/blog/names.csv", string>(true);
// @ts-expect-error: the assertion notices a missing null
returns<"/q/blog/total", { n: number; latest: string }[]>(true);

export async function onlyCompiled() {
    await api.GET("/articles/feed", { params: { query: { limit: 10, after: "cursor" } } });
    // @ts-expect-error: the tag is required
    await api.POST("/articles", { body: { author: "ann" } });
}

const sent = await api.POST("/articles", {
    body: { author: "ann", tag: "green" },
    params: { query: { wait: 50000 } },
});
if (sent.error) throw new Error(sent.error.error);
if ("location" in sent.data) throw new Error("the command is still pending");

const { data, error } = await api.GET("/articles/{id}", {
    params: { path: { id: sent.data.id }, header: { "Leat-Min-Position": sent.data.position } },
});
if (error) throw new Error(error.error);
console.log(data.author.name.toUpperCase(), data.tags.join());
