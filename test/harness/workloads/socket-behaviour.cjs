// Prints what each use of a socket observes. Held output must not change any of it.
const { AsyncLocalStorage } = require("node:async_hooks");
const { execSync, fork, spawn } = require("node:child_process");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const http2 = require("node:http2");
const net = require("node:net");
const { Readable } = require("node:stream");
const { buffer, text } = require("node:stream/consumers");
const tls = require("node:tls");

const host = "127.0.0.1";
const secure = { key: process.env.KEY, cert: process.env.CERTIFICATE };
const trusting = { host, ca: process.env.AUTHORITY };
const hashOf = (bytes) => createHash("sha1").update(bytes).digest("hex");
const pieces = (count) => Array.from({ length: count }, (_, at) => Buffer.alloc(50_001, at));
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const closed = (socket) => new Promise((done) => socket.on("error", () => {}).on("close", done));

async function listen(server) {
  await once(server.listen(0, host).unref(), "listening");
  return server.address().port;
}

async function pair(isSecure = false) {
  const server = isSecure ? tls.createServer(secure) : net.createServer();
  const client = (isSecure ? tls : net).connect({ ...trusting, port: await listen(server) });
  const [[accepted]] = await Promise.all([
    once(server, isSecure ? "secureConnection" : "connection"),
    once(client, isSecure ? "secureConnect" : "connect"),
  ]);
  return [accepted, client];
}

/** What a TLS server gets from a client that has written before the handshake. */
async function beforeHandshake(options, onSecure) {
  const received = [];
  const server = tls.createServer(secure, (socket) =>
    socket.on("error", () => {}).on("data", (data) => received.push(`${data}`) && socket.end()),
  );
  const ended = once(server, "connection").then(([socket]) => closed(socket));
  const client = tls.connect({ ...options, port: await listen(server) }, () => onSecure(client));
  client.resume().write("secret");
  await Promise.all([closed(client), ended]);
  return received;
}

async function afterChild(ending) {
  const server = net.createServer();
  const script = `const socket = require("net").connect(${await listen(server)}, "${host}", () => {
    process.on("exit", () => socket.write("b")); socket.write("a"); ${ending} })`;
  spawn(process.execPath, ["-e", script], { stdio: "ignore" });
  return text((await once(server, "connection"))[0]);
}

async function overHttp2(server, scheme) {
  server.on("request", async (request, response) => {
    const { remoteAddress, encrypted } = request.socket;
    const { alpnProtocol } = request.stream.session;
    response.setHeader("seen", [remoteAddress, encrypted, alpnProtocol].join());
    Readable.from([await buffer(request), ...pieces(20)]).pipe(response);
  });
  const session = http2.connect(`${scheme}://${host}:${await listen(server)}`, trusting);
  const exchange = async (body) => {
    const stream = session.request({ ":method": "POST" }).end(body);
    const [[{ seen }], bytes] = await Promise.all([once(stream, "response"), buffer(stream)]);
    return [seen, hashOf(bytes)];
  };
  const results = await Promise.all(pieces(3).map(exchange));
  await new Promise((done) => session.close(done));
  return results;
}

const CASES = {
  async "writes before destroy"() {
    const [socket, peer] = await pair();
    const events = [socket.write("a"), socket.write("é", "latin1"), socket.bytesWritten];
    socket.on("error", ({ message }) => events.push(message)).destroy(new Error("ended"));
    return [(await buffer(peer)).toString("hex"), events];
  },
  async "a buffer that is reused after its callback, and a destroy, in TLS"() {
    const [socket, peer] = await pair(true);
    const received = text(peer);
    const reused = Buffer.alloc(2);
    for (const letter of "abc")
      await new Promise((done) => socket.write(reused.fill(letter), done));
    socket.destroy();
    return received;
  },
  async "backpressure, order and the context of callbacks"() {
    const [socket, peer] = await pair();
    const context = new AsyncLocalStorage();
    const contexts = new Set();
    const written = pieces(400);
    let sent = 0;
    const write = () => socket.write(written[sent++], () => contexts.add(context.getStore()));
    context.run("writer", () => {
      while (write());
    });
    const hasPushedBack = sent < written.length;
    const received = buffer(peer);
    await once(socket, "drain");
    Readable.from(written.slice(sent)).pipe(socket);
    return [hasPushedBack, [...contexts], hashOf(await received), socket.bytesWritten];
  },
  async "a timeout"() {
    const [socket, peer] = await pair();
    socket.setTimeout(20, () => socket.end(", late")).write("early");
    return text(peer);
  },
  async "a reset"() {
    const [socket, peer] = await pair();
    socket.write("a");
    socket.resetAndDestroy();
    await once(socket, "close");
    const timer = setInterval(() => peer.write("b"), 1);
    await closed(peer.resume()).finally(() => clearInterval(timer));
    return socket.destroyed;
  },
  async "a write to a peer that has closed"() {
    const [socket, peer] = await pair();
    socket.allowHalfOpen = true;
    peer.destroy();
    const timer = setInterval(() => socket.write("a"), 1);
    const [{ code }] = await once(socket, "error").finally(() => clearInterval(timer));
    return ["EPIPE", "ECONNRESET"].includes(code);
  },
  async "text before a TLS handshake"() {
    const [socket, peer] = await pair();
    peer.write("PROXY");
    const client = tls.connect({ ...trusting, socket: peer }).end("secret");
    await once(socket, "readable");
    const header = `${socket.read(5)}`;
    const result = [header, await text(new tls.TLSSocket(socket, { ...secure, isServer: true }))];
    client.destroy();
    return result;
  },
  "an accepted certificate": () => beforeHandshake(trusting, () => {}),
  "an unknown certificate": () => beforeHandshake({ host }, () => {}),
  "a certificate that the application rejects": () =>
    beforeHandshake(trusting, (client) => client.destroy()),
  async "a synchronous spawn"() {
    const [socket, peer] = await pair();
    socket.write("before");
    execSync("true");
    const bytes = Buffer.alloc(10);
    const length = fs.readSync(peer._handle.fd, bytes);
    for (const one of [socket, peer]) one.destroy();
    return bytes.toString("utf8", 0, length);
  },
  "process.exit": () => afterChild("process.exit()"),
  "an uncaught exception": () => afterChild("throw new Error()"),
  "a signal to itself": () => afterChild("process.kill(process.pid)"),
  async "process.exit after writes in two turns, in TLS"() {
    const server = tls.createServer(secure);
    const options = JSON.stringify({ ...trusting, port: await listen(server) });
    const script = `const socket = require("tls").connect(${options}).once("data", () =>
      socket.write("a", () => setImmediate(() => socket.write("b", () => process.exit()))))`;
    spawn(process.execPath, ["-e", script], { stdio: "ignore" });
    const [socket] = await once(server, "secureConnection");
    socket.write("begin");
    return text(socket);
  },
  "an unreferenced socket": () => afterChild("socket.unref()"),
  async "a socket that is sent to a child"() {
    const [socket, peer] = await pair();
    const child = fork(__filename);
    await once(child, "message");
    socket.write("parent, ");
    child.send("", socket);
    block(100);
    return text(peer);
  },
  async "a socket that is the output of a child"() {
    const [socket, peer] = await pair();
    socket.write("parent, ");
    spawn("echo", ["child"], { stdio: ["ignore", socket, "ignore"] });
    block(100);
    socket.destroy();
    return text(peer);
  },
  async "pipelined requests, and a client that has ended"() {
    const server = http.createServer((request, response) => {
      response.sendDate = false;
      response.end(request.url);
    });
    const requests = ["/a", "/b"].map((url) => `GET ${url} HTTP/1.1\r\nHost: a\r\n\r\n`);
    return text(net.connect(await listen(server), host).end(requests.join("")));
  },
  "HTTP/2": () => overHttp2(http2.createServer(), "http"),
  "HTTP/2 in TLS": () => overHttp2(http2.createSecureServer(secure), "https"),
};

async function main() {
  for (const [name, run] of Object.entries(CASES))
    console.log(`result ${name}: ${JSON.stringify(await run())}`);
  console.log("finished");
}

if (process.send) process.once("message", (_, socket) => socket.end("child")).send("ready");
else void main();
