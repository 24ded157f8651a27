import type { AnyReplicator } from "../replication/client/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import {
  decodeLevel,
  type Entry,
  type FormatInfo,
  RAISE_VERSION_ACTION,
} from "../replication/ports/index.ts";
import type { ApplyOptions } from "../replication/replicator.ts";
import { type Clock, delay, type Timers } from "../runtime/index.ts";

const RETRY_MS = 50;
const FINAL_CODES = ["CLOSED", "SHUTTING_DOWN", "STORAGE_FAILED", "INVALID"];

/** The format of a state machine that has versions. */
export interface VersionedFormat extends FormatInfo {
  readonly version: number;
  readonly newestVersion: number;
}

export interface LevelEntry {
  /** The format in force from this entry on. */
  readonly format: VersionedFormat;
  /** The command that the entry carries, if any. */
  readonly command: Entry | undefined;
  /** Whether the return value of its migrations is checked. */
  readonly isChecked: boolean;
}

/**
 * Interprets an entry of kind `level`. Neither the level nor the version ever decreases.
 * @throws ReplicationError `STORAGE_FAILED` if this program is too old for the entry
 */
export function readLevelEntry(
  entry: Entry,
  { commands: listed, ...before }: VersionedFormat,
): LevelEntry {
  const raised = decodeLevel(entry.payload);
  const level = Math.max(before.level, raised?.level ?? 0);
  const version = Math.max(before.version, raised?.version ?? 0);
  // A list of commands ends with its version.
  const keepsList = version === before.version && raised?.commands === undefined;
  const commands = keepsList ? listed : raised?.commands;
  const format = { ...before, level, version, ...(commands && { commands: [...commands] }) };
  checkSupported(format, `entry ${entry.index}`);
  const payload = raised?.command;
  const isChecked = raised?.checked === true;
  return { format, command: payload && { ...entry, kind: "command", payload }, isChecked };
}

/** SM-8. @throws ReplicationError `STORAGE_FAILED` if this program is too old for the data */
export function checkSupported(format: VersionedFormat, subject = "the stored state"): void {
  const { level, newest, version, newestVersion } = format;
  if (level > newest) {
    const message = `${subject} has format level ${level}, but this program applies up to level ${newest}`;
    const hint = "start it with a newer nornic-replication; the data is unchanged";
    throw new ReplicationError("STORAGE_FAILED", message, { hint });
  }
  if (version > newestVersion) {
    const message = `${subject} needs version ${version} of the state machine, but this program has version ${newestVersion}`;
    const hint = `start a release with version ${version} or later; the data is unchanged`;
    throw new ReplicationError("STORAGE_FAILED", message, { hint });
  }
}

/**
 * Has the leader negotiate the version now, and waits until this node has applied the result. The
 * version in force may then still be below this node's.
 * @throws ReplicationError `NO_LEADER` if no leader responds in time
 */
export async function settleVersion(
  replicator: AnyReplicator,
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  { timeoutMs, signal }: ApplyOptions & { readonly timeoutMs: number },
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const remaining = () => ({ signal, timeoutMs: Math.max(1, deadlineMs - clock.monotonicMs()) });
  for (;;) {
    try {
      await replicator.order(RAISE_VERSION_ACTION, {}, remaining());
      await replicator.read("QUORUM", remaining());
      return;
    } catch (error) {
      if (!(error instanceof ReplicationError) || FINAL_CODES.includes(error.code)) throw error;
      // The leader runs a release without versions.
      if (error.code === "CONFLICT") return;
      if (signal?.aborted === true || clock.monotonicMs() >= deadlineMs) {
        const message = `the request was not sent, because the state machine's version is not negotiated yet: ${error.message}`;
        throw new ReplicationError("NO_LEADER", message, { retryAfterMs: RETRY_MS });
      }
    }
    await delay(timers, RETRY_MS);
  }
}

export function unknownOpMessage(op: unknown, version: number): string {
  return `unknown op ${JSON.stringify(op)} in version ${version}; a new command is accepted once every member has it`;
}

/** Delays the first requests to a new cluster, so that they do not see the state of version 1. */
export class FirstVersion {
  readonly #format: () => VersionedFormat;
  readonly #negotiate: (timeoutMs: number | undefined) => Promise<void>;
  #settling: Promise<void> | undefined;
  #isSettled = false;

  constructor(
    format: () => VersionedFormat,
    negotiate: (timeoutMs: number | undefined) => Promise<void>,
  ) {
    this.#format = format;
    this.#negotiate = negotiate;
  }

  /** Stays true while requests wait, so that later ones do not overtake them. */
  get isPending(): boolean {
    if (this.#settling !== undefined) return true;
    const { isEmpty, version, newestVersion } = this.#format();
    return !this.#isSettled && isEmpty === true && version < newestVersion;
  }

  /** Concurrent requests share the first one's negotiation. */
  settle(): Promise<void> {
    this.#settling ??= this.#settle();
    return this.#settling;
  }

  /**
   * Negotiates at once if `error` rejects a command that this release added without a new version.
   * Every member may have it already, and the application has no version to wait for.
   * @throws `error`, unless the command is now in force and can be sent again
   */
  async settleCommand(error: unknown, timeoutMs: number | undefined): Promise<void> {
    if (!(error instanceof ReplicationError) || error.code !== "INVALID") throw error;
    const { newestCommands, newestVersion } = this.#format();
    const op = newestCommands?.find(
      (name) => error.message === unknownOpMessage(name, newestVersion),
    );
    if (op === undefined) throw error;
    // The rejection remains the command's outcome if no leader responds.
    await this.#negotiate(timeoutMs).catch(() => {});
    if (!this.#format().commands?.includes(op)) throw error;
  }

  async #settle(): Promise<void> {
    try {
      await this.#negotiate(undefined);
      this.#isSettled = true;
    } finally {
      this.#settling = undefined;
    }
  }
}
