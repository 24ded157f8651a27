import { deserialize, serialize } from "node:v8";
import { crc32 } from "node:zlib";
import { type LogIndex, NO_POSITION, type Position } from "../base/index.js";
import type { ErrorCode } from "../replication/errors.js";
import type { ApplyResult, Digest, Entry } from "../replication/ports/index.js";
import { VERIFY_LIMITS } from "../replication/verification/core/limits.js";
import { type AnyDefinition, ApplicationState } from "./application-state.js";
import type { Steps } from "./capture/steps.js";
import { malformedCommand, resultUnavailable } from "./check-results.js";
import { type DecodedEntry, decodeEntry } from "./decode-entry.js";
import { KEY_REUSED } from "./idempotency-cache.js";
import {
  type Outcome,
  OutcomeKind,
  RequestCache,
  type RequestCacheImage,
} from "./request-cache.js";
import { hashString, mix } from "./state-hash.js";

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
}

const EXPIRED =
  "this request id is older than the idempotency window, so it is unknown whether it was applied; read the state, then use a new id";

/**
 * Everything that is replicated: the application's state and the idempotency cache, as of one log
 * position.
 */
export class MachineState<State extends object> {
  readonly application: ApplicationState<State>;
  readonly #requests: RequestCache;
  #position: Position;
  /**
   * Running hash of all command outcomes so far. It detects nondeterministic results even if the
   * replicas' states agree.
   */
  #outcomesHash: number;

  private constructor(
    application: ApplicationState<State>,
    requests: RequestCache,
    position: Position,
    outcomesHash: number,
  ) {
    this.application = application;
    this.#requests = requests;
    this.#position = position;
    this.#outcomesHash = outcomesHash;
  }

  static initial<State extends object>(definition: AnyDefinition<State>): MachineState<State> {
    return new MachineState(
      ApplicationState.initial(definition),
      new RequestCache(),
      NO_POSITION,
      0,
    );
  }

  static fromImage<State extends object>(
    definition: AnyDefinition<State>,
    { position, body }: MachineImage,
  ): MachineState<State> {
    const [, header, state] = body as [Uint8Array, Uint8Array, Uint8Array];
    const { requests, outcomesHash } = deserialize(header) as Header;
    return new MachineState(
      ApplicationState.deserialize(definition, state),
      RequestCache.fromImage(requests, position.index),
      position,
      outcomesHash,
    );
  }

  get position(): Position {
    return this.#position;
  }

  /** The index and timestamp of the last command, or upper bounds if it is very old. */
  get lastCommand(): { readonly index: number; readonly timestampMs: number } {
    return this.#requests.lastCommand;
  }

  serializeApplication(): Steps<Buffer> {
    return this.application.serialize(false);
  }

  /** The state must not change before the last step. */
  *toImage(): Steps<MachineImage> {
    const state = yield* this.serializeApplication();
    const requests = this.#requests.toImage(this.#position.index);
    const header = serialize({ requests, outcomesHash: this.#outcomesHash } satisfies Header);
    const length = Buffer.alloc(4);
    length.writeUInt32BE(header.length);
    return { position: this.#position, body: [length, header, state], stateBytes: state.length };
  }

  digest(): Digest {
    const shards = new Array<number>(VERIFY_LIMITS.shards).fill(0);
    shards[0] = this.application.hash();
    shards[1] = this.#outcomesHash >>> 0;
    return { position: this.#position, shards };
  }

  /** @returns undefined for an entry that is not a command */
  apply(entry: Entry, reportProgress: () => void): ApplyResult | undefined {
    const { index, term, kind } = entry;
    const command = decodeEntry(entry);
    this.#requests.advance(index, command?.timestampMs ?? 0);
    let result: ApplyResult | undefined;
    if (command !== undefined) result = this.#applyOnce(entry, command, reportProgress);
    else if (kind === "command") result = malformedCommand(entry);
    this.#position = { index, term };
    return result;
  }

  #applyOnce(
    { index, term }: Entry,
    command: DecodedEntry,
    reportProgress: () => void,
  ): ApplyResult {
    const { requestId, timestampMs, data } = command;
    const checksum = crc32(data);
    const first = this.#requests.find(requestId, index);
    if (first !== undefined) {
      const isReused = first.checksum !== checksum && first.kind !== OutcomeKind.rejected;
      if (isReused) return { index, replayed: false, ok: false, ...KEY_REUSED };
      return toResult(index, first, true);
    }
    if (this.#requests.isExpired(requestId, timestampMs)) {
      return { index, replayed: false, ok: false, code: "COMMIT_UNKNOWN", message: EXPIRED };
    }
    const parsed = parseCommand(command);
    const outcome =
      parsed === undefined
        ? NOT_A_COMMAND
        : this.application.apply(parsed, { index, term, timestampMs, requestId, reportProgress });
    if (requestId !== "") this.#requests.add(requestId, index, checksum, outcome);
    // Hash the text of successful results only: the wording of an error may change between
    // versions.
    const text = outcome.kind === OutcomeKind.applied ? outcome.text : "";
    this.#outcomesHash = mix(this.#outcomesHash + outcome.kind, hashString(text));
    return toResult(index, outcome, false);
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
function toResult(index: LogIndex, { kind, text }: Outcome, replayed: boolean): ApplyResult {
  if (kind === OutcomeKind.applied) return { index, replayed, ok: true, value: text };
  if (kind === OutcomeKind.unavailable) return resultUnavailable(index, text, replayed);
  if (kind === OutcomeKind.evicted) return resultUnavailable(index, "it is no longer cached", true);
  const colon = text.indexOf(":");
  const code = text.slice(0, colon) as ErrorCode;
  return { index, replayed, ok: false, code, message: text.slice(colon + 1) };
}
