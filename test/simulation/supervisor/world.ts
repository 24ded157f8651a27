import { expectSupervisors } from "../../../pkg/replication/client/cluster-application.ts";
import { delay, type Logger } from "../../../pkg/runtime/index.ts";
import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import { LeaderTasks } from "../../../pkg/state-machine/leader-tasks.ts";
import { Supervisor } from "../../../pkg/supervisor/supervisor.ts";
import { SqliteCluster, type SqliteMember } from "../sqlite/sqlite-cluster.ts";
import { SimInstance } from "./application.ts";

export const LAYOUTS = ["raft", "pair", "primary region"] as const;
export type Layout = (typeof LAYOUTS)[number];

export type Invariant =
  | "write order"
  | "lost write"
  | "overlap"
  | "availability"
  | "needless restart"
  | "planned stop"
  | "rotation"
  | "report";

const SCHEMA = "CREATE TABLE writes (n INTEGER PRIMARY KEY, id INTEGER UNIQUE, instance INTEGER)";
export const STOP_TIMEOUT_MS = 3_000;
export const HANG_TIMEOUT_MS = 2_000;
/** Writes are frequent only this long after each change, which keeps a seed cheap. */
const BUSY_MS = 150;

/** A member with what `nornic-replication run` adds to it. */
export class Machine {
  readonly world: World;
  readonly member: SqliteMember;
  /** Undefined on a member that runs no command. */
  supervisor: Supervisor | undefined;
  isBroken = false;
  ignoresSignals = false;
  isSuspended = false;
  /** Resolves when the node has closed, after its supervisor has stopped. */
  closed: Promise<void> | undefined;

  constructor(world: World, member: SqliteMember) {
    this.world = world;
    this.member = member;
  }

  get name(): string {
    return this.member.name;
  }

  get isVoter(): boolean {
    return !this.name.startsWith("us");
  }

  supervise(instances: "one" | "all" = "one"): void {
    const { world, member } = this;
    const { replicator } = member;
    const logger: Logger = {
      log: (_level, _event, message) => world.trace?.(`${this.name}: ${message}`),
      child: () => logger,
    };
    const runtime = { ...member.system, logger };
    const tasks = new LeaderTasks(replicator, runtime);
    this.supervisor = new Supervisor({
      ...runtime,
      node: { replicator, whileLeader: (task) => tasks.add(task) },
      instances,
      settings: { stopTimeoutMs: STOP_TIMEOUT_MS, hangTimeoutMs: HANG_TIMEOUT_MS, port: 8080 },
      hasAutomaticFailover: true,
      onWriterLost: () => world.violate("needless restart", `${this.name} gives up its writer`),
      launcher: {
        hasJob: false,
        hasListened: false,
        rememberServer: () => {},
        prepare: async () => {},
        start: (term) => {
          for (const other of world.instances) {
            const isSuspended = other.machine.isSuspended || other.suspension !== undefined;
            const isActive = instances === "one" && !other.isSignalled && !isSuspended;
            if (other.isAlive && (isActive || other.machine === this))
              world.violate("overlap", `${this.name} starts beside ${other.machine.name}`);
          }
          return new SimInstance(world, this, term);
        },
      },
    });
    this.closed = this.supervisor.stopped.then(async () => {
      await tasks.close();
      await replicator.shutdown();
    });
    this.supervisor.start();
  }

  /** Starts a new process, with a supervisor if the last had one. */
  async restart(): Promise<void> {
    await this.member.start();
    expectSupervisors(this.member.replicator);
    if (this.supervisor !== undefined) this.supervise();
  }

  async problems(): Promise<string[]> {
    const { problems = [] } = await this.member.replicator.health();
    return problems
      .filter(({ code }) => code.startsWith("application_") && code !== "application_down")
      .map(({ code, severity }) => `${code} ${severity}`);
  }
}

/** A SQLite cluster, the instances that have run on it, and the findings. */
export class World {
  readonly cluster: SqliteCluster;
  readonly machines: readonly Machine[];
  readonly random: SeededRandom;
  /** In the order of their starts. */
  readonly instances: SimInstance[] = [];
  /** By the id of the write. */
  readonly acknowledged = new Map<number, SimInstance>();
  readonly violations: { readonly invariant: Invariant; readonly detail: string }[] = [];
  readonly trace = process.env.SIM_TRACE
    ? (line: string) => void process.stdout.write(`${this.nowMs.toFixed(0)} ${line}\n`)
    : undefined;
  writes = 0;
  #busyUntilMs = 0;

  private constructor(cluster: SqliteCluster) {
    this.cluster = cluster;
    this.random = cluster.world.random.fork("supervisor");
    this.machines = cluster.members.map((member) => new Machine(this, member));
    for (const { replicator } of cluster.members) expectSupervisors(replicator);
  }

  static async start(layout: Layout, seed: number): Promise<World> {
    const [mode, settings] = (
      {
        raft: ["raft", {}],
        pair: ["ha_standby", { NORNICDB_CLUSTER_HA_SYNC_MODE: "semi_sync" }],
        "primary region": ["multi_region", { NORNICDB_CLUSTER_PRIMARY_REGION: "eu" }],
      } as const
    )[layout];
    return new World(await SqliteCluster.start(mode, SCHEMA, { seed, settings }));
  }

  get nowMs(): number {
    return this.cluster.time.monotonicMs();
  }

  get leader(): Machine {
    return this.machines.find(({ member }) => member === this.cluster.leader) as Machine;
  }

  get voters(): Machine[] {
    return this.machines.filter(({ isVoter }) => isVoter);
  }

  pauseMs(): number {
    return this.nowMs < this.#busyUntilMs
      ? this.random.between(1, 25)
      : this.random.between(100, 500);
  }

  violate(invariant: Invariant, detail: string): void {
    this.trace?.(`VIOLATION ${invariant}: ${detail}`);
    this.violations.push({ invariant, detail });
  }

  /** Waits, and makes the instances busy at both ends of the wait. */
  async hold(ms: number): Promise<void> {
    this.#busyUntilMs = this.nowMs + BUSY_MS;
    await delay(this.cluster.time, ms);
    this.#busyUntilMs = this.nowMs + BUSY_MS;
  }

  /** @returns false if the condition does not hold by the timeout */
  async waitFor(timeoutMs: number, holds: () => boolean | Promise<boolean>): Promise<boolean> {
    const untilMs = this.nowMs + timeoutMs;
    while (!(await holds())) {
      if (this.nowMs >= untilMs) return false;
      await delay(this.cluster.time, 50);
    }
    return true;
  }

  /** Waits until an instance that has not been asked to stop has made a new write. */
  async expectService(timeoutMs: number, when: string): Promise<SimInstance | undefined> {
    const { writes } = this;
    const find = () =>
      [...this.acknowledged].findLast(
        ([id, one]) => id > writes && one.isAlive && !one.isSignalled && !one.machine.isBroken,
      )?.[1];
    if (!(await this.waitFor(timeoutMs, () => find() !== undefined)))
      this.violate("availability", `no instance wrote within ${timeoutMs} ms ${when}`);
    return find();
  }

  /** The table must have every acknowledged write, and the instances' writes in order. */
  async checkWrites(): Promise<void> {
    const expected = [...this.acknowledged.keys()];
    const reader = (this.leader ?? this.machines.find(({ member }) => member.system)).member;
    const { rows } = await reader
      .connect({ read: { level: "LEADER" } })
      .execute("SELECT id, instance FROM writes ORDER BY n");
    const ids = new Set(rows.map(([id]) => Number(id)));
    for (const id of expected) if (!ids.has(id)) this.violate("lost write", `write ${id}`);
    for (const [at, [id, instance]] of rows.entries())
      if (at > 0 && instance < rows[at - 1][1])
        this.violate("write order", `write ${id} of instance ${instance} follows a later instance`);
  }
}
