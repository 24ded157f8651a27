import { describe, expect, it } from "vitest";
import { keyValue } from "../../examples/key-value/key-value.ts";
import { loadConfig } from "../../pkg/config/index.ts";
import { defineStateMachine, type StateMachineDefinition } from "../../pkg/state-machine/index.ts";
import { openStateMachineOn } from "../../pkg/wiring/open-state-machine.ts";
import { type LogLine, recordingLogger } from "../harness/embedded-cluster.ts";
import { type NodeTime, SimDisk, SimNetwork, seededRandom, VirtualTime } from "../support/index.ts";

const put = (key: string, value = "v") => ({ op: "put", key, value }) as const;

/** One node on a simulated disk. */
class Host {
  readonly time = new VirtualTime();
  readonly lines: LogLine[] = [];
  readonly disk: SimDisk;
  readonly #env: Record<string, string>;
  readonly #random;
  #clock: NodeTime | undefined;

  constructor(settings: Record<string, string> = {}, seed = 1) {
    this.#random = seededRandom(seed);
    this.disk = new SimDisk({ time: this.time, random: this.#random.fork("disk") });
    this.#env = {
      NORNICDB_DATA_DIR: "/data",
      NORNICDB_CLUSTER_THREADS: "single",
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "10",
      NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
      ...settings,
    };
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, { ticksMax: 100_000 });
  }

  open<S extends object, C, R, P>(definition: StateMachineDefinition<S, C, R, P>) {
    const { time, disk: fileSystem } = this;
    const [clock, random] = [time.clock(), this.#random];
    this.#clock = clock;
    const network = new SimNetwork({ time, random }).host("a");
    const system = { clock, timers: clock, random, fileSystem, network };
    const { config } = loadConfig({ env: this.#env });
    const logger = recordingLogger(this.lines);
    return this.run(openStateMachineOn(system, definition, config, { logger }));
  }

  crash(): void {
    this.#clock?.halt();
    this.disk.crash();
  }

  /** Applies the commands, then lets two seconds pass for the snapshot and the compaction. */
  async applyAll<C>(node: { apply(command: C): Promise<unknown> }, commands: readonly C[]) {
    await this.run(Promise.all(commands.map((command) => node.apply(command))));
    await this.time.advance(2_100);
  }

  snapshots(): string[] {
    return this.disk.list("/data/snapshots").filter((name) => name.endsWith(".snapshot"));
  }

  logged(event: string): LogLine[] {
    return this.lines.filter((line) => line.event === event);
  }
}

const puts = (count: number, prefix = "k") =>
  Array.from({ length: count }, (_, at) => put(`${prefix}${at}`));

describe("commands", () => {
  it("SM-1 applies a request once, across a snapshot and a crash", async () => {
    const host = new Host();
    let node = await host.open(keyValue);
    await host.run(node.apply(put("a"), { requestId: "r" }));
    await host.applyAll(node, puts(10));
    host.crash();
    node = await host.open(keyValue);
    const retry = await host.run(node.apply(put("a"), { requestId: "r" }));
    expect(retry).toMatchObject({ replayed: true, result: { revision: 1 } });
    const reused = host.run(node.apply(put("b"), { requestId: "r" }));
    await expect(reused).rejects.toMatchObject({ code: "KEY_REUSED" });
    expect(await host.run(node.read((state) => state.revision))).toBe(11);
  });

  it("SM-2 a rejected command is not applied, and can be corrected under its id", async () => {
    const host = new Host();
    const node = await host.open(keyValue);
    const stale = host.run(node.apply({ ...put("a"), version: 3 }, { requestId: "r" }));
    await expect(stale).rejects.toMatchObject({
      code: "VERSION_MISMATCH",
      outcome: "not_applied",
      message: "the key has version 0",
    });
    const corrected = await host.run(node.apply(put("a"), { requestId: "r" }));
    expect(corrected.result).toEqual({ revision: 1 });
  });

  const echo = defineStateMachine({
    initial: () => ({ seen: [] as unknown[] }),
    apply(state, command: unknown) {
      state.seen.push(command);
      if (command === "throw") throw new TypeError("broken");
      if (command === "promise") return Promise.resolve();
      if (command === "nothing") return undefined;
      return command === "bigint" ? { total: 1n } : state.seen;
    },
  });

  it("SM-2 refuses what JSON would change, and copies results", async () => {
    const host = new Host();
    const node = await host.open(echo);
    await expect(node.apply({ at: [new Date(0)] })).rejects.toThrow(
      "command.at[0] is an instance of Date",
    );
    await expect(node.apply(undefined)).rejects.toMatchObject({ code: "INVALID" });
    await expect(node.apply(1, { requestId: "é" })).rejects.toMatchObject({ code: "INVALID" });
    const raw = node.replicator.apply({ type: 7, data: Buffer.from("{}") });
    await expect(host.run(raw)).rejects.toMatchObject({ code: "INVALID" });
    const receipts = await host.run(
      Promise.all([null, 2, "nothing"].map((one) => node.apply(one))),
    );
    expect(receipts.map(({ result }) => result)).toEqual([[null], [null, 2], undefined]);
    for (const _attempt of ["first", "retry"]) {
      await expect(host.run(node.apply("bigint", { requestId: "r" }))).rejects.toThrow(
        /the write was applied .* result.total is a BigInt/,
      );
    }
    expect(await host.run(node.read(({ seen }) => seen.length))).toBe(4);
  });

  it.each([
    ["throw", "apply() threw at entry 2: TypeError: broken"],
    ["promise", "at entry 2: TypeError: the command returned a promise"],
  ])("SM-2 %s stops the node; corrected code recovers from the log", async (command, message) => {
    const host = new Host({ NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1" });
    const node = await host.open({ ...echo, onException: "stop" });
    await expect(host.applyAll(node, ["fine", command])).rejects.toThrow(message);
    await expect(host.run(node.read(() => 1))).rejects.toThrow(message);
    await host.time.advance(3_000);
    await host.run(node.close());
    expect(host.snapshots()).toEqual([]);
    await expect(host.open({ ...echo, onException: "stop" })).rejects.toThrow(message);
    const fixed = await host.open({ ...echo, apply: ({ seen }, one) => void seen.push(one) });
    expect(await host.run(fixed.read(({ seen }) => seen))).toEqual(["fine", command]);
  });

  it.each([
    [{ initial: {}, apply() {} }, "initial must be a function"],
    [{ initial() {}, async apply() {} }, "apply must be synchronous"],
    [{ initial() {}, apply() {}, snapshot() {} }, "both snapshot and restore"],
    [{ initial() {}, apply() {}, onException: "skip" }, "onException must be"],
    [{ initial() {}, apply() {}, restor() {} }, "unknown member restor"],
  ])("refuses an invalid definition: %#", (definition, message) => {
    expect(() => defineStateMachine(definition as never)).toThrow(message);
  });
});

describe("snapshots", () => {
  it("SM-5 follow the threshold, the interval and the retain setting, and the log is compacted", async () => {
    const host = new Host({
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_INTERVAL: "60",
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: "2",
    });
    const node = await host.open(keyValue);
    const saved = () => host.logged("snapshot_saved").map(({ index }) => index);
    await host.applyAll(node, puts(9));
    expect(saved()).toEqual([]);
    for (const count of [1, 10, 10, 1]) await host.applyAll(node, puts(count));
    expect(saved()).toEqual([10, 20, 30]);
    await host.time.advance(200_000);
    expect(saved()).toEqual([10, 20, 30, 31]);
    expect(host.snapshots()).toHaveLength(2);
    expect((await host.run(node.health())).firstIndex).toBe(31);
  });

  it("SM-5 a large state is saved only when the log has outgrown it", async () => {
    const host = new Host();
    const node = await host.open(keyValue);
    const large = puts(10).map((one) => ({ ...one, value: "v".repeat(110_000) }));
    await host.applyAll(node, large);
    await host.applyAll(node, puts(100, "small"));
    expect(host.snapshots()).toHaveLength(1);
    await host.applyAll(node, [...large, ...large, ...large]);
    expect(host.snapshots()).toHaveLength(2);
  });

  it("SM-4 a corrupt snapshot is reported and the previous one is used", async () => {
    const host = new Host();
    const node = await host.open(keyValue);
    for (const prefix of ["a", "b", "c"]) await host.applyAll(node, puts(10, prefix));
    expect((await host.run(node.health())).firstIndex).toBe(21);
    host.crash();
    const file = host.disk.open(`/data/snapshots/${host.snapshots().at(-1)}`, "write");
    file.write(Buffer.from("rot"), file.sizeBytes() >> 1);
    const restarted = await host.open(keyValue);
    expect(host.logged("snapshot_corrupt")).toHaveLength(1);
    expect(await host.run(restarted.read(({ items }) => items.size))).toBe(30);
  });

  it("SM-4 a power failure at any step of saving loses nothing", async () => {
    for (let afterMs = 0; afterMs < 60; afterMs += 3) {
      const host = new Host({ NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: "1" }, afterMs);
      const node = await host.open(keyValue);
      await host.applyAll(node, puts(10, "a"));
      await host.run(Promise.all(puts(10, "b").map((command) => node.apply(command))));
      host.disk.syncDelayMs = 10;
      await host.time.advance(900 + afterMs);
      host.crash();
      const restarted = await host.open(keyValue);
      expect(await host.run(restarted.read(({ items }) => items.size))).toBe(20);
      expect(host.logged("snapshot_corrupt")).toEqual([]);
    }
  });

  it("SM-3 a snapshot that omits a field is reported and the log is kept", async () => {
    const host = new Host();
    const forgetful: typeof keyValue = {
      ...keyValue,
      snapshot: ({ items }) => ({ items: [...items], revision: 0 }),
    };
    const node = await host.open(forgetful);
    for (const prefix of ["a", "b"]) await host.applyAll(node, puts(10, prefix));
    const reason = expect.stringContaining("state.revision differs");
    expect(host.logged("snapshot_incomplete")).toMatchObject([{ message: reason }]);
    expect(await host.run(node.health())).toMatchObject({ firstIndex: 1, reason });
    host.crash();
    const fixed = await host.open(keyValue);
    expect(await host.run(fixed.read(({ revision }) => revision))).toBe(20);
  });

  it("SM-3 the default snapshot keeps plain data, refuses class instances, and digest excludes a cache", async () => {
    class Cache {}
    const saves = async (extra: unknown, digest?: (state: { total: bigint }) => unknown) => {
      const host = new Host();
      const node = await host.open({
        initial: () => ({ total: 0n, extra }),
        apply: (state, amount: number) => {
          state.total += BigInt(amount);
        },
        ...(digest && { digest }),
      });
      await host.applyAll(node, new Array<number>(10).fill(1));
      return host.snapshots().length;
    };
    expect(await saves([new Set([1]), new Date(0), Buffer.of(1)])).toBe(1);
    expect(await saves(new Cache())).toBe(0);
    expect(await saves(new Cache(), ({ total }) => total)).toBe(1);
  });
});
