/**
 * Runs the core of the replicated files on three members, one step at a time. The checks know nothing
 * of records and plans: they follow each content from the disk on which it first appeared.
 */

import { planPath, type Step } from "../../../pkg/files/core/plan.ts";
import type { FileRules } from "../../../pkg/files/core/rules.ts";
import type { Content, Phase } from "../../../pkg/files/core/view.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";

const PATHS = ["key", "upload"];
const STEPS = 400;

interface Entry {
  readonly version: string;
  readonly source: string;
  readonly path: string;
  readonly data: string | undefined;
}

interface Plan {
  readonly path: string;
  readonly steps: Step[];
  readonly disk: string | undefined;
  logged: Entry | undefined;
}

class Member {
  /** Undefined while it is stopped. */
  phase: Phase | "waiting" | undefined = "waiting";
  source = "";
  isTrusted = true;
  plan: Plan | undefined;
  dirty = new Set<string>();
  disk = new Map<string, string | undefined>();
  record = new Map<string, Entry | undefined>();
  /** The record as of its last sync. */
  synced = new Map<string, Entry | undefined>();
  /** For an edit without an instance: what the disk had before. */
  editedOver = new Map<string, string | undefined>();
  readonly setAside = new Set<string>();
}

const contentOf = (data: string | undefined): Content | undefined =>
  data === undefined ? undefined : { data, attributes: "" };

class World {
  readonly rules: FileRules | undefined;
  readonly below: (bound: number) => number;
  readonly violations = new Set<string>();
  readonly members = [new Member(), new Member(), new Member()];
  log: Entry[] = [];
  leader = this.members[0];
  /** The content that must survive, and that which must never be published. */
  readonly wanted = new Set<string>();
  readonly foreign = new Set<string>();
  #count = 0;

  constructor(rules: FileRules | undefined, below: (bound: number) => number) {
    this.rules = rules;
    this.below = below;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }

  unique(prefix: string): string {
    this.#count += 1;
    return `${prefix}${this.#count}`;
  }

  logged(path: string): Entry | undefined {
    return this.log.findLast((entry) => entry.path === path);
  }

  lost(): string[] {
    const kept = new Set([
      ...PATHS.map((path) => this.logged(path)?.data),
      ...this.members.flatMap(({ disk, setAside }) => [...disk.values(), ...setAside]),
    ]);
    return [...this.wanted].filter((data) => !kept.has(data));
  }

  /** A user or a fault may destroy content. A step of the product may not. */
  outside(action: () => void): void {
    action();
    for (const data of this.lost()) this.wanted.delete(data);
  }

  enter(member: Member, phase: Member["phase"]): void {
    Object.assign(member, { phase, plan: undefined, dirty: new Set(PATHS) });
    member.source = this.unique("source");
  }

  append(source: string, path: string, data: string | undefined): Entry {
    this.log.push({ version: this.unique("v"), source, path, data });
    for (const { dirty } of this.members) dirty.add(path);
    return this.log.at(-1) as Entry;
  }

  /** One step of the product on this member. */
  advance(member: Member): void {
    const { phase, plan, dirty } = member;
    if (phase === undefined) return;
    if (phase === "waiting") this.enter(member, member === this.leader ? "starting" : "idle");
    else if (plan !== undefined) this.#perform(member, plan);
    else if (dirty.size > 0) this.#plan(member, this.pick([...dirty]), phase);
    else {
      member.isTrusted = phase !== "idle";
      if (phase === "starting") member.phase = "running";
    }
    if (this.lost().length > 0) this.violations.add("lost content");
  }

  #plan(member: Member, path: string, phase: Phase): void {
    const [logged, recorded] = [this.logged(path), member.record.get(path)];
    const disk = member.disk.get(path);
    const versionOf = ({ version, data }: Entry) => ({ version, content: contentOf(data) });
    const view = {
      phase,
      logged: logged && { ...versionOf(logged), isOwn: logged.source === member.source },
      recorded: recorded && { ...versionOf(recorded), isInHistory: this.log.includes(recorded) },
      disk: contentOf(disk),
      isTrusted: member.isTrusted,
    };
    member.dirty.delete(path);
    member.plan = { path, disk, logged, steps: [...planPath(view, this.rules)] };
  }

  #perform(member: Member, plan: Plan): void {
    const { path, disk, logged } = plan;
    const step = plan.steps.shift();
    const isStale =
      step === "publish"
        ? this.logged(path) !== logged
        : (step === "write" || step === "set aside") &&
          member.disk.get(path) !== (member.setAside.has(`moved ${disk}`) ? undefined : disk);
    member.setAside.delete(`moved ${disk}`);
    if (step === undefined || isStale) {
      member.plan = undefined;
      if (isStale) member.dirty.add(path);
    } else if (step === "keep logged") member.setAside.add(logged?.data as string);
    else if (step === "record") {
      member.record.set(path, logged);
      if (member.disk.get(path) === logged?.data) member.editedOver.delete(path);
      else member.editedOver.set(path, logged?.data);
    } else if (step === "publish") {
      this.#checkPublication(member, plan);
      plan.logged = this.append(member.source, path, disk);
    } else {
      if (step === "set aside") member.setAside.add(disk as string).add(`moved ${disk}`);
      member.disk.set(path, step === "write" ? logged?.data : undefined);
      member.editedOver.delete(path);
    }
  }

  #checkPublication({ phase, editedOver }: Member, { path, disk, logged }: Plan): void {
    if (disk !== undefined && this.foreign.has(disk)) this.violations.add("foreign content");
    if (phase === "running") return;
    if (disk === undefined) this.violations.add("deletion at a start");
    else if (editedOver.has(path) && editedOver.get(path) !== logged?.data)
      this.violations.add("stale edit");
  }
}

/** Changes a file: as the application if it runs on this member, and otherwise as an operator. */
function change(world: World, member: Member): void {
  const path = world.pick(PATHS);
  const before = member.disk.get(path);
  const data = world.below(4) === 0 ? undefined : world.unique("data");
  // The instance starts only after the comparison, which does not expect an operator either.
  if (member.phase === "starting") return;
  world.outside(() => member.disk.set(path, data));
  if (data !== undefined) world.wanted.add(data);
  if (member.phase === "running") {
    member.editedOver.delete(path);
    if (before !== undefined) world.wanted.delete(before);
  } else if (before !== undefined && before === member.record.get(path)?.data)
    member.editedOver.set(path, before);
  // Otherwise its event is lost, and only a scan finds the change.
  if (world.below(5) > 0) member.dirty.add(path);
}

/** The files of an image, or what a power failure has left. */
function replaceDisk(world: World, member: Member): void {
  world.enter(member, undefined);
  member.isTrusted = false;
  member.editedOver.clear();
  for (const path of PATHS) {
    const data = world.below(2) === 0 ? undefined : world.unique("foreign");
    world.foreign.add(data ?? "");
    world.outside(() => member.disk.set(path, data));
  }
}

function failOver(world: World, successor: Member): void {
  for (const member of [world.leader, successor])
    if (member.phase !== undefined) world.enter(member, "waiting");
  world.leader = successor;
}

const EVENTS: readonly ((world: World, member: Member) => void)[] = [
  ...Array(3).fill((world: World) => change(world, world.leader)),
  change,
  (world, member) => world.enter(member, undefined),
  ...Array(3).fill((world: World, member: Member) => {
    if (member.phase === undefined) world.enter(member, "waiting");
  }),
  (_, member) => {
    member.dirty = new Set(PATHS);
    member.synced = new Map(member.record);
  },
  failOver,
  // A pair in async mode, or a restore, drops the end of the log.
  (world, member) => {
    failOver(world, member);
    world.outside(() => world.log.splice(Math.max(0, world.log.length - 1 - world.below(3))));
    for (const one of world.members) if (one.phase !== undefined) world.enter(one, "waiting");
  },
  (world, member) => {
    if (world.below(3) > 0) return;
    replaceDisk(world, member);
    member.record = world.below(2) === 0 ? new Map(member.synced) : new Map();
  },
  // nornicctl files publish
  (world, member) => {
    const data = [...member.setAside].findLast((one) => one.startsWith("data"));
    const path = world.pick(PATHS);
    if (data === undefined) return;
    member.setAside.add(world.logged(path)?.data ?? "");
    world.append(world.unique("operator"), path, data);
  },
];

/** @returns the violated properties */
export function runModel(seed: number, rules?: FileRules): string[] {
  const random = seededRandom(seed);
  const world = new World(rules, (bound) => random.below(bound));
  const { members, violations } = world;
  for (let step = 0; step < STEPS; step += 1) {
    if (world.below(6) === 0) world.pick(EVENTS)(world, world.pick(members));
    else world.advance(world.pick(members));
  }
  const settle = (): void => {
    for (const member of members) {
      if (member.phase === undefined) world.enter(member, "waiting");
      member.dirty = new Set(PATHS);
    }
    for (let step = 0; step < 100; step += 1) for (const member of members) world.advance(member);
  };
  const expectEverywhere = (path: string, data: string | undefined, violation: string): void => {
    const all = [world.logged(path)?.data, ...members.map(({ disk }) => disk.get(path))];
    if (all.some((one) => one !== data)) violations.add(violation);
  };
  settle();
  for (const path of PATHS) expectEverywhere(path, world.logged(path)?.data, "no convergence");
  const { leader } = world;
  world.outside(() => leader.disk.set("upload", "last upload"));
  world.wanted.delete(world.logged("upload")?.data as string);
  settle();
  expectEverywhere("upload", "last upload", "unpublished change");
  world.enter(leader, undefined);
  leader.editedOver.clear();
  world.outside(() => leader.disk.set("key", "last edit"));
  settle();
  expectEverywhere("key", "last edit", "unpublished edit");
  return [...violations];
}
