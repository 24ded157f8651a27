import { deserialize, serialize } from "node:v8";
import { crc32 } from "node:zlib";
import { type LogIndex, NO_POSITION, type Position } from "../base/index.ts";
import { ABORT_LEVEL, ABORTED_COMMAND, decodeAbort } from "../replication/abort/abort-entry.ts";
import { type ErrorCode, ReplicationError } from "../replication/errors.ts";
import { FIRST_FORMAT, LEVEL_NEWEST, VERSIONS_LEVEL } from "../replication/ports/format-level.ts";
import type { ApplyResult, Digest, Entry } from "../replication/ports/index.ts";
import { StateMachineError } from "../replication/ports/state-machine.ts";
import { VERIFY_LIMITS } from "../replication/verification/core/limits.ts";
import { encodeAborted } from "./application-error.ts";
import { type AnyDefinition, ApplicationState } from "./application-state.ts";
import { atVersion, FIRST_VERSION } from "./at-version.ts";
import type { Steps } from "./capture/steps.ts";
import { malformedCommand, resultUnavailable } from "./check-results.ts";
import { type DecodedEntry, decodeEntry } from "./decode-entry.ts";
import { Deduplicator, type RetryRules, settle } from "./deduplicate.ts";
import { type CommandContext, reject } from "./definition.ts";
import type { InitialState } from "./initial-state.ts";
import { MACHINE_LIMITS } from "./limits.ts";
import { RequestArchive } from "./request-archive.ts";
import {
  type CachedRequest,
  type Outcome,
  OutcomeKind,
  RequestCache,
  type RequestCacheImage,
} from "./request-cache.ts";
import { hashString, mix } from "./state-hash.ts";
import {
  checkSupported,
  readLevelEntry,
  unknownOpMessage,
  type VersionedFormat,
} from "./versions.ts";

/** The command type used by `defineStateMachine`. Its data is the command as JSON. */
export const JSON_COMMAND = 128;

/**
 * A snapshot in memory. Its body is the header length as a big-endian u32, the header (idempotency
 * cache and hash of command outcomes), then the application's state.
 */
export interface MachineImage {
  readonly position: Position;
  readonly body: readonly Uint8Array[];
  /** Size of the application's serialized state, in bytes. */
  readonly stateBytes: number;
}

interface Header {
  readonly requests: RequestCacheImage;
  readonly outcomesHash: number;
  /** The remaining fields are new in 0.4.0; earlier releases ignore them. */
  readonly markedHash?: number;
  readonly level?: number;
  readonly version?: number;
  readonly isEmpty?: boolean;
  /** From format level 9. */
  readonly commands?: string[];
  /** From format level 14: the chunks of the `RequestArchive`, if it has any. */
  readonly archive?: readonly Uint8Array[];
  /** See `InitialFields`. It affects no logged command, and earlier releases ignore it. */
  readonly removedFields?: readonly string[];
}

const RESULTS_SHARD = 1;

const RETRIES: RetryRules<CachedRequest, DecodedEntry> = {
  expired: {
    code: "COMMIT_UNKNOWN",
    message:
      "this request id is older than the idempotency window, so it is unknown whether it was applied; read the state, then use a new id",
  },
  isRefusal: ({ kind }) => kind === OutcomeKind.rejected,
  replay(first, index, { data }) {
    const isReused = first.kind !== OutcomeKind.rejected && first.checksum !== crc32(data);
    return isReused ? "reused" : toResult(index, first, true, first.index);
  },
};

/**
 * Everything that is replicated: the application's state and the idempotency cache, as of one log
 * position.
 */
export class MachineState<State extends object> {
  /** The fields of `initial()` that commands had removed when the snapshot was taken. */
  readonly removedFields: readonly string[];
  /** The last aborted command since the snapshot. */
  lastAborted:
    | { readonly timestampMs: number; readonly index: LogIndex; readonly reason: Buffer }
    | undefined;
  readonly #definition: AnyDefinition<State>;
  readonly #requests: RequestCache;
  readonly #duplicates: Deduplicator<CachedRequest, DecodedEntry>;
  #application: ApplicationState<State>;
  #position: Position;
  #format: VersionedFormat;
  /**
   * Running hash of the command outcomes. It detects differing results even if the replicas' states
   * agree. From format level 8 it restarts at each marker, so that a difference is reported once.
   */
  #outcomesHash: number;
  /** The value of the running hash when it last restarted. */
  #markedHash: number;

  /**
   * @throws ReplicationError `STORAGE_FAILED` if the definition is too old for the snapshot
   */
  constructor(definition: AnyDefinition<State>, source: MachineImage | InitialState<State>) {
    const image = "body" in source ? source : undefined;
    const [, headerBytes, state] = image?.body ?? [];
    const header: Partial<Header> = headerBytes ? readHeader(headerBytes) : { isEmpty: true };
    const { level = FIRST_FORMAT.level, version = FIRST_VERSION, isEmpty = false } = header;
    const newestVersion = definition.version ?? FIRST_VERSION;
    this.#format = {
      level,
      newest: LEVEL_NEWEST,
      version,
      newestVersion,
      isEmpty,
      ...(header.commands && { commands: header.commands }),
      ...(definition.commands && { newestCommands: Object.keys(definition.commands).sort() }),
    };
    checkSupported(this.#format, "the snapshot");
    this.#definition = definition;
    this.removedFields = header.removedFields ?? [];
    this.#position = image?.position ?? NO_POSITION;
    this.#application =
      "body" in source
        ? ApplicationState.deserialize(atVersion(definition, version), state as Uint8Array)
        : source.create();
    this.#requests = header.requests
      ? RequestCache.fromImage(header.requests, this.#position.index)
      : new RequestCache();
    this.#duplicates = new Deduplicator(
      this.#requests,
      RETRIES,
      new RequestArchive(header.archive),
    );
    this.#outcomesHash = header.outcomesHash ?? 0;
    this.#markedHash = header.markedHash ?? 0;
  }

  get application(): ApplicationState<State> {
    return this.#application;
  }

  get format(): VersionedFormat {
    return this.#format;
  }

  get position(): Position {
    return this.#position;
  }

  /** The index and timestamp of the last command, or upper bounds if it is very old. */
  get lastCommand(): { readonly index: number; readonly timestampMs: number } {
    return this.#requests.lastCommand;
  }

  /** What the archived request ids add to a snapshot. */
  get archiveBytes(): number {
    return this.#duplicates.archive.bytes;
  }

  serializeApplication(): Steps<Buffer> {
    return this.application.serialize();
  }

  /** The state must not change before the last step. */
  *toImage(removedFields: readonly string[] = []): Steps<MachineImage> {
    const state = yield* this.serializeApplication();
    const requests = this.#requests.toImage(this.#position.index);
    const { level, version, isEmpty = false, commands } = this.#format;
    const hashes = { outcomesHash: this.#outcomesHash, markedHash: this.#markedHash };
    const format = { level, version, isEmpty, ...(commands && { commands }) };
    const removed = removedFields.length > 0 && { removedFields };
    const archive = this.#duplicates.archive.toChunks();
    const optional = { ...removed, ...(archive.length > 0 && { archive }) };
    const header = serialize({ requests, ...hashes, ...format, ...optional } satisfies Header);
    const length = Buffer.alloc(4);
    length.writeUInt32BE(header.length);
    return { position: this.#position, body: [length, header, state], stateBytes: state.length };
  }

  /** No entry may be applied before the last step. */
  *digest(): Steps<Digest> {
    const shards = new Array<number>(VERIFY_LIMITS.shards).fill(0);
    shards[0] = yield* this.application.hashInSteps();
    shards[RESULTS_SHARD] = (this.#outcomesHash ^ this.#markedHash) >>> 0;
    return { position: this.#position, shards, resultsShard: RESULTS_SHARD };
  }

  /** Whether applying the entry runs a migration on the effects of earlier commands. */
  isMigratedBy(entry: Entry): boolean {
    if (entry.kind !== "level" || this.#format.isEmpty || !this.#definition.migrate) return false;
    return readLevelEntry(entry, this.#format).format.version > this.#format.version;
  }

  /** The arguments with which `apply` would run for the next entry; undefined if it would not. */
  callOf(entry: Entry): readonly [command: unknown, context: CommandContext] | undefined {
    const { index, term } = entry;
    const command = decodeEntry(entry);
    if (!command?.requestId) return undefined;
    const verdict = this.#duplicates.check(index, command, this.#format.level);
    if (verdict !== undefined && ("ok" in verdict || verdict.refusal)) return undefined;
    const parsed = parseCommand(command);
    if (rejectUnknown(parsed, this.#format)) return undefined;
    const { requestId, timestampMs } = command;
    const { version } = this.#format;
    return [parsed, { index, term, timestampMs, requestId, version, reject, reportProgress() {} }];
  }

  /**
   * SM-26: a replica whose snapshot holds an aborted command does not pass the abort.
   * @throws StateMachineError `STORAGE_DAMAGED`; the state is unchanged
   */
  #checkAborted(marker: Entry): void {
    const { index, reason = "" } = decodeAbort(marker) ?? {};
    if (index === undefined || marker.index - index > MACHINE_LIMITS.rememberedRequestsMax) return;
    if (!this.#requests.wasExecuted(index, crc32(Buffer.from(reason)))) return;
    const message = `this node applied entry ${index}, which threw on the leader and was aborted`;
    throw new StateMachineError("STORAGE_DAMAGED", message);
  }

  #rejectAborted(index: LogIndex, { data, timestampMs }: DecodedEntry): Outcome {
    if (this.#format.level < ABORT_LEVEL) return NOT_A_COMMAND;
    this.lastAborted = { timestampMs, index, reason: data };
    return encodeAborted(data);
  }

  /** @returns undefined for an entry that is not a command */
  apply(logged: Entry, reportProgress: () => void): ApplyResult | undefined {
    const entry = logged.kind === "level" ? (this.#raise(logged) ?? logged) : logged;
    const { index, term, kind } = entry;
    if (kind === "marker") this.#checkAborted(entry);
    const command = decodeEntry(entry);
    this.#requests.advance(index, command?.timestampMs ?? 0);
    let result: ApplyResult | undefined;
    if (command !== undefined) result = this.#applyOnce(entry, command, reportProgress);
    else if (kind === "command") result = malformedCommand(entry);
    else if (kind === "marker" && this.#format.level >= VERSIONS_LEVEL) {
      this.#markedHash = this.#outcomesHash;
      this.#outcomesHash = 0;
    }
    if (result && this.#format.isEmpty) this.#format = { ...this.#format, isEmpty: false };
    this.#position = { index, term };
    return result;
  }

  /** @returns the command that the entry carries, if any */
  #raise(entry: Entry): Entry | undefined {
    const { format, command, isChecked } = readLevelEntry(entry, this.#format);
    const { version: from, isEmpty } = this.#format;
    const step = { from, to: format.version, index: entry.index, isChecked, hasData: !isEmpty };
    if (step.to > step.from) this.#application = this.#application.migrated(this.#definition, step);
    if (step.to > step.from && this.#definition.migrate)
      this.#application = this.#application.detached();
    this.#format = format;
    return command;
  }

  #applyOnce(
    { index, term }: Entry,
    command: DecodedEntry,
    reportProgress: () => void,
  ): ApplyResult {
    const { requestId, timestampMs, data } = command;
    const { level, version } = this.#format;
    const verdict = this.#duplicates.check(index, command, level);
    if (verdict !== undefined && "ok" in verdict) return verdict;
    const refusal = verdict?.refusal;
    const parsed = parseCommand(command);
    const outcome =
      (refusal && { kind: OutcomeKind.rejected, text: `${refusal.code}:${refusal.message}` }) ??
      (command.type === ABORTED_COMMAND
        ? this.#rejectAborted(index, command)
        : rejectUnknown(parsed, this.#format)) ??
      this.application.apply(parsed, {
        index,
        term,
        timestampMs,
        requestId,
        version,
        reportProgress,
      });
    const key = verdict ? settle(verdict, outcome.kind !== OutcomeKind.rejected) : requestId;
    if (key !== "") this.#requests.add(key, index, crc32(data), outcome);
    // Hash the text of successful results only: the wording of an error may change between
    // versions.
    const text = outcome.kind === OutcomeKind.applied ? outcome.text : "";
    this.#outcomesHash = mix(this.#outcomesHash + outcome.kind, hashString(text));
    return toResult(index, outcome, false);
  }
}

/** The checksum has been verified, so bytes that cannot be read are of another serializer. */
function readHeader(bytes: Uint8Array): Header {
  try {
    return deserialize(bytes);
  } catch (cause) {
    const message =
      "the snapshot was written by another JavaScript runtime, or a newer one: Node.js and Bun cannot read each other's snapshots";
    const hint = "run every member with the runtime that wrote it; the data is unchanged";
    throw new ReplicationError("STORAGE_FAILED", message, { hint }, { cause });
  }
}

/** Splits the body of a stored snapshot, whose checksum has been verified. */
export function splitImage(position: Position, body: Buffer): MachineImage {
  const end = 4 + body.readUInt32BE(0);
  const parts = [body.subarray(0, 4), body.subarray(4, end), body.subarray(end)];
  return { position, body: parts, stateBytes: body.length - end };
}

const NOT_A_COMMAND: Outcome = {
  kind: OutcomeKind.rejected,
  text: `INVALID:a command must have type ${JSON_COMMAND} and JSON data`,
};

/** SM-14. @returns undefined if the application may receive the command */
function rejectUnknown(
  command: unknown,
  { commands, version }: VersionedFormat,
): Outcome | undefined {
  if (command === undefined) return NOT_A_COMMAND;
  if (commands === undefined) return undefined;
  const { op } = Object(command);
  if (commands.includes(op)) return undefined;
  return { kind: OutcomeKind.rejected, text: `INVALID:${unknownOpMessage(op, version)}` };
}

function parseCommand({ type, data }: DecodedEntry): unknown {
  try {
    return type === JSON_COMMAND ? JSON.parse(data.toString()) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Converts a command's outcome to an `ApplyResult`. The value stays JSON text until it reaches the
 * caller, so that intermediate threads need not parse it.
 */
function toResult(
  index: LogIndex,
  { kind, text, error }: Outcome,
  replayed: boolean,
  appliedAt: number = index,
): ApplyResult {
  if (kind === OutcomeKind.applied) return { index, replayed, ok: true, value: text };
  if (kind === OutcomeKind.unavailable) return resultUnavailable(index, text, replayed, appliedAt);
  if (kind === OutcomeKind.evicted)
    return resultUnavailable(index, "it is no longer cached", true, appliedAt);
  const colon = text.indexOf(":");
  const code = text.slice(0, colon) as ErrorCode;
  return {
    index,
    replayed,
    ok: false,
    code,
    message: text.slice(colon + 1),
    ...(error && JSON.parse(error)),
  };
}
