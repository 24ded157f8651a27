import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { NodeHandle } from "../../../pkg/api/index.ts";
import { REJOIN_REQUEST } from "../../../pkg/replication/set-aside/inventory.ts";
import {
  clusterEnvironments,
  type LogLine,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import {
  loadConfig,
  openGraph,
  openReplicator,
  openStateMachine,
  storage,
} from "../../harness/library.ts";
import { bundleUrl, ROOT } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";

const { openSqlite } = await import(bundleUrl("sqlite"));

let dataDir: string;
beforeEach(() => {
  dataDir = mkdtempSync(path.join(tmpdir(), "entry-points-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
});

const list = {
  initial: () => ({ items: [] as unknown[] }),
  apply: (state: { items: unknown[] }, item: unknown) => state.items.push(item),
};
const put = (id: string) => storage.encodeOperations([{ op: "put_node", id }]);
const INVALID = { code: "INVALID", outcome: "not_applied" };

async function closing<Node extends { close(): Promise<void> }>(opening: Promise<Node>) {
  const node = await opening;
  onTestFinished(() => node.close());
  return node;
}

describe("sources", () => {
  it.each([
    ["a path", () => [dataDir]],
    ["datadir", () => [{ datadir: dataDir }]],
    ["a URL in the second argument", () => [{}, { dataDir: pathToFileURL(dataDir) }]],
    ["the result of loadConfig", () => [loadConfig({ overrides: { data_dir: dataDir } })]],
  ])("openGraph keeps its data in the directory given as %s", async (_, given) => {
    const graph = await openGraph(...given());
    await graph.close();
    expect(graph).toMatchObject({ httpUrl: null, boltUrl: null });
    expect(existsSync(path.join(dataDir, "graph.db"))).toBe(true);
  });

  it("an undefined dataDir, like no source, means ./data", async () => {
    const program = `
      const library = await import(${JSON.stringify(path.join(ROOT, "dist/lib/index.js"))});
      process.chdir(${JSON.stringify(dataDir)});
      const graph = await library.openGraph({ dataDir: undefined });
      await graph.put("kept");
      await graph.close();
      const { replicator, storage, close } = await library.openReplicator();
      console.log((await storage.getNode("kept", await replicator.read())).id);
      await close();`;
    const { out, err } = await runNode(["--input-type=module", "-e", program]);
    expect(out, err).toBe("kept\n");
    expect(err).toContain("dataDir is undefined");
  });

  it.each(["dataDri", "path", "dbPath", "setings", "cluster.mode", "NORNICDB_CONFIG"])(
    "openGraph rejects %s instead of opening a temporary graph",
    async (name) => {
      const expected = { name: "ConfigError", code: "INVALID", problems: [{ setting: name }] };
      await expect(closing(openGraph({ [name]: dataDir }))).rejects.toMatchObject(expected);
    },
  );

  it("rejects an application's own keys, and sources beside a finished configuration", async () => {
    const env = { NORNICDB_DATA_DIR: dataDir };
    await expect(openStateMachine(list, { env }, { uploadDir: "a" })).rejects.toThrow("uploadDir");
    const { config } = loadConfig({ env });
    await expect(openStateMachine(list, config, { env })).rejects.toThrow("pass it to loadConfig");
  });

  it("loadConfig reads the file that NORNICDB_CONFIG names, unless it is given one", () => {
    const env = { NORNICDB_CONFIG: path.join(dataDir, "node.yaml") };
    expect(() => loadConfig({ env })).toThrow(/NORNICDB_CONFIG: .* cannot be read/);
    writeFileSync(env.NORNICDB_CONFIG, "cluster:\n  mode: raft\n  bind_addr: 127.0.0.1:7701\n");
    expect(loadConfig({ env, dataDir }).config).toMatchObject({ mode: "raft", dataDir });
    const file = { path: "given.yaml", text: "data_dir: given" };
    expect(loadConfig({ env, file }).config).toMatchObject({
      mode: "standalone",
      dataDir: "given",
    });
  });

  it("a busy cluster port is an invalid setting", async () => {
    const [env] = await clusterEnvironments("raft");
    const server = createServer();
    await new Promise((resolve) =>
      server.listen(loadConfig({ env }).config.cluster.advertise, resolve),
    );
    onTestFinished(() => void server.close());
    const expected = { code: "INVALID", details: { field: "NORNICDB_CLUSTER_BIND_ADDR" } };
    await expect(openReplicator({ env })).rejects.toMatchObject(expected);
    await expect(openStateMachine(list, { env })).rejects.toMatchObject(expected);
    for (const threads of ["worker", "single"]) {
      const own = await storage.openObjectCatalogue({ path: path.join(dataDir, `${threads}.db`) });
      const close = vi.spyOn(own, "close");
      const settings = {
        "cluster.threads": threads,
        "cluster.data_dir": path.join(dataDir, "log"),
      };
      await expect(openReplicator({ env, dataDir, settings, storage: own })).rejects.toMatchObject(
        expected,
      );
      expect(close).toHaveBeenCalledTimes(1);
    }
  });

  it("logs to a console by level", async () => {
    const logger = { log: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    await closing(openStateMachine(list, { datadir: dataDir }, { logger }));
    expect(logger.warn.mock.calls).toEqual([
      [expect.stringMatching(/datadir is read as dataDir/), { event: "option_renamed" }],
    ]);
  });

  it.each([
    ["openGraph", openGraph],
    ["openReplicator", openReplicator],
  ])("%s without a logger warns of a failing backup", async (_, open) => {
    const codes: string[] = [];
    const record = ({ code }) => codes.push(code);
    process.on("warning", record);
    onTestFinished(() => void process.off("warning", record));
    const file = path.join(dataDir, "file");
    writeFileSync(file, "");
    const node = path.join(dataDir, "node");
    const first = await open(node);
    await first.replicator.apply(put("a"));
    await first.close();
    const settings = { "backup.url": `file://${file}/backup` };
    const { replicator } = await closing(open({ dataDir: node, settings }));
    await expect
      .poll(async () => (await replicator.health()).backup?.state, { timeout: 60_000 })
      .toBe("failing");
    expect(codes).toContainEqual(expect.stringMatching(/^backup_/));
  });
});

describe("the graph's entry points", () => {
  it.each([
    [openReplicator, { bolt: "127.0.0.1:0" }, "bolt: must be passed to openGraph"],
    [openReplicator, { resolver: () => 0 }, "resolver: must be passed to openGraph"],
    [openGraph, { storage: () => {} }, "storage: must be passed to openReplicator"],
    [openGraph, { conflictResolver: () => 0 }, "conflictResolver: is not an option"],
  ])("refuse an option that they would ignore (%#)", async (open, options, message) => {
    await expect(open({ dataDir, ...options })).rejects.toThrow(message);
  });

  it.each(["worker", "single"])("a read needs a position, with threads %s", async (threads) => {
    const settings = { "cluster.threads": threads };
    const { replicator, storage } = await closing(openReplicator({ dataDir, settings }));
    for (const position of [undefined, replicator.read()])
      await expect(storage.getNode("a", position)).rejects.toMatchObject(INVALID);
    expect(await replicator.listConflicts()).toEqual({ conflicts: [], next: null });
    await expect(replicator.resolveConflict("a", { keep: "winner" })).rejects.toMatchObject({
      code: "NOT_FOUND",
    });
  });
});

it("SV-13 the streams of a member that is left alone end with LAGGING", async () => {
  const alone = async (open: (env: object) => Promise<NodeHandle>) => {
    const nodes = await Promise.all(
      (await clusterEnvironments("raft")).map((env) => closing(open(env))),
    );
    await Promise.all(nodes.map((node) => node.ready()));
    await Promise.all(nodes.slice(1).map((node) => node.close()));
    return nodes[0];
  };
  const [graph, db] = await Promise.all([
    alone((env) => openGraph({ env: { ...env, NORNICDB_HTTP_ADDR: "127.0.0.1:0" } })),
    alone((env) => openSqlite({ env })),
  ]);
  const lagging = { code: "LAGGING", message: expect.stringContaining("the stream ended") };
  await Promise.all([
    expect(graph.changes({ follow: true }).next()).rejects.toMatchObject(lagging),
    expect(db.watch().next()).rejects.toMatchObject(lagging),
    expect((await fetch(`${graph.httpUrl}/changes`)).json()).resolves.toMatchObject({
      error: { code: "LAGGING" },
    }),
  ]);
});

it("CL-8 a follower logs each attempt once, for a state machine and for SQLite", async () => {
  const followerOf = async (open: (env: object) => Promise<NodeHandle>) => {
    const nodes = await Promise.all(
      (await clusterEnvironments("raft")).map((env) => closing(open(env))),
    );
    await Promise.all(nodes.map((node) => node.ready()));
    return nodes.find(({ replicator }) => !replicator.isLeader());
  };
  const picky = {
    ...list,
    apply: (state, item, { reject }) => (item ? list.apply(state, item) : reject("INVALID", "no")),
  };
  const [machine, db] = await Promise.all([
    followerOf((env) => openStateMachine(picky, { env })),
    followerOf((env) => openSqlite({ env })),
  ]);
  await db.execute("CREATE TABLE t (v NOT NULL)");
  const insert = (value: unknown, options?: object) =>
    db.execute("INSERT INTO t VALUES (?)", [value], options);
  for (const [node, write] of [
    [machine, (value: unknown, options?: object) => machine.apply(value, options)],
    [db, insert],
  ]) {
    await write(1);
    const before = await node.replicator.read("LEADER");
    const options = { requestId: "order-1" };
    for (let count = 0; count < 40; count += 1)
      await expect(write(null, options)).rejects.toMatchObject({ outcome: "not_applied" });
    await write(1, options);
    expect((await node.replicator.read("LEADER")).index - before.index).toBeLessThanOrEqual(41);
  }
});

describe("own storage", () => {
  const openCatalogue = () =>
    storage.openObjectCatalogue({ path: path.join(dataDir, "objects.db") });

  it("a built-in store checks its options", async () => {
    const opening = storage.openObjectCatalogue({ pth: dataDir });
    await expect(opening).rejects.toMatchObject({ code: "INVALID", details: { field: "pth" } });
  });

  it("a pending rejoin sets its files aside before a function opens them", async () => {
    const stateKind = { files: ["objects.db", "objects.db-wal", "objects.db-shm"] };
    const found: boolean[] = [];
    const open = async () => {
      found.push(existsSync(path.join(dataDir, "objects.db")));
      return Object.assign(await openCatalogue(), { stateKind });
    };
    const [env] = await clusterEnvironments("raft");
    const { config, close } = await openReplicator({ env, dataDir, storage: open });
    await close();
    writeFileSync(path.join(config.cluster.dataDir, REJOIN_REQUEST), "");
    const instance = await open();
    await expect(openReplicator({ env, dataDir, storage: instance })).rejects.toThrow("rejoin");
    await instance.close();
    await closing(openReplicator({ env, dataDir, storage: open }));
    expect(found).toEqual([false, true, false]);
  });

  it("opens as an instance, or from a function that runs under the lock", async () => {
    const instance = await openCatalogue();
    const first = await closing(openReplicator({ dataDir }, { storage: instance }));
    expect(first.storage === instance).toBe(true);
    const mount = storage.encodeObjectOperation({
      op: "mount_segment",
      segment: "s",
      bytes: 4096,
      address: "127.0.0.1:9000",
    });
    await first.replicator.apply(mount, { requestId: "r" });
    const factory = vi.fn(openCatalogue);
    await expect(openReplicator({ dataDir, storage: factory })).rejects.toMatchObject({
      code: "ELOCKED",
    });
    expect(factory).not.toHaveBeenCalled();
    await first.close();
    await expect(openReplicator({ dataDir, storage: () => ({}) })).rejects.toMatchObject(INVALID);
    const second = await closing(openReplicator({ dataDir, storage: factory }));
    expect((await second.replicator.apply(mount, { requestId: "r" })).replayed).toBe(true);
    expect(existsSync(path.join(dataDir, "graph.db"))).toBe(false);
  });
});

describe("options of calls", () => {
  it("the replicator applies a retry once, wherever its request id is", async () => {
    const { replicator } = await closing(openReplicator({ dataDir }));
    await replicator.apply(put("a"), { requestId: "r" });
    expect((await replicator.apply(put("a"), { requestId: "r" })).replayed).toBe(true);
    expect((await replicator.apply({ ...put("a"), request_id: "r" })).replayed).toBe(true);
    const batch = replicator.applyBatch([put("b"), put("c")], { requestId: "s" });
    await expect(batch).rejects.toMatchObject(INVALID);
  });

  it("a state machine applies a retry with requestID once, and watches after an index", async () => {
    const node = await closing(openStateMachine(list, { dataDir }));
    const { index } = await node.apply("a", { requestID: "r" });
    expect(await node.apply("a", { requestID: "r" })).toMatchObject({ result: 1, replayed: true });
    await node.apply("b");
    expect((await node.watch({ after: index }).next()).value).toMatchObject({ command: "b" });
  });

  it("a graph's writes and queries honour term and durability", async () => {
    const graph = await closing(openGraph({ dataDir }));
    const writes = [
      (options) => graph.put("a", {}, options),
      (options) => graph.query("CREATE ()", {}, options),
      (options) =>
        graph.query("CREATE USER ann SET PASSWORD 'secret-word' CHANGE NOT REQUIRED", {}, options),
      (options) => graph.transaction((open) => open.query("CREATE ()"), options),
    ];
    for (const write of writes) {
      await expect(write({ term: 7 })).rejects.toThrow("not the leader of term 7");
      await expect(write({ durability: "quorum" })).rejects.toThrow("durability");
    }
    await expect(graph.put("a", {}, { if: { version: 9 } })).rejects.toMatchObject(INVALID);
    await expect(graph.put("a", { requestId: "r" })).rejects.toMatchObject(INVALID);
    expect(await graph.count()).toBe(0);
    await new Promise((resolve) => graph.whileLeader(({ query }) => resolve(query("CREATE ()"))));
    expect(await graph.count()).toBe(1);
  });

  it("a standby waits for a bookmark in any form, and correct calls log no warning", async () => {
    const lines: LogLine[] = [];
    const logger = recordingLogger(lines);
    const environments = await clusterEnvironments("ha_standby");
    const [primary, standby] = await Promise.all(
      environments.map((env) => closing(openGraph({ env, logger }))),
    );
    await Promise.all([primary.ready(), standby.ready()]);
    const written = await primary.put("a");
    const reads = [
      (options) => standby.get("a", options),
      (options) => standby.query("MATCH (n) RETURN n", {}, options),
      (options) => standby.replicator.read("ONE", options),
    ];
    const { term } = written.receipt;
    const formsOf = (index: number) => {
      const bookmark = `nb1:${index.toString(36)}:${term.toString(36)}`;
      return [index, `${index}`, { index, term }, bookmark, { bookmark }, [1, bookmark]];
    };
    for (const read of reads) {
      for (const after of [written, ...formsOf(written.receipt.index)])
        expect(await read({ after, timeoutMs: 60_000 })).toBeDefined();
      for (const after of formsOf(1_000))
        await expect(read({ after, timeoutMs: 10 })).rejects.toMatchObject({ code: "LAGGING" });
      await expect(read({ after: 1_000, signal: AbortSignal.timeout(1) })).rejects.toThrow(
        "stopped waiting",
      );
    }
    await standby.query("CREATE ()");
    expect(await standby.count()).toBe(2);
    expect(lines.filter(({ event }) => event.startsWith("option_"))).toEqual([]);
  });
});

describe("validate", () => {
  it("rejects null, which may mean no match, before the command is logged", async () => {
    const validate = (item) => /^\d+$/.exec(item);
    const node = await closing(openStateMachine({ ...list, validate }, { dataDir }));
    await expect(node.apply(-1)).rejects.toThrow(/not sent: validate\(\) returned null/);
    expect((await node.apply(2)).result).toBe(1);
  });

  it("rejects the failures of validation libraries, but not a copy of the command", async () => {
    const validate = vi.fn();
    const node = await closing(openStateMachine({ ...list, validate }, { dataDir }));
    const command = { op: "report", value: 1, ok: false, issues: ["a"] };
    const failures = [{ success: false }, { valid: false }, { value: 1, error: new Error("no") }];
    for (const verdict of failures) {
      validate.mockReturnValue(verdict);
      await expect(node.apply(command)).rejects.toMatchObject(INVALID);
    }
    for (const verdict of [undefined, true, { success: true }, { ...command }]) {
      validate.mockReturnValue(verdict);
      await node.apply(command);
    }
    expect(await node.read(({ items }) => items.length)).toBe(4);
  });

  it("keeps the order of calls when it is slow, fails or hangs", async () => {
    const verdicts = {
      slow: () => sleep(30, true),
      fails: async () => false,
      fast: async () => true,
      hangs: () => new Promise(() => {}),
      sync: () => true,
    };
    const validate = (name: string) => verdicts[name]();
    const node = await closing(openStateMachine({ ...list, validate }, { dataDir }));
    const applied = [node.apply("slow")];
    const failed = [node.apply("fails").catch(({ outcome }) => outcome)];
    applied.push(node.apply("fast"));
    failed.push(node.apply("hangs", { timeoutMs: 5 }).catch(({ outcome }) => outcome));
    await Promise.all([...applied, node.apply("sync")]);
    expect(await node.read(({ items }) => [...items])).toEqual(["slow", "fast", "sync"]);
    expect(await Promise.all(failed)).toEqual(["not_applied", "not_applied"]);
  });
});

describe("the node handle", () => {
  it("close waits for a leader task, which can still write", async () => {
    const node = await closing(openStateMachine(list, { dataDir }));
    const started = Promise.withResolvers<void>();
    let result: unknown;
    node.whileLeader(async ({ signal, apply }) => {
      started.resolve();
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      await sleep(20);
      ({ result } = await apply("last"));
    });
    await started.promise;
    await node.close();
    expect(result).toBe(1);
  });

  it("close does not deadlock when a leader task awaits it", async () => {
    const lines: LogLine[] = [];
    const node = await openStateMachine(list, { dataDir }, { logger: recordingLogger(lines) });
    await new Promise((resolve) =>
      node.whileLeader(() =>
        sleep(1)
          .then(() => node.close())
          .then(resolve),
      ),
    );
    expect(lines.map(({ event }) => event)).toContain("leader_task_abandoned");
  });

  it("ready ends at its timeout, and when the node closes", async () => {
    const [env] = await clusterEnvironments("raft");
    const node = await closing(openStateMachine(list, { env }));
    await expect(node.ready({ timeoutMs: 1 })).rejects.toMatchObject({ code: "NO_LEADER" });
    const waiting = node.ready().catch(({ code }) => code);
    await node.replicator.shutdown();
    expect(await waiting).toBe("CLOSED");
  });

  it.each(["raft", "ha_standby"] as const)(
    "%s: health can be polled during a shutdown",
    async (mode) => {
      const [env] = await clusterEnvironments(mode);
      const { replicator } = await closing(openStateMachine(list, { env }));
      let isClosed = false;
      const closed = replicator.shutdown().finally(() => {
        isClosed = true;
      });
      const states: Promise<string>[] = [];
      while (!isClosed) {
        states.push(replicator.health().then(({ state }) => state, String));
        await new Promise((resolve) => setTimeout(resolve));
      }
      await closed;
      states.push(replicator.health().then(({ state }) => state, String));
      expect(new Set(await Promise.all(states.slice(1)))).toEqual(new Set(["stopping"]));
    },
  );
});
