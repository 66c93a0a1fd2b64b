// Uses every command and query of blog.lua, with the types generated from /openapi.json.
import createClient from "openapi-fetch";
import type { paths } from "./api.js";

declare const process: { argv: string[] };
const [baseUrl, token] = process.argv.slice(2);
const api = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });

// Read-your-writes: each query waits for the position of the last command.
let position: string | undefined;
api.use({
    onRequest({ request }) {
        if (position && request.method === "GET") request.headers.set("Leat-Min-Position", position);
    },
});

type Reply<T> = { data?: T; error?: { error: string; code?: string }; response: Response };

function read<T>({ data, error }: Reply<T>): T {
    if (data === undefined) throw new Error(error?.error);
    return data;
}

/** Returns the id of the entity that has accepted a command. */
function accepted(reply: Reply<{ id: string; position?: string } | { location: string }>): string {
    const result = read(reply);
    if ("location" in result) throw new Error(`not decided yet: see ${result.location}`);
    position = result.position;
    return result.id;
}

function refused(what: string, { response, error }: Reply<unknown>) {
    console.log(`${what}:`, response.status, error?.code);
}

const query = { wait: 60000 };
const to = (id: string) => ({ path: { id }, query });
const register = (name: string) => api.POST("/users", { params: { query }, body: { name } });

const ann = accepted(await register("ann"));
const bob = accepted(await register("bob"));
refused("a second Ann", await register("Ann"));
accepted(await api.POST("/users/{id}/rename", { params: to(ann), body: { me: ann, name: "anna" } }));
accepted(await api.POST("/users/{id}/follow", { params: to(ann), body: { me: bob } }));
const profile = read(await api.GET("/users/{name}", { params: { path: { name: "anna" }, query: { me: bob } } }));
profile satisfies { id: string; name: string; bio: string | null; followers: number; followed: boolean };
console.log("profile:", profile.name, profile.followers, profile.followed);

for (const id of ["wheat", "spelt", "rye"]) {
    const body = { id, me: ann, title: `On ${id}`, body: "Mix and wait.", tags: ["bread"] };
    accepted(await api.POST("/articles", { params: { query }, body }));
}
let after: string | undefined;
do {
    const page = await api.GET("/articles/feed", { params: { query: { me: bob, limit: 2, after } } });
    console.log("feed:", read(page).map((card) => `${card.slug} by ${card.author.name}`).join(", "));
    after = page.response.headers.get("Leat-Next") ?? undefined;
} while (after);

const draft = { title: "Dark rye", body: "Wait longer.", tags: ["bread", "slow"] };
refused("bob edits", await api.POST("/articles/{id}/edit", { params: to("rye"), body: { me: bob, ...draft } }));
accepted(await api.POST("/articles/{id}/edit", { params: to("rye"), body: { me: ann, ...draft } }));
for (const me of [ann, bob, bob]) accepted(await api.POST("/articles/{id}/like", { params: to("rye"), body: { me } }));
accepted(await api.POST("/articles/{id}/like", { params: to("rye"), body: { me: ann, on: false } }));
const rye = read(await api.GET("/articles/{slug}", { params: { path: { slug: "rye" }, query: { me: bob } } }));
rye satisfies { title: string; published: string; author: { name: string }; tags: string[]; likes: number; liked: boolean };
console.log("article:", rye.title, rye.tags.sort().join("+"), rye.likes, rye.liked);

for (const body of ["First.", "How long?"]) {
    accepted(await api.POST("/articles/{id}/comment", { params: to("rye"), body: { me: bob, body } }));
}
accepted(await api.POST("/articles/{id}/retract", { params: to("rye"), body: { me: bob, number: 1 } }));
for (const comment of read(await api.GET("/articles/{slug}/comments", { params: { path: { slug: "rye" } } }))) {
    console.log("comment:", comment.number.toFixed(), comment.author.name, comment.body.trim());
}

refused("bob deletes", await api.POST("/articles/{id}/delete", { params: to("wheat"), body: { me: bob } }));
accepted(await api.POST("/articles/{id}/delete", { params: to("wheat"), body: { me: ann } }));
for (const { tag, articles } of read(await api.GET("/tags"))) {
    const cards = read(await api.GET("/articles", { params: { query: { tag } } }));
    console.log("tag:", tag, articles.toFixed(), cards.map((card) => card.slug).join(", "));
}

for (const { slug, excerpt } of read(await api.GET("/search", { params: { query: { q: "wait lon" } } }))) {
    console.log("found:", slug, excerpt);
}

const csv = read(await api.GET("/q/blog/archive.csv", { parseAs: "text" }));
console.log("export:", csv.trim().split("\n").map((line) => line.split(",")[0]).join(", "));
