/** Three members, an application of several processes, a program outside it, and a log that fails. */

import type { Amount } from "../../../pkg/files/core/growth.ts";
import { FILE_RULES, type FileRules } from "../../../pkg/files/core/rules.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { type Below, FOREIGN, PATHS, PLAIN, TASKS } from "./cut-disk.ts";
import { type Entry, Log } from "./cut-log.ts";
import { type Duty, type Instance, Member, type Surroundings } from "./cut-member.ts";

const STEPS = 3_000;
const PROCESSES = 3;
/** Steps of the leader, while its log works. */
const BARRIER_STEPS_MAX = 600;
const SUSPENSION_STEPS_MAX = 300;

export interface Bug {
  readonly rules?: Partial<FileRules>;
  readonly omitted?: Duty;
}

class World implements Surroundings {
  readonly below: Below;
  readonly counts: Map<string, number>;
  readonly log = new Log();
  readonly rules: FileRules;
  readonly omitted: Duty | undefined;
  readonly members: readonly Member[];
  readonly holdsOutput: boolean;
  limits: Amount;
  leader: Member;
  condition: "working" | "full" | "no quorum" = "working";
  /** No barrier's event arrives, as when the limit of watches is reached. */
  isBlind = false;
  /** The files that a program outside the application keeps writing or touching. */
  restless: readonly string[] = [];
  /** The application makes a call in one of this many steps. */
  pace: number;
  /** Appended, and neither committed nor dropped. */
  #undecided: Entry | undefined;
  readonly #results = new Map<Entry, "applied" | "refused">();
  #tasks: (Iterator<void> | undefined)[] = [];
  #instance: Instance | undefined;
  #suspendedSteps = 0;
  #serial = 0;

  constructor(below: Below, bug: Bug, counts: Map<string, number>) {
    this.below = below;
    this.counts = counts;
    this.rules = { ...FILE_RULES, ...bug.rules };
    this.omitted = bug.omitted;
    this.limits = { count: this.pick([5, 99, 99, 99]), bytes: this.pick([12, 99, 99]) };
    this.holdsOutput = below(2) === 0;
    this.pace = this.pick([1, 2, 5, 15]);
    this.members = [new Member(this), new Member(this), new Member(this)];
    this.leader = this.members[0];
    for (const member of this.members) this.restart(member);
  }

  readonly unique = (): string => {
    this.#serial += 1;
    return `${this.#serial}`;
  };

  readonly count = (what: string): void =>
    void this.counts.set(what, (this.counts.get(what) ?? 0) + 1);

  readonly send = (entry: Entry) => {
    if (this.condition === "full") return "full";
    if (this.condition === "working") {
      this.decide(true);
      return this.#apply(entry);
    }
    this.#undecided ??= entry;
    return "unknown";
  };

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }

  decide(isCommitted: boolean): void {
    if (this.#undecided && isCommitted) this.#apply(this.#undecided);
    this.#undecided = undefined;
  }

  stop(member: Member): void {
    if (member === this.leader) this.decide(this.below(2) === 0);
    member.endInstance();
    member.program = undefined;
  }

  restart(member: Member): void {
    this.stop(member);
    member.program = member === this.leader ? member.lead() : member.follow();
  }

  failOver(successor: Member): void {
    const former = this.leader;
    const wasRunning = former.program !== undefined;
    this.stop(former);
    this.leader = successor;
    if (wasRunning) this.restart(former);
    this.restart(successor);
  }

  /** One step of the leader and perhaps of a follower, after those of the programs. */
  step(hasApplication: boolean): void {
    const { leader } = this;
    const { instance, disk } = leader;
    if (instance !== this.#instance) [this.#instance, this.#tasks] = [instance, []];
    if (this.isBlind) disk.hasLostEvents = true;
    if (instance?.isStarted && !instance.isStopping && hasApplication) {
      if (this.below(this.pace) === 0) this.#runApplication(instance);
      if (this.restless.length > 0 && this.below(2) === 0) this.#runOutside();
    }
    // The event of a write follows within microseconds, and before its process stops.
    if (this.below(4) === 0 || instance?.suspensions) disk.endSystemCall();
    if (instance) this.#checkProgress(instance);
    const follower = this.pick(this.members);
    if (follower !== leader) follower.program?.next();
    if (leader.program?.next().done) this.restart(leader);
  }

  #apply(entry: Entry): "applied" | "refused" {
    const result = this.#results.get(entry) ?? (this.log.append(entry) ? "applied" : "refused");
    this.#results.set(entry, result);
    return result;
  }

  #runApplication(instance: Instance): void {
    const { disk } = this.leader;
    const process = this.below(PROCESSES);
    if (instance.suspensions > 0) return;
    disk.endSystemCall();
    for (let count = this.below(3); count >= 0; count -= 1) {
      const start = () => this.pick(TASKS)(disk, () => this.pick(PLAIN), this.below);
      this.#tasks[process] ??= start()[Symbol.iterator]();
      disk.endSystemCall();
      const isDone = this.#tasks[process]?.next().done;
      disk.remember();
      if (!isDone) continue;
      this.#tasks[process] = undefined;
      if (this.below(2) === 0) instance.barrier("response");
    }
  }

  #runOutside(): void {
    const { disk } = this.leader;
    // A scan by such a program, like that of `chown -R`, touches any file once.
    const path = this.pick(this.below(12) === 0 ? PLAIN : this.restless);
    if (FOREIGN.includes(path)) disk.write(path);
    if (disk.files.has(path)) disk.events.add(path);
    disk.touched.add(path);
    disk.remember();
  }

  #checkProgress({ waiters, suspensions, faults }: Instance): void {
    const { violations } = this.log;
    this.#suspendedSteps = suspensions > 0 ? this.#suspendedSteps + 1 : 0;
    if (this.#suspendedSteps > SUSPENSION_STEPS_MAX) violations.add("endless suspension");
    for (const waiter of this.condition === "no quorum" ? [] : waiters) {
      waiter.steps += 1;
      if (waiter.steps > BARRIER_STEPS_MAX) violations.add("endless barrier");
    }
    if (faults.size > 0) this.count("step with a reported path");
  }
}

const EVENTS: readonly ((world: World, member: Member) => void)[] = [
  (world, member) => world.stop(member),
  (world, member) => world.restart(member),
  (world) => world.restart(world.leader),
  (world, member) => world.failOver(member),
  (world) => stopCleanly(world.leader),
  (world, member) => {
    world.failOver(member);
    world.log.dropEnd(1 + world.below(3));
    for (const one of world.members) if (one.program) world.restart(one);
  },
  // A volume loses its cache with the node, and is mounted again. Only held output promises anything then.
  (world) => {
    const { leader } = world;
    const wasServing = leader.instance?.isStarted;
    world.stop(leader);
    leader.hasCrashed = true;
    if (wasServing && world.holdsOutput) leader.disk.write(world.pick(PATHS));
  },
  // A power failure, or a new container.
  (world, member) => {
    world.stop(member);
    member.disk.write(world.pick(PATHS));
    member[world.pick(["isSameBoot", "hasSameDirectories"] as const)] = false;
  },
  ...Array(4).fill((world: World) => {
    world.condition = world.pick(["working", "working", "full", "no quorum"] as const);
  }),
  (world) => {
    world.condition = world.condition === "no quorum" ? "full" : "no quorum";
  },
  (world) => world.decide(world.below(4) > 0),
  (world) => world.leader.instance?.scan(),
  ...Array(2).fill((world: World) => {
    world.leader.disk.hasLostEvents = true;
  }),
  (world) => {
    world.isBlind = world.below(4) === 0;
  },
  ...Array(2).fill((world: World) => {
    world.restless = world.pick([[], [], FOREIGN, [world.pick(PATHS)]]);
  }),
];

function stopCleanly({ instance, disk }: Member): void {
  if (!instance?.isStarted || instance.isStopping || instance.suspensions > 0) return;
  instance.isStopping = true;
  disk.endSystemCall();
  instance.scan();
  instance.barrier("stop");
}

/** Once nothing fails, a busy application's files are protected again, and every member gets them. */
function checkRecovery(world: World): void {
  const { members, log } = world;
  const run = (steps: number, hasApplication: boolean): void => {
    for (let step = 0; step < steps; step += 1) world.step(hasApplication);
  };
  const resume = (): void => {
    while (world.leader.instance?.suspensions && log.violations.size === 0) run(1, true);
  };
  Object.assign(world, { condition: "working", restless: [], limits: { count: 99, bytes: 999 } });
  for (const member of members) if (member.program === undefined) world.restart(member);
  run(150, true);
  resume();
  world.leader.instance?.scan();
  run(250, true);
  if (world.leader.instance?.faults.size !== 0) log.violations.add("unprotected without a cause");
  resume();
  stopCleanly(world.leader);
  run(400, false);
  if (members.some((member) => PATHS.some((path) => member.differs(path))))
    log.violations.add("no convergence");
}

/**
 * @param counts - receives how often each kind of cut and start has occurred
 * @returns the violated properties
 */
export function runCuts(seed: number, bug: Bug = {}, counts = new Map<string, number>()): string[] {
  const random = seededRandom(seed);
  const world = new World((bound) => random.below(bound), bug, counts);
  const calm = world.pick([15, 40, 100]);
  for (let step = 0; step < STEPS; step += 1) {
    if (world.below(calm) === 0) world.pick(EVENTS)(world, world.pick(world.members));
    if (!world.leader.program && world.below(10) === 0) world.restart(world.leader);
    world.step(true);
  }
  checkRecovery(world);
  return [...world.log.violations];
}
