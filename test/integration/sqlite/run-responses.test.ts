import { once } from "node:events";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { createServer, get } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { type AddressInfo, connect, createServer as createNetServer, type Socket } from "node:net";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { describe, expect, it, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { clusterEnvironments, type EmbeddedMode } from "../../harness/embedded-cluster.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { Server } from "../../harness/served.ts";
import { isRunning, Machine, POLLS, Program } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const host = "127.0.0.1";
const workload = (name: string) => path.join(ROOT, "test/harness/workloads", name);
const APPLICATION = ["node", workload("held-application.cjs")];
const { key, certificate, authority: ca } = await issueCertificate(await makeAuthority("ca"), "a");
const SETTINGS = {
  NORNICDB_FILES: "data",
  ...{ KEY: key, CERTIFICATE: certificate, AUTHORITY: ca },
  WS: path.join(ROOT, "node_modules/ws"),
};

type Client = (address: string, name: string, onByte: () => void) => unknown;

const ignore = () => {};
const overSocket = (socket: Socket, name: string, onByte: () => void) =>
  socket.on("error", ignore).once("data", onByte).write(name);
const overHttp: Client = (port, name, onByte) =>
  overSocket(connect(+port, host), `GET /${name} HTTP/1.1\r\nHost: a\r\n\r\n`, onByte);
const overUnixSocket: Client = (file, name, onByte) => overSocket(connect(file), name, onByte);
const overHttp2 =
  (scheme: string): Client =>
  (port, name, onByte) =>
    connectHttp2(`${scheme}://${host}:${port}`, { ca })
      .on("error", ignore)
      .request({ ":path": `/${name}` })
      .on("error", ignore)
      .once("response", onByte);

/** By the name of the application's listener. */
const CLIENTS: Readonly<Record<string, Client>> = {
  http: overHttp,
  h2c: overHttp2("http"),
  h2: overHttp2("https"),
  tls: (port, name, onByte) => overSocket(connectTls({ host, port: +port, ca }), name, onByte),
  unix: overUnixSocket,
  passed: overUnixSocket,
  descriptor: overUnixSocket,
  websocket(port, name, onByte) {
    const socket = new WebSocket(`ws://${host}:${port}`).on("error", ignore);
    socket.on("open", () => socket.send(name)).once("message", onByte);
  },
  async fetch(port, name, onByte) {
    const called = createServer(onByte).listen(0, host);
    onTestFinished(() => void called.close());
    await once(called, "listening");
    overSocket(connect(+port, host), `${name} ${(called.address() as AddressInfo).port}`, ignore);
  },
  worker: overHttp,
  child: overHttp,
};

async function machinesOf(mode: EmbeddedMode, settings = {}): Promise<Machine[]> {
  const all = { ...SETTINGS, SOCKETS: scratchDirectory(), ...settings };
  return (await clusterEnvironments(mode, all)).map((env) => new Machine(env));
}

/** Waits for an instance that has the listener. */
function listenerOf(machines: readonly Machine[], name: string) {
  const find = async () =>
    machines
      .map((machine) => ({ machine, address: machine.current.printed(`listens ${name}`)[0] }))
      .find(({ address }) => address !== undefined);
  return until(`an instance listens for ${name}`, find, POLLS);
}

/** Kills the leader at the client's first byte of each protocol, and starts it without its files. */
async function killAtFirstBytes(machines: readonly Machine[], command: readonly string[]) {
  for (const machine of machines) machine.run(command);
  for (const [name, request] of Object.entries(CLIENTS)) {
    const { machine, address } = await listenerOf(machines, name);
    await new Promise((done) =>
      request(address, name, () => done(machine.current.signal("SIGKILL"))),
    );
    rmSync(machine.at("data"), { recursive: true });
    machine.run(command);
    const successor = (await listenerOf(machines, "http")).machine;
    expect.soft(successor.current.printed("stored")[0].split(",")).toContain(name);
  }
}

/** Whether a response arrives while the node is suspended. A held one arrives afterwards. */
async function respondsWithoutNode(machine: Machine, name: string): Promise<boolean> {
  const { address } = await listenerOf([machine], "http");
  machine.current.child.kill("SIGSTOP");
  const response = fetch(`http://${host}:${address}/${name}`).then((one) => one.text());
  await until("the file is written", async () => existsSync(machine.at(`data/${name}`)));
  const early = await Promise.race([response, sleep(1_000)]);
  machine.current.child.kill("SIGCONT");
  expect(await response).toBe(name);
  return early === name;
}

for (const mode of ["standalone", "raft", "ha_standby"] as const) {
  const options = { ...repetition(mode !== "standalone"), timeout: 300_000 };
  it(
    `HO-1 a kill at the first byte of any protocol loses no file, in ${mode}`,
    options,
    async () => {
      const settings = mode === "ha_standby" ? { NORNICDB_CLUSTER_HA_SYNC_MODE: "sync" } : {};
      const machines = await machinesOf(mode, settings);
      await killAtFirstBytes(machines, APPLICATION);
    },
  );
}

it("HO-3 sockets behave as without the preload", async () => {
  const command = ["node", workload("socket-behaviour.cjs")];
  const [machine] = await machinesOf("standalone");
  const plain = new Program(command, machine.directory, SETTINGS);
  const held = machine.run(command);
  expect([await plain.exited, plain.lines.at(-1)], plain.err).toEqual([0, "finished"]);
  expect([await held.exited, held.lines], held.err).toEqual([0, plain.lines]);
});

it("HO-1 with its node suspended, an instance writes to a child, but not to a socket that it has opened by its descriptor", async () => {
  const [machine] = await machinesOf("standalone");
  machine.run(APPLICATION);
  const { address: port } = await listenerOf([machine], "pipe");
  const { address: file } = await listenerOf([machine], "descriptor");
  machine.current.child.kill("SIGSTOP");
  overSocket(connect(+port, host), "piped\n", ignore);
  const response = new Promise<void>((done) => overUnixSocket(file, "opened", done));
  for (const name of ["piped", "opened"])
    await until(`${name} is written`, async () => existsSync(machine.at(`data/${name}`)));
  const early = await Promise.race([response, sleep(1_000)]);
  machine.current.child.kill("SIGCONT");
  expect([early, `${await response}`]).toEqual([undefined, "opened"]);
});

it("HO-7 a response waits for the writes that have begun", requires("linux"), async () => {
  const [machine] = await machinesOf("standalone", { UV_THREADPOOL_SIZE: "1" });
  const command = ["node", workload("unawaited-writes.cjs")];
  const names = ["stream", "descriptor", "callback", "promise", "blocked"];
  machine.run(command);
  for (const name of names) {
    const { address } = await listenerOf([machine], "http");
    await new Promise((done) =>
      overHttp(address, name, () => done(machine.current.signal("SIGKILL"))),
    );
    rmSync(machine.at("data"), { recursive: true });
    machine.run(command);
  }
  await listenerOf([machine], "http");
  const stored = names.map((name) => machine.at(`data/${name}`)).filter(existsSync);
  expect(stored.map((file) => readFileSync(file, "utf8"))).toEqual(Array(4).fill("abc"));
});

it("HO-2 HO-6 an instance whose node is suspended does not respond, and none of it outlives its successor's start", {
  ...requires("linux"),
}, async () => {
  const machines = await machinesOf("raft");
  const daemon = `setsid sh -c 'echo daemon $$; exec sleep 600' & exec "$@"`;
  for (const machine of machines) machine.run(["sh", "-c", daemon, "sh", ...APPLICATION]);
  onTestFinished(() => {
    const daemons = machines.flatMap(({ runs }) => runs.flatMap((run) => run.printed("daemon")));
    for (const pid of daemons.map(Number).filter(isRunning)) process.kill(pid, "SIGKILL");
  });
  const { machine: old, address } = await listenerOf(machines, "http");
  old.current.child.kill("SIGSTOP");
  const outcome = once(get({ host, port: address, path: "/late" }), "response").then(
    () => "acknowledged",
    ({ code }) => code,
  );
  const others = machines.filter((one) => one !== old);
  await listenerOf(others, "http");
  expect(readFileSync(old.at("data/late"), "utf8")).toBe("late");
  old.current.child.kill("SIGCONT");
  expect(await outcome).toBe("ECONNRESET");
  await until("the daemon has ended", async () => !isRunning(+old.current.printed("daemon")[0]));
});

it("HO-1 with NORNICDB_FILES_SYNC_MODE=async, a response does not wait for the node", async () => {
  const [machine] = await machinesOf("standalone", { NORNICDB_FILES_SYNC_MODE: "async" });
  machine.run(APPLICATION);
  expect(await respondsWithoutNode(machine, "a")).toBe(true);
});

it("HO-1 the first instance on the data of 0.9.0 holds its output", async () => {
  const machine = new Machine({ ...SETTINGS, SOCKETS: scratchDirectory() });
  unpackReleased("f225e28f", "files", machine.directory);
  machine.run(APPLICATION);
  expect(await respondsWithoutNode(machine, "first")).toBe(false);
});

it("HO-3 a write whose callback has run arrives, although its worker or child is then ended", async () => {
  const received: string[] = [];
  const server = createNetServer((socket) =>
    socket.on("error", ignore).on("data", (text) => received.push(`${text}`)),
  ).listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const [machine] = await machinesOf("standalone");
  const { port } = server.address() as AddressInfo;
  machine.write(
    "app.cjs",
    `const { Worker, parentPort } = require("worker_threads");
    const name = process.argv[2];
    const ended = (one, end) => new Promise((done) => one.on("message", end).on("exit", done));
    async function main() {
      for (const name of ["a", "b", "c"]) {
        const worker = new Worker(__filename, { argv: [name] });
        await ended(worker, () => worker.terminate());
      }
      const child = require("child_process").fork(__filename, ["d"]);
      await ended(child, () => child.kill("SIGKILL"));
      new Worker(__filename, { argv: ["e"] }).on("message", () => process.exit());
    }
    if (name === undefined) main();
    else {
      const socket = require("net").connect(${port}, "${host}", () => {
        require("fs").writeFileSync("data/" + name, name);
        socket.write(name, () => (parentPort ? parentPort.postMessage(1) : process.send(1)));
      });
    }`,
  );
  machine.write("data/first", "");
  expect(await machine.run(["node", "app.cjs"]).exited, machine.current.err).toBe(0);
  await until("the last write arrives", async () => received.includes("e"));
  expect(received.join()).toBe("a,b,c,d,e");
});

describe("a server without the preload", requires("linux"), () => {
  const FILES = {
    "server.cjs": `require("http").createServer().listen(process.env.PORT, "${host}", () => console.log("listens"))`,
    "beside.cjs": `require("net").createServer().listen(0, "${host}");`,
    "native.cjs": `const handle = require("net")._createServerHandle("${host}", 0, 4);
      handle.onconnection = () => {}; handle.listen(1); require("./server.cjs");`,
    // As a release of Node.js would, in which the hooked method has another name.
    "renamed.cjs": `const { prototype } = require("net").Socket, write = prototype._writeGeneric;
      prototype._write = function (...args) { write.call(this, false, ...args); };
      prototype._writev = function (chunks, done) { write.call(this, true, chunks, "", done); };
      delete prototype._writeGeneric;`,
    "manager.cjs": `const { fork, execFileSync } = require("child_process");
      const env = { NODE_OPTIONS: "--max-old-space-size=512", PORT: process.env.PORT };
      const read = ["-p", "process.env.NODE_OPTIONS"];
      console.log("options", execFileSync(process.execPath, read, { env, encoding: "utf8" }));
      require("inspector").open(0, "${host}");
      new (require("worker_threads").Worker)("./beside.cjs", { env: {} }).on("online", () => fork("server.cjs", { env }));`,
  };
  const REPLACED = "NODE_OPTIONS=--max-old-space-size=512 node server.cjs";

  async function singleVoter(): Promise<Server> {
    const [env] = await clusterEnvironments("raft", { NORNICDB_FILES: "data" });
    const [own] = env.NORNICDB_CLUSTER_RAFT_PEERS.split(",");
    return Server.create({ ...env, NORNICDB_CLUSTER_RAFT_PEERS: own }, FILES);
  }

  async function expectServing(server: Server, script: string): Promise<void> {
    await server.run(["sh", "-c", script]).prints("listens");
    await server.serves();
  }

  it("HO-5 is ended in a replicated mode, unless the mode is async", async () => {
    const server = await singleVoter();
    const causes = {
      [`node beside.cjs & ${REPLACED}`]: "its NODE_OPTIONS or its environment was replaced",
      "node native.cjs": "through a native module",
      'NODE_OPTIONS="-r ./renamed.cjs $NODE_OPTIONS" node server.cjs': `on Node.js ${process.version}`,
    };
    for (const [script, cause] of Object.entries(causes)) {
      const run = server.run(["sh", "-c", script]);
      await run.prints(cause);
      expect(run.err).toMatch(/command was ended \(node \w+\.cjs \(process \d+\) listens on port/);
      expect(await server.passes("/serving")).toBe(false);
      await run.signal("SIGTERM");
    }
    Object.assign(server.settings, { NORNICDB_FILES_SYNC_MODE: "async" });
    await expectServing(server, REPLACED);
  });

  it("HO-8 gets it back from a parent that replaces its environment", async () => {
    const server = await singleVoter();
    await expectServing(server, "node manager.cjs");
    expect(server.current.printed("options")[0]).toMatch(
      /register\.cjs" --max-old-space-size=512$/,
    );
    expect(await server.ctl("doctor")).not.toContain("files_unheld");
    expect(server.current.err).not.toContain("was ended");
  });

  it("HO-5 serves standalone, and doctor names it", async () => {
    const server = await Server.create({ NORNICDB_FILES: "data" }, FILES);
    await expectServing(server, REPLACED);
    expect(await server.ctl("doctor")).toMatch(
      /node server\.cjs .* without the preload.*NORNICDB_FILES_SYNC_MODE=async/s,
    );
  });
});
