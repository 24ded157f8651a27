/**
 * Decides what a cut reads, and when its readings are one moment of the disk.
 * The caller passes the barrier before each step, and reports the paths that had an event since the last.
 */

import { invariant } from "../../base/index.ts";
import { FILE_RULES, type FileRules } from "./rules.ts";
import type { Reading } from "./view.ts";

/** Readings with the instance running, and then with it suspended. */
const ROUNDS_MAX = 3;
/** How often a cut tries for an undisturbed reading of a database that an outside process writes. */
const SUSPENSIONS_MAX = 30;

/**
 * - `new`: nothing has been read.
 * - `reading`: the last round ran beside the instance.
 * - `suspending`: the instance is being suspended for the next round.
 * - `suspended`: the last round ran without it.
 * - `stable`: the readings are one moment.
 */
type CutPhase = "new" | "reading" | "suspending" | "suspended" | "stable";

export interface Cut<R extends Reading = Reading> {
  phase: CutPhase;
  /** The caller adds or deletes one for each path of a `read` step. */
  readonly readings: Map<string, R>;
  /** The paths whose change no reading has. Those of a stable cut belong to the next one. */
  readonly unread: Set<string>;
  /** The files that an outside process keeps changing. The next cut begins with them. */
  readonly externallyModified: Set<string>;
  /** The last path of the last round. */
  last: string | undefined;
  rounds: number;
  suspensions: number;
  /** For each unit that the instance may have changed: during how many suspensions it has changed. */
  disturbances: Map<string, number> | undefined;
}

export type CutStep =
  | { readonly kind: "read"; readonly paths: readonly string[] }
  | { readonly kind: "suspend" | "stable" };

export interface CutInput {
  readonly changed: ReadonlySet<string>;
  /** The last round took so long that another one beside the instance shortens the suspension. */
  readonly wasLong: boolean;
  /** Whether the next reading of this path can follow its WAL file. */
  canFollow(path: string): boolean;
  isDatabase(path: string): boolean;
}

export function newCut<R extends Reading>(
  pending: Iterable<string>,
  externallyModified: Iterable<string>,
): Cut<R> {
  return {
    phase: "new",
    readings: new Map(),
    unread: new Set(pending),
    externallyModified: new Set(externallyModified),
    last: undefined,
    rounds: 0,
    suspensions: 0,
    disturbances: undefined,
  };
}

/** A database, for its side files. Any other path is its own unit. */
export const unitOf = (path: string): string => path.replace(/(?<=[^/])-(wal|shm|journal)$/, "");
const followedOf = (path: string): string => path.replace(/(?<=[^/])-(wal|shm)$/, "");

export function stepCut(cut: Cut, input: CutInput, rules: FileRules = FILE_RULES): CutStep {
  const { phase, readings, unread, externallyModified } = cut;
  invariant(phase !== "stable", "a stable cut takes no step");
  for (const path of input.changed) unread.add(path);
  if (phase === "new") return unread.size === 0 ? finish(cut, input) : read(cut, "reading", input);
  if (phase === "suspending") return read(cut, "suspended", input);
  for (const [path, { isTorn }] of readings) if (isTorn) unread.add(path);
  const disturbing = [...unread].filter(
    (path) => !rules.isExcused(externallyModified.has(unitOf(path)), phase === "suspended"),
  );
  const units = new Set(disturbing.map(followedOf));
  const followed = cut.last !== undefined && readings.get(cut.last)?.isFollowed ? cut.last : "";
  if (rules.isOneMoment(units, followed)) return finish(cut, input);
  const mayFollow = units.size === 1 && [...units].every(input.canFollow);
  if (phase === "reading" && cut.rounds < ROUNDS_MAX && (input.wasLong || mayFollow))
    return read(cut, phase, input);
  if (phase === "suspended") countDisturbances(cut, disturbing);
  return rules.mayRepeat(cut.suspensions, ROUNDS_MAX) ? suspend(cut) : finish(cut, input);
}

function suspend(cut: Cut): CutStep {
  cut.suspensions += 1;
  cut.phase = "suspending";
  return { kind: "suspend" };
}

/** What first changes after the first suspended round has nothing of the instance, and is not counted. */
function countDisturbances(cut: Cut, paths: readonly string[]): void {
  cut.disturbances ??= new Map([...cut.readings.keys()].map((path) => [unitOf(path), 0]));
  const { disturbances, externallyModified } = cut;
  for (const unit of new Set(paths.map(unitOf))) {
    const before = disturbances.get(unit);
    if (before === undefined) continue;
    disturbances.set(unit, before + 1);
    if (before + 1 >= ROUNDS_MAX) externallyModified.add(unit);
  }
}

/** A followed database comes last, so that it has every commit that precedes another reading. */
function read(cut: Cut, phase: CutPhase, { canFollow }: CutInput): CutStep {
  // A file may have become readable without an event.
  for (const [path, { kind }] of cut.readings) if (kind !== "read") cut.unread.add(path);
  const sorted = [...cut.unread].sort();
  const isLate = (path: string): boolean => canFollow(followedOf(path));
  const paths = [...sorted.filter((path) => !isLate(path)), ...sorted.filter(isLate)];
  cut.unread.clear();
  cut.phase = phase;
  cut.rounds += 1;
  cut.last = followedOf(paths.at(-1) ?? "");
  return { kind: "read", paths };
}

/**
 * Only an outside process can have disturbed a reading by now. Its file is logged as it was read, which
 * has every change of the suspended instance. A database that was read in that way would be corrupt.
 */
function finish(cut: Cut, { isDatabase }: CutInput): CutStep {
  const { readings, unread, externallyModified } = cut;
  const isSound = (path: string): boolean => readings.get(followedOf(path))?.isFollowed === true;
  const unsettled = new Set([...unread].filter((path) => !isSound(path)).map(unitOf));
  const unusable: [string, Reading][] = [];
  for (const [path, reading] of unsettled.size + externallyModified.size > 0 ? readings : []) {
    const unit = unitOf(path);
    if (!unsettled.has(unit)) externallyModified.delete(unit);
    else if (reading.kind === "interrupted" || isDatabase(unit)) unusable.push([path, reading]);
  }
  if (unusable.length > 0 && cut.suspensions < SUSPENSIONS_MAX) return suspend(cut);
  for (const [path, reading] of unusable) readings.set(path, { ...reading, kind: "failed" });
  cut.phase = "stable";
  return { kind: "stable" };
}
