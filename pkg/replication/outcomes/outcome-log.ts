import { crc32 } from "node:zlib";
import { sh } from "../../base/shell.ts";
import type { File, FileSystem, Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { ApplyResult, Entry } from "../ports/index.ts";
import {
  type AcknowledgedEntry,
  isAccepted,
  OutcomeFiles,
  type OutcomeKey,
  type OutcomeSegment,
} from "./outcome-files.ts";

/** Records kept before the durable position while they are unverified: 12 MiB. */
const UNVERIFIED_ENTRIES_MAX = 2 ** 20;

export interface OutcomeLogDeps {
  readonly fileSystem: FileSystem;
  readonly replicationDir: string;
  readonly isStandalone: boolean;
  readonly logger: Logger;
}

/** Distinguishes entries that had the same index, as before and after a restore. */
export function entryChecksum({ term, payload }: Entry): number {
  return crc32(payload) ^ term;
}

export function outcomeKey(entry: Entry): OutcomeKey {
  return [entry.index, entryChecksum(entry)];
}

/**
 * SM-9: records the outcome of each command before it is acknowledged, and compares a replay with
 * the records. They survive a killed process. A power loss may drop the newest ones.
 */
export class OutcomeLog {
  readonly #deps: OutcomeLogDeps;
  readonly #files: OutcomeFiles;
  /** Each event is logged once per start. */
  readonly #logged = new Set<string>();
  #segment: OutcomeSegment | undefined;
  #file: File | undefined;
  /** The range of the records that are not written yet; 0 if there are none. */
  #unwrittenFrom = 0;
  #unwrittenTo = 0;
  #hasReplayed = false;

  private constructor(deps: OutcomeLogDeps) {
    this.#deps = deps;
    this.#files = new OutcomeFiles(deps.fileSystem, deps.replicationDir);
  }

  static async open(deps: OutcomeLogDeps): Promise<OutcomeLog> {
    const log = new OutcomeLog(deps);
    await deps.fileSystem.makeDirectory(log.#files.directory);
    return log;
  }

  /** The outcome that the entry must have, which may be `UNKNOWN_OUTCOME`; undefined if it is new. */
  expected(entry: AcknowledgedEntry): number | undefined {
    return entry.outcome || this.#segmentOf(entry.index).get(...outcomeKey(entry)) || entry.outcome;
  }

  /**
   * @param effects - see `outcomeOf`
   * @throws ReplicationError `STORAGE_FAILED` if the result contradicts the recorded one. The state
   * must then not be saved.
   */
  record(entry: AcknowledgedEntry, result: ApplyResult, effects = 0): void {
    const checksum = entryChecksum(entry);
    const outcome = outcomeOf(result, effects);
    const recorded = this.#segmentOf(entry.index).get(entry.index, checksum);
    if (recorded !== undefined) {
      if (!this.#hasReplayed) this.#attempt(() => this.#files.markReplayed());
      this.#hasReplayed = true;
    } else if (!result.ok && result.exception) this.#forgetIfExecuted(entry.index);
    const expected = entry.outcome || recorded;
    if (expected !== undefined && !matchesOutcome(expected, result, effects))
      this.#reportChange(expected, outcome, result);
    if (recorded !== outcome) this.set(entry.index, checksum, outcome);
  }

  /** Removes the outcomes that were computed after a command which has since been aborted. */
  #forgetIfExecuted(index: number): void {
    if (this.#segmentOf(index).get(index) === undefined) return;
    this.write();
    this.close();
    this.#attempt(() => this.#files.removeFrom(index));
  }

  /** Records an outcome without comparing it. */
  set(index: number, checksum: number, outcome: number): void {
    this.#segmentOf(index).set(index, checksum, outcome);
    this.#unwrittenFrom ||= index;
    this.#unwrittenTo = index;
  }

  /** Call before the results of a batch are returned. */
  write(): void {
    const from = this.#unwrittenFrom;
    if (from === 0) return;
    this.#unwrittenFrom = 0;
    this.#attempt(() => {
      this.#file ??= this.#files.openForWriting(from);
      this.#segment?.writeTo(this.#file, from, this.#unwrittenTo);
    });
  }

  /** Removes the records that neither a replay from `durableIndex` nor verification needs. */
  compact(durableIndex: number): void {
    this.#attempt(() => {
      const verified = this.#deps.isStandalone ? durableIndex : this.#files.verifiedIndex();
      const needed = Math.max(verified, durableIndex - UNVERIFIED_ENTRIES_MAX);
      this.#files.removeBefore(Math.min(durableIndex, needed));
    });
  }

  /** Call when another node's snapshot at `index` has replaced the state. */
  clear(index: number): void {
    this.close();
    this.#attempt(() => {
      this.#files.removeBefore(Number.POSITIVE_INFINITY);
      this.#files.markVerified(index);
    });
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
    this.#segment = undefined;
    this.#unwrittenFrom = 0;
  }

  #segmentOf(index: number): OutcomeSegment {
    if (this.#segment?.covers(index)) return this.#segment;
    this.write();
    this.close();
    this.#segment = this.#files.read(index);
    return this.#segment;
  }

  #reportChange(recorded: number, outcome: number, result: ApplyResult): void {
    const { index } = result;
    if (isAccepted(recorded) === isAccepted(outcome)) {
      const text = `The replay of entry ${index} gave another result than its first apply`;
      const hint =
        "unless this release changes that result, the state may differ from what clients saw: look for a read that changes it, or an apply that is not deterministic";
      this.#logOnce("warn", "result_changed", text, { index, hint });
      return;
    }
    const hint = "start the previous release, or keep the old rule under context.version";
    if (!result.ok && isAccepted(recorded)) {
      const message = `entry ${index} was accepted, but this release rejects it (${result.code}: ${result.message}); the write is still in the log`;
      throw new ReplicationError("STORAGE_FAILED", message, { index, hint });
    }
    const message = `entry ${index} was rejected, but this release accepts it`;
    if (this.#deps.isStandalone) {
      const details = {
        index,
        hint: `${hint}; to keep it rejected: ${sh`nornicctl skip-entry ${index}`}`,
      };
      throw new ReplicationError("STORAGE_FAILED", message, details);
    }
    // The client got the leader's outcome, which may be this one. Verification decides.
    this.#logOnce("error", "outcome_changed", `In the replay, ${message}`, { index, hint });
  }

  /** The records only add checks, so a full disk must not stop the node. */
  #attempt(change: () => void): void {
    try {
      change();
    } catch (error) {
      const text = "Outcomes cannot be recorded; a replay of these commands will not be checked";
      this.#logOnce("warn", "outcomes_not_recorded", text, { reason: String(error) });
    }
  }

  #logOnce(...[level, event, text, fields]: Parameters<Logger["log"]>): void {
    if (this.#logged.has(event)) return;
    this.#logged.add(event);
    this.#deps.logger.log(level, event, `[replication] ${text}`, fields);
  }
}

/** The records of 0.4.0 do not cover effects. */
export function matchesOutcome(expected: number, result: ApplyResult, effects = 0): boolean {
  return expected === outcomeOf(result, effects) || expected === outcomeOf(result, 0);
}

/**
 * The wording of an error may change between releases, so only its code counts.
 * @param effects - a checksum of the changes that the result does not show
 */
function outcomeOf(result: ApplyResult, effects: number): number {
  if (!result.ok) return result.applied ? 1 : crc32(result.code) & ~1;
  const { value } = result;
  if (value === "") return 1;
  return crc32(typeof value === "string" ? value : JSON.stringify(value), effects) | 1;
}
