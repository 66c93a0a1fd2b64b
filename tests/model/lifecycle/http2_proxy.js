// SPDX-License-Identifier: Apache-2.0
// A reverse proxy that accepts only HTTP/2. It runs until its standard input ends.
//
// Usage: node http2_proxy.js TLS_DIRECTORY HOST PORT RECEIVER_PORT
const fs = require("fs"), http2 = require("http2"), https = require("https");

const [directory, host, ownPort, port] = process.argv.slice(2);
const read = (name) => fs.readFileSync(`${directory}/${name}`);
const agent = new https.Agent({ ca: read("ca.pem"), keepAlive: true });

function forward(request, response) {
    const fields = Object.entries(request.headers).filter(([name]) => !name.startsWith(":"));
    const headers = Object.fromEntries(fields);
    const options = { agent, host, port, headers, method: request.method, path: request.url };
    const sent = https.request(options, (reply) => {
        response.statusCode = reply.statusCode;
        reply.pipe(response);
    });
    request.pipe(sent.on("error", () => response.destroy()));
}

http2.createSecureServer({ key: read("server.key"), cert: read("server.pem") }, forward)
    .listen(ownPort, host, () => console.log("ready"));
process.stdin.on("end", () => process.exit()).resume();
