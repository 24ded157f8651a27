/** What a member knows about each path in memory. The log and the record have the rest. */

import { invariant } from "../../../base/index.ts";
import type { WalCursor } from "../../disk/wal-file.ts";
import type { Fault } from "../../protocol.ts";

/** An event, or a scan's finding, that no cut or pass has taken yet. */
export interface Report {
  readonly sinceMs: number;
  /** Everything below the path may differ too. */
  readonly isMoved: boolean;
}

/**
 * Why a path may differ from the log, and since when.
 * - `reported`: no cut or pass has taken the change.
 * - `pending`: one has taken it, and has not logged or written the path yet.
 * - `reported again`: it is pending, and has a later change, which outlasts that cut or pass.
 */
type Change =
  | ({ readonly phase: "reported" } & Report)
  | { readonly phase: "pending"; readonly sinceMs: number }
  | { readonly phase: "reported again"; readonly sinceMs: number; readonly report: Report };

/** Where the next reading of a file can continue. */
export interface ReadCursor {
  readonly inode: number;
  readonly wal?: WalCursor;
  readonly appender?: { readonly link: string; readonly tail: string };
}

type FaultOf<Kind extends Fault["kind"]> = Fault & { readonly kind: Kind };

/** A path without any of these equals the log's version, as far as the member knows. */
export interface PathState {
  readonly change?: Change;
  /** The outcome of the last attempt to log or write it. */
  readonly fault?: FaultOf<"unwritable" | "skipped" | "torn">;
  readonly unwatched?: FaultOf<"unwatched">;
  readonly slow?: FaultOf<"slow">;
  /** Valid only for the logged version with this index. */
  readonly cursor?: ReadCursor & { readonly index: number };
  /** The preload has reported a write in place, so the next reading ignores the cursor. */
  readonly isEdited?: true;
  /** The instance maps it for writing. */
  readonly isMapped?: true;
  /** The log's version can become wrong without an event of this path, so every cut reads it. */
  readonly isVolatile?: true;
  /** A process outside the application keeps changing it, or one of its side files. */
  readonly isExternallyModified?: true;
}

type Field = keyof PathState;
type Flag = Extract<Field, `is${string}`>;

const CURRENT: PathState = {};
const FAULTS = ["fault", "unwatched", "slow"] as const;
const OF_READINGS = [
  "cursor",
  "isEdited",
  "isMapped",
  "isVolatile",
  "isExternallyModified",
] as const;

/** The key is the path on the disk. */
export class PathStates {
  readonly #states = new Map<string, PathState>();
  /** A cut must not visit the paths that have only a cursor or a fault. */
  readonly #indexes = new Map<Field, Set<string>>();

  get(file: string): PathState {
    return this.#states.get(file) ?? CURRENT;
  }

  /** The paths whose state has this field. The set follows later changes. */
  having(field: Field): ReadonlySet<string> {
    return this.#indexOf(field);
  }

  set<F extends Exclude<Field, "change">>(file: string, field: F, value: PathState[F]): void {
    this.#set(file, field, value);
  }

  /** Gives the flag to exactly these paths. */
  setOnly(flag: Flag, files: ReadonlySet<string>): void {
    for (const file of this.having(flag)) if (!files.has(file)) this.#set(file, flag, undefined);
    for (const file of files) this.#set(file, flag, true);
  }

  *faults(): Generator<Fault> {
    for (const field of FAULTS)
      for (const file of this.having(field)) yield this.get(file)[field] as Fault;
  }

  /** Every path that has a change, with the time of its oldest. */
  *waiting(): Generator<readonly [file: string, sinceMs: number]> {
    for (const file of this.having("change")) yield [file, this.#changeOf(file).sinceMs];
  }

  pending(): string[] {
    return [...this.having("change")].filter((file) => this.#changeOf(file).phase !== "reported");
  }

  /** @returns undefined unless it is pending */
  pendingSinceMs(file: string): number | undefined {
    const { change } = this.get(file);
    return change?.phase === "reported" ? undefined : change?.sinceMs;
  }

  reportOf(file: string): Report | undefined {
    const { change } = this.get(file);
    if (change?.phase === "reported again") return change.report;
    return change?.phase === "reported" ? change : undefined;
  }

  /** Adds a report, or replaces the one that it has. */
  report(file: string, report: Report): void {
    const sinceMs = this.pendingSinceMs(file);
    if (sinceMs === undefined) this.#set(file, "change", { phase: "reported", ...report });
    else this.#set(file, "change", { phase: "reported again", sinceMs, report });
  }

  /** Removes every report. The caller makes the paths pending that may still differ. */
  takeReports(): Map<string, Report> {
    const reports = new Map<string, Report>();
    for (const file of this.having("change")) {
      const report = this.reportOf(file);
      if (report === undefined) continue;
      reports.set(file, report);
      const sinceMs = this.pendingSinceMs(file);
      this.#set(file, "change", sinceMs === undefined ? undefined : { phase: "pending", sinceMs });
    }
    return reports;
  }

  /** A path that is pending keeps the time of its oldest change. */
  markPending(file: string, sinceMs: number): void {
    if (this.pendingSinceMs(file) !== undefined) return;
    const report = this.reportOf(file);
    if (report === undefined) this.#set(file, "change", { phase: "pending", sinceMs });
    else this.#set(file, "change", { phase: "reported again", sinceMs, report });
  }

  /** FS-4: a cut has logged the path, or a pass has written it. A later report stays. */
  settle(file: string): void {
    const report = this.reportOf(file);
    this.#set(file, "change", report && { ...report, phase: "reported" });
  }

  /** The next scan finds them again. */
  forgetChanges(): void {
    this.#forget(["change", "unwatched"]);
  }

  forgetFaults(): void {
    this.#forget(FAULTS);
  }

  /** What the cuts beside one instance have learned does not hold for the next. */
  forgetReadings(): void {
    this.#forget(OF_READINGS);
  }

  #forget(fields: readonly Field[]): void {
    for (const field of fields)
      for (const file of this.having(field)) this.#set(file, field, undefined);
  }

  #changeOf(file: string): Change {
    const { change } = this.get(file);
    invariant(change !== undefined, "the index of the changes has only paths with a change");
    return change;
  }

  #indexOf(field: Field): Set<string> {
    return this.#indexes.getOrInsertComputed(field, () => new Set());
  }

  #set<F extends Field>(file: string, field: F, value: PathState[F]): void {
    const before = this.get(file);
    if (before[field] === value) return;
    const state: PathState = { ...before, [field]: value };
    if (value === undefined) this.#indexOf(field).delete(file);
    else this.#indexOf(field).add(file);
    if (value !== undefined || Object.values(state).some(Boolean)) this.#states.set(file, state);
    else this.#states.delete(file);
  }
}
