// The blog's page. It is static, and calls leat directly with the user's token.
import { connect } from "./leat.js";

const LEAT = "http://127.0.0.1:8080";
const PROVIDER = "http://127.0.0.1:9000";

const $ = (id) => document.getElementById(id);
const leat = connect(LEAT, () => sessionStorage.token);

// Strings among the children become text nodes, so what users have written is never markup.
function element(tag, properties, ...children) {
    const made = Object.assign(document.createElement(tag), properties);
    made.append(...children);
    return made;
}

function report(error) {
    if (error.name === "AbortError") return;
    if (error.status === 401) sessionStorage.removeItem("token");
    $("problem").textContent = error.status === 401 ? "Please sign in again." : error.message;
}

function send(path, params) {
    $("problem").textContent = "";
    return leat.send(path, params);
}

// Signing in. A real site uses its provider's library, with OAuth's authorization code flow and PKCE.
$("sign-in").onclick = () => {
    sessionStorage.state = crypto.randomUUID();
    location.assign(`${PROVIDER}/?state=${sessionStorage.state}`);
};

// Returns the id of the signed-in user, for display: leat takes it from the token itself.
function signedInUser() {
    const returned = new URLSearchParams(location.hash.slice(1));
    if (returned.get("state") === sessionStorage.state) sessionStorage.token = returned.get("access_token");
    history.replaceState(null, "", location.pathname);
    const payload = sessionStorage.token?.split(".")[1].replaceAll("-", "+").replaceAll("_", "/");
    return payload && JSON.parse(atob(payload)).sub;
}

// Search as you type. Aborting the previous request keeps a late response from replacing a newer one.
let searching;
$("search").oninput = ({ target }) => {
    searching?.abort();
    searching = new AbortController();
    leat.query("/search", { q: target.value }, searching.signal).then((rows) => {
        // An excerpt is HTML: leat has escaped the text, and added only <mark>.
        $("found").replaceChildren(...rows.map(({ title, excerpt }) =>
            element("li", {}, element("b", {}, title), ": ", element("span", { innerHTML: excerpt }))));
    }).catch(report);
};

$("write").onsubmit = (event) => {
    event.preventDefault();
    const form = event.target;
    send("/articles", { ...Object.fromEntries(new FormData(form)), tags: [] }).then(() => form.reset(), report);
};

function button(label, path) {
    return element("button", { onclick: () => send(path, {}).catch(report) }, label);
}

// Keeps a list equal to the first page of a query. `action` returns what follows an article's title.
async function list(id, path, action) {
    const card = (a) => element("li", {}, element("b", {}, a.title), ` by ${a.author.name}, likes: ${a.likes} `, action(a));
    for await (const rows of leat.watch(path)) $(id).replaceChildren(...rows.map(card));
}

async function start(me) {
    await send("/users", { name: me }).catch((error) => {
        if (error.code !== "exists") throw error;
    });
    $("user").textContent = `Signed in as ${me}.`;
    document.querySelector("main").hidden = false;
    const like = ({ slug }) => button("Like", `/articles/${slug}/like`);
    const follow = ({ author }) =>
        author.id === me ? "" : button(`Follow ${author.name}`, `/users/${encodeURIComponent(author.id)}/follow`);
    await Promise.all([list("feed", "/articles/feed", like), list("latest", "/articles", follow)]);
}

const me = signedInUser();
if (me) start(me).catch(report);
