import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import type { StateMachine } from "../../../pkg/replication/ports/index.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import {
  createReplicator,
  loadConfig,
  openReplicator,
  openStateMachine,
  storage,
} from "../../harness/library.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { CounterMachine, increment } from "../../support/counter-machine.ts";

function newDirectory(): string {
  const directory = mkdtempSync(path.join(tmpdir(), "state-kinds-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

const configOf = (dataDir: string) =>
  loadConfig({ env: { NORNICDB_DATA_DIR: dataDir, NORNICDB_CLUSTER_THREADS: "single" } }).config;

const PUT = storage.encodeOperations([{ op: "put_node", id: "a" }]);

async function runOn(dataDir: string, machine: StateMachine, command: typeof PUT): Promise<void> {
  const replicator = createReplicator(configOf(dataDir), machine);
  try {
    await replicator.start();
    await replicator.apply(command).catch((error) => expect(error.code).toBe("NOT_FOUND"));
  } finally {
    await replicator.shutdown();
  }
}

/** Each starts a node, logs one command and stops. */
const PROGRAMS = {
  async graph(dataDir: string) {
    const node = await openReplicator(configOf(dataDir));
    await node.replicator.apply(PUT);
    await node.close();
  },
  async defined(dataDir: string) {
    const node = await openStateMachine({ initial: () => ({}), apply: () => 1 }, configOf(dataDir));
    await node.apply({});
    await node.close();
  },
  async custom(dataDir: string) {
    const catalogue = await storage.openObjectCatalogue({
      path: path.join(newDirectory(), "objects.db"),
    });
    await runOn(dataDir, catalogue, storage.encodeObjectOperation({ op: "remove", key: "a" }));
  },
};
const KINDS = ["graph", "defined", "custom"] as const;

describe.each(["recorded", "not recorded"])("a directory whose kind is %s", (recording) => {
  it.each(KINDS)("opens only as %s, and the other kinds write nothing", async (kind) => {
    const dataDir = newDirectory();
    await PROGRAMS[kind](dataDir);
    const file = path.join(dataDir, "replication/node.json");
    const { state, ...identity } = JSON.parse(readFileSync(file, "utf8"));
    expect(state).toBe(kind);
    if (recording === "not recorded") writeFileSync(file, JSON.stringify(identity));
    const before = directoryHashes(dataDir);
    for (const other of KINDS.filter((one) => one !== kind)) {
      await expect(PROGRAMS[other](dataDir), other).rejects.toThrow(/ holds .*, not /);
      expect(directoryHashes(dataDir)).toEqual(before);
    }
    await PROGRAMS[kind](dataDir);
  });
});

it.each(["with", "without"])(
  "nornicd refuses a state machine of 20ce6cc %s a snapshot",
  async (snapshot) => {
    const dataDir = unpackReleased("20ce6cc", "state-machine", newDirectory());
    if (snapshot === "without") rmSync(path.join(dataDir, "snapshots/000000000001-20.snapshot"));
    const before = directoryHashes(dataDir);
    const start = startNornicd({ dataDir }).then((node) => node.kill("SIGKILL"));
    await expect(start).rejects.toThrow("holds a state machine of defineStateMachine, not a graph");
    expect(directoryHashes(dataDir)).toEqual(before);
  },
);

it("an application can add and remove a wrapper around the graph's storage", async () => {
  const wrapped = async (dataDir: string) => {
    const inner = await storage.openSqliteStorage({
      path: path.join(dataDir, "graph.db"),
      threads: "single",
    });
    const methods = [
      "applyBatch",
      "getWALPosition",
      "durablePosition",
      "flush",
      "digest",
      "snapshot",
      "restore",
      "close",
    ] as const;
    const wrapper = Object.fromEntries(methods.map((name) => [name, inner[name].bind(inner)]));
    await runOn(dataDir, wrapper as unknown as StateMachine, PUT);
  };
  for (const order of [
    [wrapped, PROGRAMS.graph],
    [PROGRAMS.graph, wrapped],
  ]) {
    const dataDir = newDirectory();
    for (const program of order) await expect(program(dataDir)).resolves.toBeUndefined();
  }
});

it("records the kind in a directory of 20ce6cc that has lost its identity", async () => {
  const dataDir = unpackReleased("20ce6cc", "users", newDirectory());
  const file = path.join(dataDir, "replication/node.json");
  rmSync(file);
  await PROGRAMS.graph(dataDir);
  expect(JSON.parse(readFileSync(file, "utf8")).state).toBe("graph");
});

describe("an application's own state machine", () => {
  const counter = (members = {}) => Object.assign(new CounterMachine(), members);
  const identityFile = (dataDir) => path.join(dataDir, "replication/node.json");
  const identityOf = (dataDir) => JSON.parse(readFileSync(identityFile(dataDir), "utf8"));

  it.each(["getNode", "getEdge", "writeOffline", "conflicts", "path", "stateKind"])(
    "WI-22 keeps its directory and its backup when it gains a method %s",
    async (name) => {
      const dataDir = newDirectory();
      await runOn(dataDir, counter(), increment("a"));
      const env = {
        NORNICDB_DATA_DIR: dataDir,
        NORNICDB_CLUSTER_THREADS: "single",
        NORNICDB_BACKUP_URL: pathToFileURL(newDirectory()).href,
      };
      const machine = counter({ [name]: () => undefined });
      await using replicator = createReplicator(loadConfig({ env }).config, machine);
      await replicator.start();
      await replicator.apply(increment("a"));
      expect(machine.state.counters).toEqual({ a: 2 });
    },
  );

  it("opens a directory that 0.4.0 recorded as a graph because of getNode, but no real graph", async () => {
    const dataDir = newDirectory();
    await runOn(dataDir, counter(), increment("a"));
    writeFileSync(
      identityFile(dataDir),
      JSON.stringify({ ...identityOf(dataDir), state: "graph" }),
    );
    const machine = counter({ getNode() {} });
    await runOn(dataDir, machine, increment("a"));
    expect(machine.state.counters).toEqual({ a: 2 });
    const graph = newDirectory();
    await PROGRAMS.graph(graph);
    await expect(runOn(graph, counter({ getNode() {} }), PUT)).rejects.toThrow("holds a graph");
  });

  it("can declare its files later, but cannot change its name", async () => {
    const dataDir = newDirectory();
    await runOn(dataDir, counter(), increment("a"));
    await runOn(dataDir, counter({ stateKind: { files: ["counts"] } }), increment("a"));
    expect(identityOf(dataDir)).toMatchObject({ state: "custom", state_files: ["counts"] });
    const renamed = counter({ stateKind: { name: "counts" } });
    await expect(runOn(dataDir, renamed, PUT)).rejects.toThrow("not state of the kind counts");
  });

  it.each([
    { name: "graph" },
    { name: "region" },
    { name: "" },
    { files: "counts" },
    { files: ["../counts"] },
    { files: ["."] },
    { files: ["replication"] },
    { files: ["set-aside"] },
    { file: ["counts"] },
    { commandRules: "none" },
  ])("rejects the descriptor %j", (stateKind) => {
    expect(() => createReplicator(configOf(newDirectory()), counter({ stateKind }))).toThrow(
      `stateKind.${Object.keys(stateKind)[0]} `,
    );
  });
});
