import type { Deployment } from "./deployment.ts";
import { union, type Writes, without } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { messagesOf, Operator } from "./operator.ts";
import { findDisorder, findUnreported } from "./status.ts";
import type { World } from "./world.ts";

/** What a node finds in place of its data directory. */
export type Accident =
  | "empty disk"
  | "earlier image"
  /** A copy of this deployment that has taken writes elsewhere. */
  | "diverged clone"
  | "copy of a peer"
  | "restored snapshot"
  /** A snapshot restored into a Raft member with `bootstrap: false`. */
  | "seeded snapshot"
  | "foreign disk";

/** Exceeds the minute for which a pair damps repeated failovers. */
const RECOVERY_MS = 90_000;
const REPORT_MS = 20_000;
/** A node that has run for this long has been reached by its peers. */
const CONTACT_MS = 1_000;

/** Checks the invariants of a replicated deployment. README.md defines them. */
export class Checker {
  readonly #deployment: Deployment;
  readonly #world: World;
  #accidents: ReadonlyMap<Machine, Accident> = new Map();
  /** Nodes that were already stopped while the others still ran. */
  #absent: readonly Machine[] = [];
  /** Acknowledged writes that no disk held after the accident. */
  #erased: Writes = new Set();
  /** Acknowledged writes that survived only in log entries not known to be committed. */
  #uncommitted: Writes = new Set();
  /** Whether a node that lacked surviving writes was elected, and could not have known. */
  #hasForked = false;
  #hasElected = false;
  /** Leaders that kept running. They exclude members that forgot entries from their quorums. */
  #incumbents: readonly Machine[] = [];

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    this.#world = deployment.world;
  }

  /** Call after the disks have been replaced, and before their nodes start. */
  async recordAccidents(
    accidents: ReadonlyMap<Machine, Accident>,
    absent: readonly Machine[] = [],
  ): Promise<void> {
    const { machines } = this.#deployment;
    this.#accidents = accidents;
    // A primary whose shutdown outlasts its standby's records that standby as out of sync.
    const beforeMs = this.#world.time.monotonicMs() - CONTACT_MS / 2;
    const early = machines.filter(({ process, stoppedAtMs }) => !process && stoppedAtMs < beforeMs);
    this.#absent = this.#world.layout.mode === "ha_standby" ? [...absent, ...early] : absent;
    this.#incumbents = this.#deployment.leaders;
    for (const [machine, accident] of accidents) {
      machine.trace(`GETS ${accident}`);
      this.#world.tags.add(`fault: ${accident}`);
    }
    const disks = await Promise.all(machines.map((machine) => machine.holdings()));
    const held = union(...disks.map((disk) => disk.held));
    this.#erased = new Set(
      without(this.#world.ledger.acknowledged.keys(), union(held, this.#setAside())),
    );
    this.#uncommitted = new Set(without(held, union(...disks.map((disk) => disk.committed))));
    if (this.#world.layout.mode === "multi_region")
      this.#deployment.onWrite = (one) => this.#judgeWrite(one);
    this.#deployment.onElected = (machine) => {
      this.#judgeElection(machine).catch((error: Error) =>
        this.#world.violate("error", `${error.stack}`),
      );
    };
  }

  #except(exception: string): void {
    this.#world.trace?.(`EXCEPTION ${exception}`);
    this.#world.tags.add(`exception: ${exception}`);
  }

  #has(accident: Accident): boolean {
    return [...this.#accidents.values()].includes(accident);
  }

  #setAside(): Writes {
    return union(...this.#deployment.machines.map((machine) => machine.setAside()));
  }

  /** Whether the settings of a pair allow a failover that leaves acknowledged writes behind. */
  get #isLossy(): boolean {
    const { mode, syncMode, policy } = this.#world.layout;
    return mode === "ha_standby" && (syncMode === "async" || policy === "availability");
  }

  async #judgeElection(leader: Machine): Promise<void> {
    const { layout, time } = this.#world;
    const isFirst = !this.#hasElected;
    this.#hasElected = true;
    const sinceMs = Math.max(leader.process?.startedAtMs ?? 0, time.monotonicMs() - CONTACT_MS);
    const { held } = await leader.holdings();
    if (isFirst && layout.mode === "ha_standby") await this.#judgePromotion(leader, held);
    const ahead: Machine[] = [];
    for (const other of this.#deployment.groupOf(leader)) {
      if (other !== leader && without((await other.holdings()).held, held).length > 0)
        ahead.push(other);
    }
    const isSecond =
      layout.bootstrap !== undefined &&
      this.#accidents.get(leader) === "empty disk" &&
      held.size === 0;
    if (isSecond && ahead.length > 0)
      this.#world.violate("mixture", `${leader.name} has bootstrapped a second cluster`);
    if (ahead.length === 0 || this.#hasForked || this.#findObstacle() !== undefined) return;
    const wasReachable = ahead.some(({ process }) => process && process.startedAtMs < sinceMs);
    if (wasReachable || !this.#has("earlier image")) return;
    this.#hasForked = true;
    this.#except("the newest disk was offline during an election");
  }

  /** A region that cannot reach the others takes writes, even if its disk is out of date. */
  async #judgeWrite(leader: Machine): Promise<void> {
    const { leaders, groups } = this.#deployment;
    if (!this.#accidents.has(leader) || leaders.length === groups.length) return;
    if (
      this.#findObstacle() !== undefined ||
      without(this.#survivors(), await leader.content()).length === 0
    )
      return;
    this.#hasForked = true;
    this.#except("an outdated region took writes while another was offline");
  }

  /** An intact standby can tell that its primary has lost the disk that held the newest writes. */
  async #judgePromotion(primary: Machine, held: Writes): Promise<void> {
    const { ledger, layout } = this.#world;
    const replicator = primary.process?.replicator;
    const missing = without(ledger.acknowledgedBy("own"), union(held, this.#setAside()));
    if (missing.length === 0 || this.#accidents.has(primary)) return;
    if (replicator === undefined || !("failovers" in replicator)) return;
    const what = `${primary.name} was promoted without ${missing.length} acknowledged writes`;
    const wasOutOfSync = missing.some((id) => ledger.acknowledged.get(id)?.durability === "local");
    if (
      wasOutOfSync &&
      !this.#has("restored snapshot") &&
      !this.#isLossy &&
      layout.arbiter !== "peer"
    )
      this.#world.violate("unreported", what);
    replicator.failovers().then(
      (events) => {
        const cause = events.findLast(({ event }) => event === "became_primary")?.cause;
        if (cause?.includes("no acknowledged write is missing"))
          this.#world.violate("unreported", `${what}, and says: ${cause}`);
      },
      () => {},
    );
  }

  /** Why the disks do not allow recovery without an operator, if they do not. */
  #findObstacle(): string | undefined {
    for (const group of this.#deployment.groups) {
      const accidents = group.flatMap((machine) => this.#accidents.get(machine) ?? []);
      if (accidents.length === 0) continue;
      const count = (...kinds: Accident[]): number =>
        accidents.filter((one) => kinds.includes(one)).length;
      const { mode, bootstrap } = this.#world.layout;
      const isOnlyRegion =
        mode === "multi_region" && group.length === 1 && this.#accidents.size === 1;
      if (isOnlyRegion && count("empty disk", "earlier image", "restored snapshot") === 1) continue;
      // This is the runbook for restoring a pair.
      if (mode === "ha_standby" && count("restored snapshot") === 1 && count("empty disk") === 1)
        continue;
      if (count("empty disk", "earlier image", "seeded snapshot") < accidents.length)
        return "no history contains the others";
      const isCurrent = (one: Machine): boolean =>
        !this.#accidents.has(one) && !this.#absent.includes(one);
      if (mode !== "raft" && !group.some(isCurrent)) return "no current disk is intact";
      if (mode === "ha_standby") continue;
      if (count("empty disk") === group.length && bootstrap !== "converted") continue;
      const hasIncumbent = group.some((one) => this.#incumbents.includes(one));
      if (
        2 * (hasIncumbent ? accidents.length : count("empty disk", "seeded snapshot")) >
        group.length
      )
        return "a majority lost its votes";
    }
    return undefined;
  }

  /** Requires full working order, and a write on every leader that reaches all nodes. */
  async requireRecovery(): Promise<void> {
    const deployment = this.#deployment;
    let hasWritten = false;
    const problem = await this.#world.waitOut(RECOVERY_MS, async () => {
      const disorder = await findDisorder(deployment);
      if (disorder !== undefined || hasWritten) return disorder;
      for (const leader of deployment.leaders) {
        if (!(await deployment.writeTo(leader))) return `${leader.name} refuses writes`;
      }
      hasWritten = true;
      return "the last write has not been replicated";
    });
    if (problem === undefined || this.#hasForked) return;
    const messages = await Promise.all(deployment.machines.map(messagesOf));
    this.#world.violate("not recovered", `${problem}; the nodes say ${JSON.stringify(messages)}`);
  }

  /** The final check, once every node has been started and the network is whole. */
  async finish(): Promise<void> {
    const world = this.#world;
    const deployment = this.#deployment;
    const obstacle = this.#findObstacle();
    if (obstacle === undefined && !this.#hasForked) {
      world.tags.add("outcome: recovery required");
      await this.requireRecovery();
      if (!this.#hasForked) await this.#requireSurvivors();
    } else {
      if (obstacle !== undefined) world.tags.add(`outcome: ${obstacle}`);
      await this.#requireIntactMajority();
    }
    const unreported = await world.waitOut(REPORT_MS, () => findUnreported(deployment));
    if (unreported !== undefined) world.violate("unreported", unreported);
    await this.#requireNothingDestroyed();
    for (const machine of deployment.machines) {
      if (machine.failure !== undefined && this.#accidents.get(machine) !== "copy of a peer")
        world.violate("error", `${machine.name} ${machine.failure}`);
    }
    if (this.#accidents.size > 0) return;
    for (const event of [
      "history_conflict",
      "log_lost",
      "region_is_ahead",
      "region_forked",
      "region_differs",
    ]) {
      if (world.tags.has(`event: ${event}`))
        world.violate("not recovered", `false alarm: ${event}`);
    }
  }

  /** Whether one kind of accident left a node intact, and all nodes run. */
  get hasRemedy(): boolean {
    const { machines } = this.#deployment;
    const isSimple =
      new Set(this.#accidents.values()).size === 1 && this.#accidents.size < machines.length;
    return isSimple && machines.every(({ process }) => process !== undefined);
  }

  /** Requires that the commands which status names restore full working order. */
  async requireRemedy(): Promise<void> {
    this.#deployment.onElected = () => {};
    this.#deployment.onWrite = async () => {};
    this.#hasForked = false;
    await new Operator(this.#deployment, "lost").restoreService();
    await this.requireRecovery();
  }

  #survivors(): readonly string[] {
    return without(this.#world.ledger.acknowledged.keys(), this.#erased);
  }

  async #requireSurvivors(): Promise<void> {
    const [leader] = this.#deployment.leaders;
    if (leader === undefined) return;
    const isPair = this.#world.layout.mode === "ha_standby";
    const required = isPair ? this.#survivors() : without(this.#survivors(), this.#uncommitted);
    const missing = without(required, await leader.content());
    if (missing.length === 0) return;
    if (this.#isLossy && this.#accidents.size === 0)
      this.#except("a lossy failover salvaged writes");
    else this.#world.violate("not recovered", `${leader.name} leads without ${missing.join()}`);
  }

  /** Whatever a minority holds, the other members of a Raft cluster keep accepting writes. */
  async #requireIntactMajority(): Promise<void> {
    const deployment = this.#deployment;
    const intact = deployment.machines.filter((machine) => !this.#accidents.has(machine));
    if (this.#world.layout.mode !== "raft" || intact.length < 2 || this.#absent.length > 0) return;
    const problem = await this.#world.waitOut(REPORT_MS, async () => {
      const leaderId = intact[0]?.process?.replicator.leaderId();
      const leader = deployment.machines.find(({ name }) => name === leaderId);
      if (leader !== undefined && (await deployment.writeTo(leader))) return undefined;
      return "the intact majority accepts no writes";
    });
    if (problem !== undefined) this.#world.violate("not recovered", problem);
  }

  async #requireNothingDestroyed(): Promise<void> {
    const disks = await Promise.all(this.#deployment.machines.map((one) => one.holdings()));
    const replaced = without(this.#survivors(), union(...disks.map(({ held }) => held)));
    if (replaced.length === 0) return;
    const gone = without(replaced, this.#setAside());
    const displaced = without(replaced, union(new Set(gone), this.#uncommitted));
    const isForeign = (id: string): boolean =>
      this.#world.ledger.acknowledged.get(id)?.deployment === "foreign";
    const hasForeignLeader = this.#deployment.leaders.some(
      (one) => this.#accidents.get(one) === "foreign disk",
    );
    const isSalvage = this.#isLossy && displaced.every((id) => isForeign(id) === hasForeignLeader);
    if (displaced.length > 0 && isSalvage) this.#except("a lossy failover salvaged writes");
    else if (displaced.length > 0)
      this.#world.violate("destroyed", `a repair has displaced ${displaced.join()}`);
    const destroyed =
      this.#world.layout.mode === "ha_standby" ? gone : without(gone, this.#uncommitted);
    if (destroyed.length > 0) this.#world.violate("destroyed", `no disk holds ${destroyed.join()}`);
    else if (displaced.length < replaced.length)
      this.#except("no surviving disk knew that an entry was committed");
  }
}
