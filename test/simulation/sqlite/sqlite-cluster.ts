import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import type { AnyReplicator } from "../../../pkg/replication/client/index.ts";
import { SimNetwork, seededRandom, VirtualTime } from "../../../pkg/simulation/index.ts";
import type { SimWorld } from "../../../pkg/simulation/sim-machine.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { type ModeName, sitesOf, WITNESS } from "../../../pkg/simulation/topology.ts";
import type { ConnectionOptions } from "../../../pkg/sqlite/api/connection.ts";
import { libraryVersion } from "../../../pkg/sqlite/file/connection.ts";
import { commandHeader, type PackedResult } from "../../../pkg/sqlite/format/command.ts";
import { ReplicatedConnection } from "../../../pkg/sqlite/session/connection.ts";
import type { ConnectionDeps } from "../../../pkg/sqlite/session/deps.ts";
import { LocalWriter } from "../../../pkg/sqlite/session/local-writer.ts";
import { Sender } from "../../../pkg/sqlite/session/sender.ts";
import type { CommandOptions } from "../../../pkg/state-machine/replicated-state-machine.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { SQLITE_KIND } from "../../../pkg/wiring/kinds/sqlite.ts";
import type { StateKind } from "../../../pkg/wiring/kinds/state-kind.ts";
import { drainMicrotasks } from "../../harness/microtasks.ts";
import { configOf, SimNode } from "../../support/sim-node.ts";
import { SimWriter } from "./sim-writer.ts";

await preloadModes(SQLITE_KIND);

interface Options {
  readonly seed?: number;
  readonly kind?: StateKind;
  readonly settings?: Record<string, string>;
}

export class SqliteMember extends SimNode {
  readonly file: string;
  readonly options: Options;
  replicator!: AnyReplicator;
  writer!: SimWriter;
  readonly events: string[] = [];
  isTrusted = true;
  #sender!: Sender;
  #localWriter!: LocalWriter;

  constructor(name: string, world: SimWorld, file: string, options: Options) {
    super(name, world);
    this.file = file;
    this.options = options;
  }

  start(): Promise<void> {
    const { kind = SQLITE_KIND, settings } = this.options;
    const system = this.spawn();
    const env = { NORNICDB_DATA_DIR: "/data", NORNICDB_CLUSTER_THREADS: "single", ...settings };
    this.writer = new SimWriter(this.file, system);
    const log = (_level: string, event: string) => void this.events.push(event);
    const options = { kind, log, gatePort: this.writer.gatePort };
    this.replicator = this.open(configOf(env), this.writer, options);
    const header = commandHeader(system.random.bytes(16), libraryVersion());
    this.#sender = new Sender(this.replicator, header);
    const { calls, statements, getWALPosition: position } = this.writer;
    const { replicator } = this;
    this.#localWriter = new LocalWriter({
      ...system,
      replicator,
      calls,
      statements,
      position,
      isTrusted: () => this.isTrusted,
    });
    return this.replicator.start();
  }

  kill(): void {
    this.crash("kill");
    this.writer.close();
  }

  /** Like `batch` of a database handle, with the statements of a script. */
  execute(script: string, options?: CommandOptions) {
    const data = this.#sender.encode(["sql", script.split(";").map((sql) => [sql, []])]);
    return this.#sender.send<PackedResult[]>(data, options);
  }

  get connectionDeps(): ConnectionDeps {
    const { replicator, writer } = this;
    return {
      ...writer.system,
      replicator,
      sender: this.#sender,
      localWriter: this.#localWriter,
      commitTimeoutMs: 5_000,
      applyingMs: () => writer.applyTimer.applyingMs,
      withReaders: async (level, read) => {
        await replicator.read(level);
        // A killed process opens no file.
        return this.system === writer.system ? read(writer.readers) : new Promise(() => {});
      },
      beforeWrite: async () => {},
    };
  }

  connect(options: ConnectionOptions = {}): ReplicatedConnection {
    return new ReplicatedConnection(this.connectionDeps, options);
  }
}

/** A hook for each cluster would keep all those of a sweep in memory. */
const running = new Set<SqliteCluster>();

function destroyAll(): void {
  for (const cluster of running) cluster.destroy();
}

/** SQLite nodes with simulated time, network and logs. */
export class SqliteCluster {
  readonly time = new VirtualTime({ settle: drainMicrotasks });
  readonly world: SimWorld;
  readonly members: SqliteMember[];
  readonly #directory = mkdtempSync(path.join(tmpdir(), "sqlite-simulation-"));

  private constructor(mode: ModeName, options: Options) {
    const { time } = this;
    const random = seededRandom(options.seed ?? 1);
    const defaults = { delayMsMin: 1, delayMsMax: 3 };
    const network = new SimNetwork({ time, random: random.fork("network"), defaults });
    this.world = { time, random, network };
    this.members = sitesOf(mode, "sync")
      .flatMap(({ machines }) => [...machines])
      .map(([name, own]) => {
        const file = path.join(this.#directory, name, "main.db");
        const settings = { ...own, ...options.settings };
        return new SqliteMember(name, this.world, file, { ...options, settings });
      });
  }

  static async start(mode: ModeName, schema: string, options: Options = {}) {
    const cluster = new SqliteCluster(mode, options);
    if (running.size === 0) onTestFinished(destroyAll);
    running.add(cluster);
    if (mode === "ha_standby") await cluster.run(new SimWitness(WITNESS, cluster.world).start());
    await cluster.run(Promise.all(cluster.members.map((member) => member.start())));
    await cluster.time.advance(3_000);
    await cluster.run(cluster.members[0].execute(schema));
    return cluster;
  }

  get leader(): SqliteMember {
    return this.members.find((one) => one.system && one.replicator.isLeader()) as SqliteMember;
  }

  /** The only node of a standalone cluster is returned too. */
  get follower(): SqliteMember {
    return this.members.find((one) => one.system && one !== this.leader) ?? this.leader;
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, { ticksMax: 1_000_000 });
  }

  async rows(sql: string) {
    return (await this.run(this.follower.connect().execute(sql))).rows;
  }

  isolate({ name }: SqliteMember, cut: boolean): void {
    for (const other of [...this.members.map((one) => one.name), WITNESS]) {
      if (other === name) continue;
      this.world.network.setLink(name, other, { cut });
      this.world.network.setLink(other, name, { cut });
    }
  }

  destroy(): void {
    running.delete(this);
    for (const member of this.members.splice(0)) member.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
