/** Commands that throw midway, under faults. The model is the list of calls without the failed ones. */
import assert from "node:assert/strict";
import type { ReplicationError } from "../../../pkg/replication/errors.js";
import type { Health } from "../../../pkg/replication/replicator.js";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/index.js";
import type { EmbeddedMode } from "../../harness/embedded-cluster.js";
import { type Release, ReleaseCluster, type Store } from "../../support/release-cluster.js";
import { stageRestore } from "./restore.js";

export const SHORT_LOG = {
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "4",
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "2",
};
const BACKUP = { NORNICDB_BACKUP_URL: "file:///backup", NORNICDB_BACKUP_INTERVAL: "200ms" };
const WAIT_MS_MAX = 30_000;
/** `acknowledger`: the leader crashes as it acknowledges a command that throws on the others. */
const FAULTS = ["none", "down", "follower", "partition", "leader", "acknowledger", "all"] as const;
type Fault = (typeof FAULTS)[number];

/** A command's `value` lists the nodes on which it throws, and `op` is the round that fixes the bug. */
const releaseOf = (name: string, round = 0): Release => ({
  initial: () => ({ values: new Map() }),
  apply({ values }, { op, key, value }) {
    values.set(key, values.has(key) ? "twice" : "partial");
    if (value.includes(name) && round < Number(op)) throw new TypeError("a bug");
    if (values.get(key) === "partial") values.set(key, "whole");
    return values.size;
  },
});

const entriesOf = ({ values }: Store) => [...values];

export class ExceptionRun {
  /** The events that the nodes logged, and `restored` if the backup was restored. */
  readonly events = new Set<string>();
  /** The result of an acknowledged call is the place of its key in the list, from 1. */
  readonly #acknowledged = new Map<string, { readonly index: number; readonly result: unknown }>();
  readonly #failed = new Set<string>();
  readonly #throwing = new Set<string>();
  /** The calls without a response. */
  readonly #open = new Set<{ readonly node: object }>();
  /** The values that reads and watchers have seen. */
  readonly #seen = new Set<string>();
  readonly #random: SeededRandom;
  readonly #cluster: ReleaseCluster;
  #round = 0;

  private constructor(cluster: ReleaseCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** @throws Error that names the seed */
  static async of(
    mode: EmbeddedMode,
    seed: number,
    faults: readonly Fault[] = FAULTS,
  ): Promise<ExceptionRun> {
    const random = seededRandom(seed).fork("run");
    const hasBackup = seed % 5 === 1;
    const ofPair = mode === "ha_standby" && { NORNICDB_CLUSTER_HA_SYNC_FALLBACK: "async:3s" };
    const settings = { ...random.pick([{}, SHORT_LOG]), ...ofPair, ...(hasBackup && BACKUP) };
    const cluster = new ReleaseCluster(mode, settings, seed);
    const run = new ExceptionRun(cluster, random);
    try {
      await cluster.boot(releaseOf);
      await run.#until("the start", () => run.#isSettled());
      for (const name of cluster.names)
        cluster.host(name).disk.syncDelayMs = random.pick([0, 1, 5]);
      await run.#runRound(faults);
      if (seed % 7 === 2) await run.#runRound(faults);
      if (hasBackup) await run.#restore();
    } catch (cause) {
      const log = cluster.lines
        .filter(({ level }) => level !== "info")
        .slice(-20)
        .map(({ name, event, message }) => `${name} ${event} ${message}`);
      throw new Error(`seed ${seed}: ${cause}\n${log.join("\n")}`, { cause });
    }
    for (const { event } of cluster.lines) run.events.add(event);
    return run;
  }

  async #runRound(faults: readonly Fault[]): Promise<void> {
    const cluster = this.#cluster;
    const random = this.#random;
    const { names, time, lines } = cluster;
    const leader = cluster.leader();
    const followers = cluster.followers();
    const fault = random.pick<Fault>(names.length > 1 ? faults : ["none", "all"]);
    const throwers = fault === "acknowledger" ? [] : this.#throwers();
    const logged = lines.length;
    if (fault === "down") {
      await cluster.stop(followers[0]);
      // A pair acknowledges this write once it has given up on its standby.
      await this.#write("first", []);
    }
    const count = random.between(3, 10);
    const answered = this.#acknowledged.size + this.#failed.size;
    for (let at = 0; at < count; at += 1) {
      this.#call(`${this.#round}.${at}`, random.chance(1, 3) || at === 1 ? throwers : []);
      await time.advance(random.pick([0, 0, 1, 4]));
    }
    await time.advance(random.pick([0, 2, 8, 20, 60]));
    await this.#inject(fault, leader, followers[0]);
    await this.#startMissing();
    await this.#until("a decision", () => this.#hasEnded());
    const hasStopped = lines.slice(logged).some(({ event }) => event === "node_failed");
    if (throwers === names && fault !== "leader" && fault !== "all") {
      assert(!hasStopped, `a node stopped although all agree (${fault})`);
      if (fault === "none" || fault === "down")
        assert.equal(
          this.#acknowledged.size + this.#failed.size,
          answered + count,
          "a call is open",
        );
    }
    this.#round += 1;
    // Corrected code is deployed on the nodes that have stopped, or on all.
    const serving = await this.#serving();
    const kept = this.#agree(serving) && random.chance(3, 4) ? serving : [];
    for (const name of names)
      if (!kept.some(({ nodeId }) => nodeId === name)) await cluster.stop(name);
    await this.#startMissing();
    await this.#compare();
  }

  /** Only a command that throws everywhere is usually aborted, so most rounds have those. */
  #throwers(): readonly string[] {
    const { names } = this.#cluster;
    if (this.#random.chance(3, 4)) return names;
    return this.#random.chance(2, 3) ? [this.#random.pick(names)] : this.#cluster.followers();
  }

  #command(key: string, throwers: readonly string[]) {
    if (throwers.length > 0) this.#throwing.add(key);
    return { op: `${this.#round + 1}`, key, value: throwers.join() };
  }

  /** Waits for the leader's acknowledgement. */
  async #write(name: string, throwers: readonly string[]): Promise<void> {
    const cluster = this.#cluster;
    const command = this.#command(`${this.#round}.${name}`, throwers);
    const receipt = cluster.node(cluster.leader()).apply(command, { timeoutMs: WAIT_MS_MAX });
    this.#acknowledged.set(command.key, await cluster.run(receipt));
  }

  #nodes() {
    return this.#cluster.names.flatMap((name) => this.#cluster.node(name) ?? []);
  }

  /** Sends a call and sometimes its retry, and reads and watches while they are applied. */
  #call(key: string, throwers: readonly string[]): void {
    const command = this.#command(key, throwers);
    const attempts = this.#random.pick([1, 1, 2]);
    let failures = 0;
    for (let sent = 0; sent < attempts; sent += 1) {
      const call = { node: this.#random.pick(this.#nodes()) };
      this.#open.add(call);
      void call.node
        .apply(command, { requestId: key })
        .then(
          (receipt) => this.#acknowledged.set(key, receipt),
          ({ code }: ReplicationError) =>
            code === "INVALID" && ++failures === attempts && this.#failed.add(key),
        )
        .then(() => this.#open.delete(call));
    }
    const read = ({ values }: Store): void => {
      for (const value of values.values()) this.#seen.add(value);
    };
    for (const node of this.#nodes()) {
      node.read(read, { level: "ONE" }).catch(() => {});
      node
        .watch({ read })
        .next()
        .catch(() => {});
    }
  }

  async #inject(fault: Fault, leader: string, follower: string): Promise<void> {
    const cluster = this.#cluster;
    const cut = (isCut: boolean): void => {
      for (const name of cluster.names)
        if (name !== follower) cluster.partition(follower, name, isCut);
    };
    if (fault === "acknowledger") await this.#write("last", cluster.followers());
    const victims: Partial<Record<Fault, string[]>> = {
      follower: [follower],
      leader: [leader],
      acknowledger: [leader],
      all: cluster.names,
    };
    for (const name of victims[fault] ?? [])
      await cluster.stop(name, this.#random.pick(["kill", "power"] as const));
    if (fault === "partition") cut(true);
    // The fault ends at once, or when the other nodes have finished without their peer.
    const others = cluster.names.filter((name) => fault !== "partition" || name !== follower);
    if (this.#random.chance(1, 3)) await cluster.time.advance(100);
    else await this.#poll(8_000, () => this.#hasEnded(others));
    // A node checks once a second whether to save a snapshot and compact its log.
    if (this.#random.chance(1, 4)) await cluster.time.advance(1_100);
    if (fault === "partition") cut(false);
  }

  async #startMissing(): Promise<void> {
    const cluster = this.#cluster;
    const start = (name: string): Promise<void> =>
      cluster
        .open(name, releaseOf(name, this.#round))
        .catch((error: Error) => assert.match(error.message, /a bug/));
    await cluster.run(Promise.all(cluster.names.filter((name) => !cluster.node(name)).map(start)));
  }

  /** Idle time costs most of a simulation, so no wait is longer than its condition needs. */
  async #poll(timeoutMs: number, condition: () => Promise<boolean>): Promise<boolean> {
    const { time } = this.#cluster;
    const startMs = time.monotonicMs();
    while (!(await condition())) {
      const waitedMs = time.monotonicMs() - startMs;
      if (waitedMs > timeoutMs) return false;
      await time.advance(30 + waitedMs / 4);
    }
    return true;
  }

  async #until(what: string, condition: () => Promise<boolean>): Promise<void> {
    if (await this.#poll(WAIT_MS_MAX, condition)) return;
    assert.fail(`timed out waiting for ${what}: ${JSON.stringify(await this.#serving())}`);
  }

  /** The health of the nodes that run and have not failed. */
  async #serving(names = this.#cluster.names): Promise<Health[]> {
    const cluster = this.#cluster;
    const all = await cluster.run(Promise.all(names.map((name) => cluster.node(name)?.health())));
    return all.filter((health) => health !== undefined && health.state !== "failed");
  }

  /** Whether these nodes have answered their calls and applied their log, or lack a quorum. */
  async #hasEnded(names?: string[]): Promise<boolean> {
    const cluster = this.#cluster;
    const serving = await this.#serving(names);
    if (2 * serving.length < cluster.names.length) return true;
    // The remaining node of a pair cannot take over unless it is in sync.
    const [first] = serving;
    if (
      names === undefined &&
      serving.length === 1 &&
      first?.role !== "primary" &&
      first?.inSync === false
    )
      return true;
    const nodes: object[] = serving.map(({ nodeId }) => cluster.node(nodeId));
    if ([...this.#open].some(({ node }) => nodes.includes(node))) return false;
    return this.#agree(serving);
  }

  #agree(serving: readonly Health[]): boolean {
    const leader = serving.find(({ isLeader }) => isLeader);
    return serving.every(
      ({ appliedIndex, leaderId }) =>
        appliedIndex === leader?.lastIndex && leaderId === leader.nodeId,
    );
  }

  async #isSettled(): Promise<boolean> {
    const ready = (await this.#serving()).filter(
      ({ healthy, isLeader, inSync }) => healthy && (isLeader || inSync !== false),
    );
    return ready.length === this.#cluster.names.length && this.#agree(ready);
  }

  #read(cluster: ReleaseCluster, name: string) {
    return cluster.run(cluster.node(name).read(entriesOf, { level: "ONE" }));
  }

  async #compare(): Promise<void> {
    const cluster = this.#cluster;
    await this.#until("the recovery", () => this.#isSettled());
    const state = await this.#read(cluster, cluster.leader());
    this.#check(state);
    for (const name of cluster.followers())
      assert.deepEqual(await this.#read(cluster, name), state);
  }

  /** @param position - the log index up to which the state must hold the acknowledged calls */
  #check(state: readonly [string, string][], position = Infinity): void {
    const keys = state.map(([key]) => key);
    for (const [key, { index, result }] of this.#acknowledged)
      if (index <= position)
        assert.equal(
          keys.indexOf(key) + 1,
          result,
          `the acknowledged command ${key} is lost or moved`,
        );
    for (const key of this.#failed) {
      assert(this.#throwing.has(key), `the call ${key} failed without an exception`);
      assert(!keys.includes(key), `the failed call ${key} was applied`);
    }
    for (const [, value] of state) this.#seen.add(value);
    assert(!this.#seen.has("partial") && !this.#seen.has("twice"), `a read saw ${[...this.#seen]}`);
  }

  /** Restores the backup under corrected code, where a new bug then makes the node rebuild its state. */
  async #restore(): Promise<void> {
    const cluster = this.#cluster;
    await this.#until("the backup", async () =>
      (await this.#serving()).some(
        ({ backup, lastIndex }) =>
          backup?.state === "archiving" && backup.archivedIndex === lastIndex,
      ),
    );
    const expected = await this.#read(cluster, cluster.leader());
    const toEnd = this.#random.chance(1, 2);
    const { restored, position } = await stageRestore(cluster, this.#random, toEnd);
    await restored.start("a", releaseOf("a", this.#round));
    const state = await this.#read(restored, "a");
    this.#check(state, position);
    assert.deepEqual(state, toEnd ? expected : expected.slice(0, state.length));
    // An earlier position may precede the entry that sets the format level.
    if (!toEnd && state.length === 0) return;
    const thrown = restored.run(restored.node("a").apply(this.#command("restored", ["a"])));
    await assert.rejects(thrown, { code: "INVALID", outcome: "not_applied" });
    assert.deepEqual(await this.#read(restored, "a"), state);
    this.events.add("restored");
  }
}
