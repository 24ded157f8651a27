/** Generates an incident as plain lists of entries, and is the oracle for it. Uses no product code. */

import type { SeededRandom } from "../../../pkg/simulation/seeded-random.ts";

export interface ModelEntry {
  /** Unique among all histories. */
  readonly id: string;
  readonly term: number;
  readonly timeline: string;
  readonly cause: "start" | "election" | "restore";
  readonly isWrite: boolean;
  readonly isCommitted: boolean;
}
export type Line = readonly ModelEntry[];

export interface Disk {
  /** What the disk held before it was damaged. */
  readonly line: Line;
  readonly base: number;
  readonly applied: number;
  readonly store: "valid" | "corrupt" | "lost";
  readonly log: "valid" | "corrupt" | "lost";
  /** The index of the corrupt record. */
  readonly hole: number;
}

export interface Member {
  readonly id: string;
  readonly disk: Disk;
  readonly state: "leader" | "running" | "silent" | "refusing";
  readonly setAside?: Disk | undefined;
}

export interface Backup {
  readonly line: Line;
  readonly isReachable: boolean;
  /** A snapshot has no `after`. */
  readonly objects: readonly { after?: number; last: number; fate: "valid" | "corrupt" | "lost" }[];
}

export interface Model {
  readonly mode: "standalone" | "ha_standby" | "raft" | "multi_region";
  /** Only the application can open its stores. */
  readonly isOpaque: boolean;
  /** The first one is stopped, and `doctor` runs on it. */
  readonly members: readonly [Member, ...Member[]];
  readonly backup: Backup | undefined;
}

const EMPTY: Disk = { line: [], base: 0, applied: 0, store: "lost", log: "lost", hole: 0 };
export const committedOf = (line: Line): number => line.filter((one) => one.isCommitted).length;

function extend(
  random: SeededRandom,
  line: Line,
  name: string,
  cause: ModelEntry["cause"],
  gap: number,
): Line {
  const term = (line.at(-1)?.term ?? 0) + gap;
  const added = Array.from({ length: random.between(3, 7) }, (_, at) => ({
    id: `<${name}.${line.length + at + 1}>`,
    term,
    timeline: name,
    cause,
    isWrite: at > 0 && random.chance(5, 6),
    isCommitted: name !== "stale",
  }));
  return [...line, ...added];
}

export function generate(random: SeededRandom): Model {
  const mode = random.pick(["standalone", "ha_standby", "raft", "multi_region"] as const);
  const cause = mode === "standalone" ? "start" : "election";
  const early = extend(random, extend(random, [], "one", cause, 1), "two", cause, 2);
  const main = extend(random, early, "three", cause, 2);
  const old = (): Line => main.slice(0, random.between(2, main.length));
  const usual = (): Line => (random.chance(1, 2) ? main : old());
  const fork = extend(random, old(), "fork", "restore", 2 ** 41);
  const foreign = extend(random, [], "foreign", cause, 1);
  const stale = mode === "standalone" ? main : extend(random, early, "stale", cause, 1);
  const any = (others: readonly Line[]): Line =>
    random.chance(1, 5) ? random.pick(others) : usual();
  const size = { standalone: 1, ha_standby: 2, raft: random.between(2, 5), multi_region: 3 }[mode];
  const peers = ["b", "c", "d", "e"].slice(0, size - 1).map((id, at): Member => {
    if (at === 0 && random.chance(1, 5)) return { id, disk: intact(random, main), state: "leader" };
    const state = random.chance(1, 25) ? "refusing" : random.pick(["running", "silent"] as const);
    const disk = random.chance(1, 4) ? EMPTY : intact(random, any([stale]));
    return { id, state, disk: { ...disk, applied: committedOf(disk.line) } };
  });
  const isEmpty = random.chance(1, 6);
  const disk = isEmpty ? EMPTY : damaged(random, intact(random, any([fork, foreign, stale])));
  const setAside =
    isEmpty && random.chance(1, 2) ? damaged(random, intact(random, usual())) : undefined;
  const backup = random.chance(5, 6)
    ? backupOf(random, setAside ? usual() : any([main, fork, foreign]))
    : undefined;
  return {
    mode,
    isOpaque: random.chance(1, 5),
    backup,
    members: [{ id: "a", state: "running", disk, setAside }, ...peers],
  };
}

function intact(random: SeededRandom, line: Line): Disk {
  const applied = random.between(1, committedOf(line));
  const base = random.chance(1, 3) ? 0 : random.below(applied);
  return { line, base, applied, store: "valid", log: "valid", hole: 0 };
}

function damaged(random: SeededRandom, disk: Disk): Disk {
  const store = random.pick(["valid", "valid", "valid", "corrupt", "lost"] as const);
  const log = random.pick(["valid", "valid", "valid", "corrupt", "corrupt", "lost"] as const);
  const hole = log === "corrupt" ? random.between(disk.base + 1, disk.line.length) : 0;
  const applied = random.chance(1, 8) ? random.between(1, disk.applied) : disk.applied;
  return { ...disk, store, log, hole, applied };
}

function backupOf(random: SeededRandom, line: Line): Backup {
  const fate = () => (random.chance(1, 14) ? random.pick(["corrupt", "lost"] as const) : "valid");
  const start = random.below(line.length);
  const objects: Backup["objects"][number][] = [{ last: start, fate: fate() }];
  for (let after = start, last = start + 1; last <= line.length; last += 1) {
    // A segment ends at a write, or has none, so that its name shows where the last write is.
    const next = line[last];
    if (next?.isWrite && next.term === line[after]?.term && random.chance(2, 3)) continue;
    objects.push({ after, last, fate: fate() });
    if (random.chance(1, 5)) objects.push({ last, fate: fate() });
    after = last;
  }
  return { line, objects, isReachable: random.chance(7, 8) };
}

export const acknowledged = (line: Line): Line =>
  line.filter((one) => one.isWrite && one.isCommitted);
export const responding = ({ members }: Model): Member[] =>
  members.slice(1).filter(({ state }) => state === "leader" || state === "running");

export function canStart({ isOpaque }: Model, { log, store, base, applied }: Disk): boolean {
  if (log !== "valid") return false;
  return isOpaque || (store !== "corrupt" && (store === "valid" ? applied : 0) >= base);
}

/** A state, or one entry, that can still be read. Each ends its `line`. */
function pieces(model: Model): { line: Line; isState: boolean }[] {
  const found: { line: Line; isState: boolean }[] = [];
  const add = (line: Line, last: number, isState: boolean) =>
    found.push({ line: line.slice(0, last), isState });
  const [{ disk, setAside = EMPTY }] = model.members;
  for (const { line, base, applied, store, log, hole } of [disk, setAside]) {
    if (store === "valid" && !model.isOpaque) add(line, applied, true);
    for (let index = base + 1; log !== "lost" && index <= line.length; index += 1)
      if (index !== hole) add(line, index, false);
  }
  for (const { disk } of responding(model)) add(disk.line, committedOf(disk.line), true);
  const { line = [], objects = [] } = model.backup?.isReachable ? model.backup : {};
  for (const { after, last } of objects.filter(({ fate }) => fate === "valid"))
    for (let index = (after ?? last - 1) + 1; index <= last; index += 1)
      add(line, index, after === undefined);
  return found;
}

/** The acknowledged writes of the best state that any sequence of the pieces produces. */
export function recoverable(model: Model): Line {
  const reached: Line[] = [[]];
  for (const { line, isState } of pieces(model).sort((a, b) => a.line.length - b.line.length))
    if (isState || reached.some((one) => one.at(-1) === line.at(-2))) reached.push(line);
  const [{ disk }] = model.members;
  if (canStart(model, disk) && committedOf(disk.line) === disk.line.length) reached.push(disk.line);
  return reached.map(acknowledged).sort((a, b) => b.length - a.length)[0] ?? [];
}

/** The histories of which something can be seen, even if it cannot be recovered. */
export function visibleLines(model: Model): Line[] {
  const { backup } = model;
  const peers = responding(model).map(({ disk }) => disk.line);
  return [
    ...pieces(model).map(({ line }) => line),
    ...peers,
    ...(backup?.isReachable ? [backup.line] : []),
  ];
}

/** Whether two of the lists each have an entry that the other lacks. */
export function diverge(lines: readonly Line[]): boolean {
  const [longest = []] = lines.toSorted((a, b) => b.length - a.length);
  return lines.some((line) => line.some((entry) => !longest.includes(entry)));
}
