import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import {
  chooseHistory,
  type History,
  originOf,
  planRecovery,
  Repository,
  replay,
  requireSegments,
  startOf,
} from "../../../pkg/backup/index.ts";
import { writesLeftBehind } from "../../../pkg/backup/left-behind.ts";
import type { ModeName } from "../../../pkg/simulation/topology.ts";
import {
  encodeOperations,
  type GraphReader,
  openRegionStorage,
  openSqliteStorage,
} from "../../../pkg/storage/index.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { BackupModel, readGraph, readMarkers } from "../../support/backup/model.ts";
import type { Machine } from "../queries/machine.ts";
import { BackupSimulation } from "./simulation.ts";

export interface Outcome {
  readonly problems: readonly string[];
  /** How often each fault and each situation of the backup occurred. */
  readonly counts: Readonly<Record<string, number>>;
}

const FAULTS = ["kill", "isolate", "isolate and kill", "outage", "clean stop"] as const;
const LIMIT = { ticksMax: 2_000_000 };

/** Runs rounds of writes, a fault, and a restore to a random position, against one deployment. */
export async function runRounds(mode: ModeName, seed: number, rounds: number): Promise<Outcome> {
  const run = new Run(new BackupSimulation(mode, seed));
  try {
    await run.sim.time.run(run.sim.start(), LIMIT);
    for (let round = 0; round < rounds; round += 1) await run.round();
  } catch (error) {
    run.sim.problems.push(String((error as Error).stack));
  } finally {
    await run.sim.close();
  }
  return { problems: [...run.sim.problems, ...run.sim.alarms], counts: run.counts };
}

class Run {
  readonly sim: BackupSimulation;
  readonly counts: Record<string, number> = {};
  readonly #model = new BackupModel();
  /** The bucket as it was at the end of the round. */
  readonly #frozen = new MemoryBucket();
  readonly #repository: Repository;
  #restores = 0;

  constructor(sim: BackupSimulation) {
    this.sim = sim;
    this.#repository = new Repository(this.#frozen.connect(), sim.key, sim.random.fork("reader"));
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  async round(): Promise<void> {
    const { time, random, machines, bucket } = this.sim;
    const fault = random.pick(FAULTS);
    this.#count(fault);
    await time.run(this.#writeDuring(fault), LIMIT);
    await time.run(fault === "clean stop" ? this.#stopCleanly() : this.#awaitBackup(), LIMIT);
    const { lastPosition } = this.#model;
    this.#frozen.objects.clear();
    for (const [name, bytes] of bucket.objects) this.#frozen.objects.set(name, bytes);
    // Changes from the other region may have arrived during the stop, so read the markers again.
    for (const machine of machines) machine.boot();
    await time.run(this.#settle(), LIMIT);
    await this.#check(fault, lastPosition);
    this.#count("rounds");
  }

  async #writeDuring(fault: (typeof FAULTS)[number]): Promise<void> {
    const { sim } = this;
    const leader = await sim.until("a leader", () => sim.leader());
    let isWriting = true;
    const writing = (async () => {
      for (; isWriting; await sim.wait(10, 250)) void this.#write();
    })();
    sim.failureRate = fault === "outage" ? 1_000 : sim.random.pick([0, 0, 100]);
    await sim.wait(300, 1_500);
    if (fault.startsWith("isolate")) {
      sim.isolate(leader, true);
      await sim.wait(600, fault === "isolate" ? 5_000 : 1_200);
    }
    if (fault.endsWith("kill")) leader.end(sim.random.pick(["kill", "power"] as const));
    await sim.wait(500, fault === "clean stop" ? 500 : 5_000);
    sim.isolate(leader, false);
    leader.boot();
    await sim.wait(300, 1_500);
    isWriting = false;
    await writing;
    sim.failureRate = 0;
  }

  async #write(machine?: Machine): Promise<void> {
    const { random, machines, remote } = this.sim;
    const isRemote = machine === undefined && remote.length > 0 && random.chance(1, 4);
    const { process } = machine ?? random.pick(isRemote ? remote : machines);
    if (process?.queries === undefined) return;
    const operations = this.#model.nextWrite((bound) => random.below(bound), isRemote);
    // The model learns from the database whether the write took effect.
    await process.replicator?.apply(encodeOperations(operations)).catch(() => {});
  }

  /** Waits until the nodes agree, and updates the model from the leader. */
  async #settle(): Promise<Machine> {
    const { sim } = this;
    const leader = await sim.until("equal replicas", async () => {
      const storages = sim.machines.map(({ process }) => process?.queries && process.storage);
      const digests = await Promise.all(storages.map(async (one) => one?.digest()));
      return digests.every((one) => isDeepStrictEqual(one, digests[0])) ? sim.leader() : undefined;
    });
    await this.#observe(leader);
    return leader;
  }

  async #observe({ process }: Machine): Promise<void> {
    this.#model.observe(await readMarkers(process?.storage as GraphReader));
  }

  async #awaitBackup(): Promise<void> {
    await this.sim.until("the backup", async () => {
      const leader = await this.#settle();
      const { backup, appliedIndex } = (await leader.process?.replicator?.health()) ?? {};
      await this.#observe(leader);
      return backup?.archivedIndex === appliedIndex || undefined;
    });
  }

  /** Stops all nodes right after a write, without waiting for the archiver's next round. */
  async #stopCleanly(): Promise<void> {
    const { machines } = this.sim;
    const leader = await this.#settle();
    await this.#write(leader);
    await this.#observe(leader);
    await Promise.all(machines.map(({ process }) => process?.replicator?.shutdown()));
    for (const machine of machines) machine.end("kill");
  }

  async #check(fault: string, lastPosition: number): Promise<void> {
    const { problems, random, keepsEverything } = this.sim;
    const catalog = await this.#repository.catalog();
    const current = chooseHistory(catalog, "", {});
    const first = startOf(current).index;
    if (current.end.index < lastPosition)
      problems.push(`${fault}: the backup ends at ${current.end.index}, before ${lastPosition}`);
    if (keepsEverything && first > 0) problems.push(`${fault}: the backup starts at ${first}`);
    requireSegments(current, first, current.end.index);
    // Choose among the writes, because a forked pair has long runs of empty entries.
    const candidates = this.#model.positions().filter((at) => at > first);
    const chosen = random.pick([first + 1, ...candidates]) - random.below(2);
    const last = Math.max(first, lastPosition);
    for (const position of [Math.min(chosen, last), last]) {
      const restored = await this.#restore(current, position, readGraph);
      if (isDeepStrictEqual(restored, this.#model.at(position))) continue;
      problems.push(`${fault}: position ${position} of ${current.id} differs from the model`);
    }
    if (first > 0) this.#count(current.timelines[0]?.start === first ? "gap" : "pruned");
    if (current.snapshots.length > 1) this.#count("several snapshots");
    const diverged = catalog.histories
      .slice(1)
      .find(({ timelines }) => timelines[0] === current.timelines[0]);
    if (this.sim.machines[0]?.config.mode !== "ha_standby" && writesLeftBehind(catalog).length > 0)
      problems.push(`${fault}: writes are reported as left behind`);
    if (diverged !== undefined && keepsEverything) await this.#checkDiverged(diverged);
  }

  /** The writes that a failover lost can be restored from the former primary's timeline. */
  async #checkDiverged(history: History): Promise<void> {
    const position = history.end.index;
    const current = this.#model.at(Number.POSITIVE_INFINITY);
    const [markers, graph] = await this.#restore(
      history,
      position,
      async (store) => [await readMarkers(store), await readGraph(store)] as const,
    );
    if (!isDeepStrictEqual(graph, this.#model.with(markers).at(position)))
      this.sim.problems.push(`the superseded timeline ${history.id} mixes two histories`);
    if (markers.some(({ id }) => !current.includes(`${id} {}`))) this.#count("lost writes kept");
  }

  async #restore<T>(
    history: History,
    position: number,
    read: (graph: GraphReader) => Promise<T>,
  ): Promise<T> {
    const plan = planRecovery(history, position);
    const { model, clusterId } = await originOf(plan, this.#repository);
    this.#restores += 1;
    const path = join(this.sim.folder, `restored-${this.#restores}`, "graph.db");
    const options = { path, clusterId, threads: "single" } as const;
    const storage = await (model === "region"
      ? openRegionStorage(options)
      : openSqliteStorage(options));
    try {
      await replay(plan, this.#repository, storage);
      return await read(storage);
    } finally {
      await storage.close();
    }
  }
}
