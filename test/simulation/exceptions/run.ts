/** Commands that throw midway, under faults. The model is the list of calls without the failed ones. */
import assert from "node:assert/strict";
import { BoundFiles } from "../../../pkg/replication/abort/bound-files.ts";
import type { ReplicationError } from "../../../pkg/replication/errors.ts";
import type { Health } from "../../../pkg/replication/health-types.ts";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/index.ts";
import { skipEntry } from "../../../pkg/wiring/skip/skip-entry.ts";
import type { EmbeddedMode } from "../../harness/embedded-cluster.ts";
import { type Release, ReleaseCluster, type Store } from "../../support/release-cluster.ts";
import { enableLags, lagging } from "./apply-lag.ts";
import { stageRestore } from "./restore.ts";

export const SHORT_LOG = {
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "4",
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "2",
};
const BACKUP = { NORNICDB_BACKUP_URL: "file:///backup", NORNICDB_BACKUP_INTERVAL: "200ms" };
const FAST_ELECTIONS = {
  NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "500ms",
  NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT: "250ms",
};
const FREQUENT_COMPARISONS = { NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s" };
const WAIT_MS_MAX = 30_000;
/** Allows for one request that the leader refuses, and its repetition. */
const SNAPSHOT_WAIT_MS_MAX = 3_000;
/** The events and problems that say that a state has diverged, or is corrupt. */
const ALARMS = [
  "replica_differs",
  "apply_not_deterministic",
  "repair_withheld",
  "snapshot_incomplete",
  "storage_lost",
  "replicas_diverged",
  "data_corrupt",
];
/**
 * `deployment`: each node in turn gets a release that adds, keeps or corrects the bug.
 * `acknowledger`: the leader crashes as it acknowledges a command that throws on the others.
 */
const FAULTS = [
  "down",
  "follower",
  "partition",
  "leader",
  "leader",
  "all",
  "leader",
  "deployment",
  "deployment",
  "acknowledger",
] as const;
export type Fault = (typeof FAULTS)[number];
type Stop = "close" | "kill" | "power";

/** What a release does with a bad command. The source text of the definition is equal in all. */
const OTHER_RELEASES = ["accepts", "rejects", "rejects late", "throws too"] as const;
type Behaviour = "throws" | (typeof OTHER_RELEASES)[number];

/** What tells the releases apart: the digest of their sources, a release id, both, or nothing. */
const IDENTITIES = {
  sources: (name: string) => ({ sources: { hash: name }, releaseId: "" }),
  "sources under a stale id": (name: string) => ({ sources: { hash: name }, releaseId: "stale" }),
  "release id": (name: string) => ({ sources: { hash: "", gap: "hidden" }, releaseId: name }),
  nothing: () => ({ sources: { hash: "", gap: "hidden" }, releaseId: "" }),
};
export type Identity = keyof typeof IDENTITIES;
/** With these, equal code keeps the cluster serving. */
const PROVEN: readonly Identity[] = ["sources", "sources under a stale id", "release id"];

const releaseOf = (behaviour: Behaviour): Release => ({
  initial: () => ({ values: new Map(), migrations: [] }),
  apply({ values, migrations }, { op, key }, { index, reject }) {
    const effect = op === "bad" ? behaviour : op;
    if (effect === "rejects late") migrations?.push(index);
    if (effect.startsWith("rejects")) reject("CONFLICT", "a bad command");
    values.set(key, values.has(key) ? "twice" : "partial");
    if (effect.startsWith("throws")) throw new TypeError("a bug");
    if (values.get(key) === "partial") values.set(key, "whole");
    return values.size;
  },
});

const lostOf = ({ problems }: Health) => problems?.find(({ code }) => code === "state_lost");
/** Whether the node has given up copying, and asks for the deployment to continue. */
const needsDeployment = (health: Health) =>
  /continue the deployment/.test(lostOf(health)?.message ?? "");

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
  readonly #releases = new Map<string, Behaviour>();
  #other: Behaviour = "accepts";
  /** Whether a crash has removed a leader's outcome, or the only code that repeats it. */
  #mayWait = false;
  #calls = 0;
  /** Whether the operator continues a deployment past a node that asks for that. */
  #isDeploying = false;
  /** By node, since when it has lacked a state that its leader has. */
  readonly #waits = new Map<string, { readonly term: number; readonly sinceMs: number }>();

  readonly #identity: Identity;

  private constructor(cluster: ReleaseCluster, random: SeededRandom, identity: Identity) {
    this.#identity = identity;
    this.#cluster = cluster;
    this.#random = random;
  }

  /** @throws Error that names the seed */
  static async of(
    mode: EmbeddedMode,
    seed: number,
    faults: readonly Fault[] = FAULTS,
    identity: Identity = PROVEN[Math.floor(seed / 2) % PROVEN.length],
  ): Promise<ExceptionRun> {
    const random = seededRandom(seed).fork("run");
    const hasBackup = seed % 5 === 1;
    const ofPair = mode === "ha_standby" && { NORNICDB_CLUSTER_HA_SYNC_FALLBACK: "async:1s" };
    const settings = {
      ...random.pick([{}, SHORT_LOG]),
      ...(mode === "raft" && FAST_ELECTIONS),
      ...ofPair,
      ...(hasBackup && BACKUP),
      ...(seed % 3 === 0 && FREQUENT_COMPARISONS),
    };
    const cluster = new ReleaseCluster(mode, settings, seed);
    const run = new ExceptionRun(cluster, random, identity);
    const disableLags = enableLags();
    try {
      await run.#run(random.pick(faults));
      if (hasBackup) await run.#restore();
    } catch (cause) {
      const log = cluster.lines
        .filter(({ level }) => level !== "info")
        .slice(-20)
        .map(({ name, event, message }) => `${name} ${event} ${message}`);
      throw new Error(`seed ${seed}: ${cause}\n${log.join("\n")}`, { cause });
    } finally {
      disableLags();
    }
    for (const { event } of cluster.lines) run.events.add(event);
    return run;
  }

  async #run(drawn: Fault): Promise<void> {
    const cluster = this.#cluster;
    const random = this.#random;
    const { names } = cluster;
    const fault = names.length > 1 || drawn === "deployment" ? drawn : "all";
    if (fault === "deployment") this.#other = random.pick(OTHER_RELEASES);
    const addsBug = fault === "acknowledger" || (fault === "deployment" && random.chance(1, 3));
    for (const name of names) this.#setRelease(name, addsBug ? this.#other : "throws");
    await cluster.boot((name) => this.#releaseAt(name));
    await this.#recover();
    for (const name of names) cluster.host(name).disk.syncDelayMs = random.pick([0, 1, 5]);
    if (fault === "deployment") await this.#deploy(addsBug ? "throws" : this.#other);
    else if (fault === "acknowledger") await this.#loseAcknowledger();
    else await this.#inject(fault);
    await this.#write("good");
    await this.#compare();
    const hasStopped = cluster.events("error").includes("node_failed");
    assert(!hasStopped || (names.length === 1 && this.#mayWait), "a node has stopped");
    assert(!cluster.events("error").includes("trial_contradicted"), "a trial was contradicted");
    this.#expectNoAlarm(cluster.lines.map(({ event }) => event));
  }

  #expectNoAlarm(codes: readonly string[]): void {
    const alarm = codes.find((code) => ALARMS.includes(code));
    assert(alarm === undefined, `a false alarm: ${alarm}`);
  }

  /** @param serving - the reports of all running nodes */
  #expectSnapshots(serving: readonly Health[]): void {
    const nowMs = this.#cluster.time.monotonicMs();
    const leader = serving.find((health) => health.isLeader && health.healthy);
    for (const name of this.#cluster.names) {
      const health = serving.find(({ nodeId }) => nodeId === name);
      const isWaiting = leader && health && lostOf(health) && !needsDeployment(health);
      if (!isWaiting || this.#waits.get(name)?.term !== leader.term) this.#waits.delete(name);
      if (!isWaiting) continue;
      if (!this.#waits.has(name)) this.#waits.set(name, { term: leader.term, sinceMs: nowMs });
      const waitedMs = nowMs - this.#waits.get(name).sinceMs;
      assert(waitedMs < SNAPSHOT_WAIT_MS_MAX, `${name} waits for a snapshot of ${leader.nodeId}`);
    }
  }

  #setRelease(name: string, behaviour: Behaviour): void {
    this.#releases.set(name, behaviour);
    const { sources, releaseId } = IDENTITIES[this.#identity](behaviour);
    this.#cluster.setReleaseId(name, releaseId);
    this.#cluster.host(name).sources = sources;
  }

  #releaseAt(name: string): Release {
    const release = releaseOf(this.#releases.get(name) as Behaviour);
    return lagging(release, this.#cluster, name, this.#random.pick([0, 0, 3, 15]));
  }

  /** Returns while calls are in flight. One burst in eight leaves a backlog. */
  async #burst(): Promise<void> {
    const random = this.#random;
    const { time } = this.#cluster;
    const isBacklog = random.chance(1, 8);
    const count = isBacklog ? 12 : random.between(2, 5);
    for (let at = 0; at < count; at += 1) {
      this.#call(random.chance(1, 4) || at === 1 ? "bad" : "good");
      if (!isBacklog) await time.advance(random.pick([0, 0, 1, 4]));
    }
    await time.advance(random.pick([0, 1, 2, 4, 8, 20]));
  }

  async #deploy(behaviour: Behaviour): Promise<void> {
    const cluster = this.#cluster;
    const { names } = cluster;
    const first = this.#random.between(0, names.length - 1);
    const stops = this.#random.pick<Stop[]>([["close"], ["close", "kill", "power"]]);
    this.#isDeploying = this.#random.chance(2, 3);
    for (const name of [...names.slice(first), ...names.slice(0, first)]) {
      const how = this.#random.pick(stops);
      await this.#burst();
      this.#mayWait = how !== "close" && behaviour.startsWith("throws");
      await cluster.stop(name, how);
      // No outcome is lost in a clean stop, so the survivors need neither this node nor its code.
      if (how === "close" && this.#other === "throws too") await this.#expectService();
      else if (names.length > 2 && this.#random.chance(1, 2)) await this.#expectReads();
      this.#setRelease(name, behaviour);
      await this.#recover();
    }
    this.#isDeploying = false;
  }

  /** While one member is down, the others serve reads after a bad command, if the leader can. */
  async #expectReads(): Promise<void> {
    const cluster = this.#cluster;
    const hasLeader = async () =>
      (await this.#serving()).some((one) => one.isLeader && one.healthy);
    if (!(await this.#poll(3_000, hasLeader))) return;
    this.#call("bad");
    await this.#until("the calls", () => this.#hasEnded());
    await this.#until("the snapshots", async () =>
      (await this.#serving()).every((health) => health.healthy || needsDeployment(health)),
    );
    for (const { nodeId, healthy } of await this.#serving())
      if (healthy) this.#check(await this.#read(cluster, nodeId, "LEADER"));
  }

  async #loseAcknowledger(): Promise<void> {
    const cluster = this.#cluster;
    for (const name of cluster.followers()) {
      await cluster.stop(name, "close");
      this.#setRelease(name, "throws");
      await this.#recover();
    }
    await this.#write("bad");
    await cluster.stop(cluster.leader(), this.#random.pick(["kill", "power"] as const));
    const hasSuccessor = async () =>
      (await this.#serving()).some(({ role }) => role === "leader" || role === "primary");
    await this.#poll(8_000, hasSuccessor);
    await cluster.time.advance(this.#random.pick([100, 1_200]));
    await this.#recover();
  }

  /** Starts the stopped nodes, and acts as the operator if they have to wait for one. */
  async #recover(): Promise<void> {
    const cluster = this.#cluster;
    const isWaiting = async (): Promise<boolean> =>
      this.#nodes().length === 0 ||
      (await this.#serving()).some(({ problems }) =>
        problems?.some(({ code }) => code === "command_undecided"),
      );
    await this.#startMissing();
    const startMs = cluster.time.monotonicMs();
    const isLate = () => this.#nodes().length === 0 || cluster.time.monotonicMs() - startMs > 3_000;
    await this.#until(
      "the recovery",
      async () => (await this.#isSettled()) || (isLate() && isWaiting()),
    );
    if (await this.#isSettled()) return;
    assert(this.#mayWait, "the cluster does not serve, although no outcome is lost");
    if (this.#other === "throws too") await this.#waive();
    else {
      this.events.add("rolled_back");
      const name = this.#random.pick(cluster.names);
      await cluster.stop(name);
      this.#setRelease(name, this.#other);
    }
    await this.#startMissing();
    await this.#until("the remedy", () => this.#isSettled());
  }

  /** Runs the step of `nornicctl doctor`, once. */
  async #waive(): Promise<void> {
    const cluster = this.#cluster;
    for (const name of cluster.names) {
      const { disk, config } = cluster.host(name);
      const { index } = new BoundFiles(disk, config.cluster.dataDir).read("undecided") ?? {};
      if (index === undefined) continue;
      await cluster.run(skipEntry(cluster.system(name), config, index, { force: true, waitMs: 0 }));
      this.events.add("waived");
      return;
    }
  }

  /** The running nodes must answer their calls, and acknowledge a new one. */
  async #expectService(names?: string[]): Promise<void> {
    if (this.#nodes().length === 0) return;
    const serves = await this.#poll(WAIT_MS_MAX, () => this.#hasEnded(names));
    assert(serves, "the cluster does not serve without the missing node");
    await this.#write("good");
  }

  #command(op: string) {
    const key = `k${++this.#calls}`;
    if (op !== "good") this.#throwing.add(key);
    return { op, key, value: "" };
  }

  /** Waits for the leader's acknowledgement. */
  async #write(op: string): Promise<void> {
    const cluster = this.#cluster;
    const command = this.#command(op);
    const receipt = cluster.node(cluster.leader()).apply(command, { timeoutMs: WAIT_MS_MAX });
    this.#acknowledged.set(command.key, await cluster.run(receipt));
  }

  #nodes() {
    return this.#cluster.names.flatMap((name) => this.#cluster.node(name) ?? []);
  }

  /** Sends a call and sometimes its retry, and reads and watches while they are applied. */
  #call(op: string): void {
    const command = this.#command(op);
    const { key } = command;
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
            (code === "INVALID" || code === "CONFLICT") &&
            ++failures === attempts &&
            this.#failed.add(key),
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

  /** All nodes run equal code. */
  async #inject(fault: Fault): Promise<void> {
    const cluster = this.#cluster;
    const leader = cluster.leader();
    const [follower] = cluster.followers();
    const others = cluster.names.filter((name) => name !== follower);
    if (fault === "down") {
      await cluster.stop(follower);
      // A pair acknowledges this write once it has given up on its standby.
      await this.#write("good");
    }
    await this.#burst();
    const victims: Partial<Record<Fault, string[]>> = {
      follower: [follower],
      leader: [leader],
      all: cluster.names,
    };
    for (const name of victims[fault] ?? [])
      await cluster.stop(name, this.#random.pick<Stop>(["close", "kill", "power"]));
    if (fault === "partition") for (const name of others) cluster.partition(follower, name);
    // The fault ends at once, or when the other nodes have finished without their peer.
    if (fault !== "down" && this.#random.chance(1, 3)) await cluster.time.advance(100);
    else await this.#expectService(fault === "partition" ? others : undefined);
    if (fault === "down")
      assert.equal(this.#acknowledged.size + this.#failed.size, this.#calls, "a call is open");
    // A node checks once a second whether to save a snapshot and compact its log.
    if (this.#random.chance(1, 4)) await cluster.time.advance(1_100);
    if (fault === "partition") for (const name of others) cluster.partition(follower, name, false);
    await this.#recover();
  }

  async #startMissing(): Promise<void> {
    const cluster = this.#cluster;
    const start = (name: string): Promise<void> =>
      cluster
        .open(name, this.#releaseAt(name))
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
      await time.advance(50 + waitedMs / 3);
    }
    return true;
  }

  async #until(what: string, condition: () => Promise<boolean>): Promise<void> {
    if (await this.#poll(WAIT_MS_MAX, condition)) return;
    assert.fail(
      `timed out waiting for ${what}: ${(await this.#serving()).map(({ nodeId, role, appliedIndex, lastIndex, reason }) => `\n${nodeId} ${role} ${appliedIndex}/${lastIndex} ${reason}`)}`,
    );
  }

  /** The health of the nodes that run and have not failed. */
  async #serving(names = this.#cluster.names): Promise<Health[]> {
    const cluster = this.#cluster;
    const all = await cluster.run(Promise.all(names.map((name) => cluster.node(name)?.health())));
    const serving = all.filter((health) => health !== undefined && health.state !== "failed");
    this.#expectNoAlarm(serving.flatMap(({ problems = [] }) => problems.map(({ code }) => code)));
    this.#expectSnapshots(serving);
    if (serving.some(needsDeployment)) this.events.add("copy_withheld");
    return serving;
  }

  /** Whether these nodes have answered their calls and applied their log. */
  async #hasEnded(names?: string[]): Promise<boolean> {
    const cluster = this.#cluster;
    const serving = await this.#serving(names);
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
    if (this.#cluster.leader() === undefined) return false;
    const ready = (await this.#serving()).filter(
      (health) =>
        (health.healthy || (this.#isDeploying && !health.isLeader && needsDeployment(health))) &&
        (health.isLeader || health.inSync !== false),
    );
    return ready.length === this.#cluster.names.length && this.#agree(ready);
  }

  #read(cluster: ReleaseCluster, name: string, level: "ONE" | "LEADER" = "ONE") {
    return cluster.run(cluster.node(name).read(entriesOf, { level }));
  }

  async #compare(): Promise<void> {
    const cluster = this.#cluster;
    await this.#until("the recovery", () => this.#isSettled());
    const state = await this.#read(cluster, cluster.leader());
    this.#check(state);
    const copies = this.#nodes().map((node) =>
      node.read((one) => structuredClone(one), { level: "ONE" }),
    );
    const [first, ...others] = await cluster.run(Promise.all(copies));
    for (const other of others) assert.deepEqual(other, first, "the replicas differ");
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
    await restored.start("a", releaseOf(this.#other));
    const state = await this.#read(restored, "a");
    this.#check(state, position);
    assert.deepEqual(state, toEnd ? expected : expected.slice(0, state.length));
    // An earlier position may precede the entry that sets the format level.
    if (!toEnd && state.length === 0) return;
    const thrown = restored.run(restored.node("a").apply(this.#command("throws")));
    await assert.rejects(thrown, { code: "INVALID", outcome: "not_applied" });
    assert.deepEqual(await this.#read(restored, "a"), state);
    this.events.add("restored");
  }
}
