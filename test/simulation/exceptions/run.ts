/** Commands that throw midway, under faults. The model is the list of calls without the failed ones. */
import assert from "node:assert/strict";
import type { ReplicationError } from "../../../pkg/replication/errors.js";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/index.js";
import type { EmbeddedMode } from "../../harness/embedded-cluster.js";
import { type Release, ReleaseCluster } from "../../support/release-cluster.js";

export const SHORT_LOG = {
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "4",
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "2",
};
const ROUNDS = 2;
/** `acknowledger`: the leader crashes as it acknowledges a command that throws on the others. */
const FAULTS = ["none", "down", "follower", "partition", "leader", "acknowledger", "all"] as const;
type Fault = (typeof FAULTS)[number];

/** A command's `value` lists the nodes on which it throws, and `op` is the round that fixes the bug. */
export const releaseOf = (name: string, round = 0): Release => ({
  initial: () => ({ values: new Map() }),
  apply({ values }, { op, key, value }) {
    values.set(key, values.has(key) ? "twice" : "partial");
    if (value.includes(name) && round < Number(op)) throw new TypeError("a bug");
    if (values.get(key) === "partial") values.set(key, "whole");
    return values.size;
  },
});

export class ExceptionRun {
  /** The place of each acknowledged key in the list, from 1. */
  readonly acknowledged = new Map<string, unknown>();
  readonly failed = new Set<string>();
  readonly #seen = new Set<string>();
  readonly #random: SeededRandom;
  readonly #cluster: ReleaseCluster;
  readonly #failoverMs: number;
  #round = 0;

  private constructor(cluster: ReleaseCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#failoverMs = cluster.names.length === 2 ? 9_000 : 2_000;
  }

  /** @throws AssertionError */
  static async of(
    mode: EmbeddedMode,
    seed: number,
    faults: readonly Fault[] = FAULTS,
  ): Promise<ExceptionRun> {
    const random = seededRandom(seed).fork("run");
    const ofPair = mode === "ha_standby" && { NORNICDB_CLUSTER_HA_SYNC_FALLBACK: "async:3s" };
    const settings = { ...random.pick([{}, SHORT_LOG]), ...ofPair };
    const cluster = await ReleaseCluster.of(mode, releaseOf, settings, seed);
    const run = new ExceptionRun(cluster, random);
    for (const name of cluster.names) cluster.host(name).disk.syncDelayMs = random.pick([0, 1, 5]);
    try {
      while (run.#round < ROUNDS) await run.#runRound(faults);
    } catch (cause) {
      const log = cluster.lines
        .filter(({ level }) => level !== "info")
        .slice(-20)
        .map(({ name, event, message }) => `${name} ${event} ${message}`);
      throw new Error(`seed ${seed}: ${cause}\n${log.join("\n")}`, { cause });
    }
    return run;
  }

  async #runRound(faults: readonly Fault[]): Promise<void> {
    const cluster = this.#cluster;
    const random = this.#random;
    const { names, time, lines } = cluster;
    const leader = cluster.leader();
    const followers = cluster.followers();
    const fault = random.pick<Fault>(names.length > 1 ? faults : ["none", "all"]);
    const throwers =
      fault === "acknowledger" ? [] : random.pick([names, names, [random.pick(names)], followers]);
    const logged = lines.length;
    if (fault === "down") {
      await cluster.stop(followers[0]);
      await time.advance(this.#failoverMs);
    }
    const count = random.between(3, 10);
    const answered = this.acknowledged.size + this.failed.size;
    for (let at = 0; at < count; at += 1) {
      this.#call(`${this.#round}.${at}`, random.chance(1, 3) ? throwers : []);
      await time.advance(random.pick([0, 0, 1, 4]));
    }
    await time.advance(random.pick([0, 2, 8, 20, 60]));
    await this.#inject(fault, leader, followers[0]);
    await this.#startMissing();
    await time.advance(5_000);
    const hasStopped = lines.slice(logged).some(({ event }) => event === "node_failed");
    if (throwers === names && fault !== "leader" && fault !== "all") {
      assert(!hasStopped, `a node stopped although all agree (${fault})`);
      if (fault === "none" || fault === "down")
        assert.equal(this.acknowledged.size + this.failed.size, answered + count, "a call is open");
    }
    this.#round += 1;
    if (hasStopped || random.chance(1, 3)) {
      for (const name of names) await cluster.stop(name);
      await this.#startMissing();
    }
    await this.#compare();
  }

  /** Sends a call and sometimes its retry, and reads while they are applied. */
  #call(key: string, throwers: readonly string[]): void {
    const nodes = this.#cluster.names.flatMap((name) => this.#cluster.node(name) ?? []);
    const command = { op: `${this.#round + 1}`, key, value: throwers.join() };
    const attempts = this.#random.pick([1, 1, 2]);
    let failures = 0;
    for (let sent = 0; sent < attempts; sent += 1)
      this.#random
        .pick(nodes)
        .apply(command, { requestId: key })
        .then(
          ({ result }) => this.acknowledged.set(key, result),
          ({ code }: ReplicationError) =>
            code === "INVALID" && ++failures === attempts && this.failed.add(key),
        );
    for (const node of nodes)
      node
        .read(({ values }) => [...values.values()].map((one) => this.#seen.add(one)), {
          level: "ONE",
        })
        .catch(() => {});
  }

  async #inject(fault: Fault, leader: string, follower: string): Promise<void> {
    const cluster = this.#cluster;
    const cut = (isCut: boolean): void => {
      for (const name of cluster.names)
        if (name !== follower) cluster.partition(follower, name, isCut);
    };
    if (fault === "acknowledger") {
      const key = `${this.#round}.last`;
      const command = { op: `${this.#round + 1}`, key, value: cluster.followers().join() };
      this.acknowledged.set(key, (await cluster.run(cluster.node(leader).apply(command))).result);
    }
    const victims: Partial<Record<Fault, string[]>> = {
      follower: [follower],
      leader: [leader],
      acknowledger: [leader],
      all: cluster.names,
    };
    for (const name of victims[fault] ?? [])
      await cluster.stop(name, this.#random.pick(["kill", "power"] as const));
    if (fault === "partition") cut(true);
    await cluster.time.advance(
      fault === "none" ? 0 : this.#random.pick([100, this.#failoverMs, 2 * this.#failoverMs]),
    );
    if (fault === "partition") cut(false);
  }

  async #startMissing(): Promise<void> {
    for (const name of this.#cluster.names.filter((one) => !this.#cluster.node(one)))
      await this.#cluster
        .start(name, releaseOf(name, this.#round))
        .catch((error: Error) => assert.match(error.message, /a bug/));
  }

  async #compare(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.settle();
    // A replica that applied an aborted command waits for a snapshot.
    if (cluster.events("error").includes("storage_lost")) await cluster.verify();
    const states = await cluster.read(({ values }) => [...values]);
    for (const state of states) {
      const keys = state.map(([key]) => key);
      for (const [key, place] of this.acknowledged)
        assert.equal(
          keys.indexOf(key) + 1,
          place,
          `the acknowledged command ${key} is lost or moved`,
        );
      for (const key of this.failed)
        assert(!keys.includes(key), `the failed call ${key} was applied`);
      for (const [, value] of state) this.#seen.add(value);
      assert.deepEqual(state, states[0]);
    }
    assert(!this.#seen.has("partial") && !this.#seen.has("twice"), `a read saw ${[...this.#seen]}`);
  }
}
