import type { LogIndex } from "../base/index.ts";
import {
  ATTEMPTS_LEVEL,
  firstRoundId,
  GENERATED_MS,
  idCreatedMs,
  keyCreatedMs,
  roundId,
} from "../replication/attempt.ts";
import type { Envelope, Refusal } from "../replication/command-envelope.ts";
import type { ApplyResult } from "../replication/ports/index.ts";
import { EXPIRY_GRACE_MS, KEY_REUSED } from "./idempotency-cache.ts";
import type { RequestArchive } from "./request-archive.ts";

type Request = Pick<Envelope, "requestId" | "timestampMs" | "attempt">;

/** The idempotency window. A key is a request id, or the attempt id of a refusal. */
interface RequestStore<Cached> {
  readonly horizonMs: number;
  find(key: string, index: number): Cached | undefined;
  isExpired(requestId: string, timestampMs: number): boolean;
}

/** What differs between the kinds of state. It decides the results of entries, so it is a format. */
export interface RetryRules<Cached, R extends Request = Request> {
  readonly expired: Refusal;
  isRefusal(first: Cached): boolean;
  /** @returns `reused` if the id belongs to another request, which was applied */
  replay(first: Cached, index: LogIndex, request: R): ApplyResult | "reused";
}

/** How to store the outcome of a command that is not a duplicate. */
export interface Admission {
  /** If set, it is the command's outcome, and the command is not evaluated. */
  readonly refusal: Refusal | undefined;
  /** The command's key in the idempotency window, by its outcome. */
  readonly appliedKey: string;
  readonly refusedKey: string;
  /** Archives the request id. Undefined if the id is a generated one. */
  readonly onApplied: (() => void) | undefined;
}

export const ARCHIVED: Refusal = {
  code: "COMMIT_UNKNOWN",
  message:
    "this attempt was not applied, because an earlier write under its request id was; that result is no longer cached, so read the data",
};
const EXPIRED: Refusal = {
  code: "COMMIT_UNKNOWN",
  message:
    "this request id is older than the idempotency window, so it is unknown whether it was applied; read the data, then use a new id",
};
const ARCHIVE_FULL: Refusal = {
  code: "OVERLOADED",
  message:
    "the write was not applied, because the request ids of the last 24 hours have reached their limit; use a UUIDv7 from a correct clock as the id, which that limit does not count",
};

/** Decides by its request id whether a command is applied, for every kind of state. */
export class Deduplicator<Cached, R extends Request = Request> {
  archive: RequestArchive;
  readonly #store: RequestStore<Cached>;
  readonly #rules: RetryRules<Cached, R>;

  constructor(store: RequestStore<Cached>, rules: RetryRules<Cached, R>, archive: RequestArchive) {
    this.#store = store;
    this.#rules = rules;
    this.archive = archive;
  }

  /**
   * Changes nothing.
   * @param isExecuted - a leader has checked the command and executed it, so it is admitted
   * @returns the entry's result if the command is not evaluated, and nothing is stored. Undefined
   * if its outcome is stored under its request id.
   */
  check(
    index: LogIndex,
    request: R,
    level: number,
    isExecuted = false,
  ): ApplyResult | Admission | undefined {
    const { requestId, timestampMs, attempt } = request;
    if (requestId === "") return undefined;
    // A caller's id lacks an attempt only if its node had yet to learn the level, so this test of
    // the UUID's version suffices for the ids that the replicator generates.
    const isGenerated =
      attempt === undefined && requestId.length === 36 && requestId.startsWith("-7", 13);
    if (level >= ATTEMPTS_LEVEL && !isGenerated)
      return this.#checkCallerId(index, request, isExecuted);
    if (isExecuted) return undefined;
    const first = this.#store.find(requestId, index);
    if (first !== undefined) return this.#replay(first, index, request);
    if (!this.#store.isExpired(requestId, timestampMs)) return undefined;
    return refusedAt(index, this.#rules.expired);
  }

  /**
   * Passes the refusals that are stored under the id and its rounds.
   * @returns the first other key, and the outcome of the request if that key has one
   */
  findApplied(requestId: string, index: number): { key: string; first: Cached | undefined } {
    for (let round = 1; ; round += 1) {
      const key = roundId(requestId, round);
      const first = this.#store.find(key, index);
      if (first === undefined || !this.#rules.isRefusal(first)) return { key, first };
    }
  }

  #checkCallerId(index: LogIndex, request: R, isExecuted: boolean): ApplyResult | Admission {
    const { requestId, timestampMs, attempt } = request;
    const store = this.#store;
    // A success takes the next round's key, where an entry without an attempt finds it.
    const applied = attempt === undefined ? undefined : this.findApplied(requestId, index);
    const refusedKey = attempt ?? requestId;
    const id = attempt === undefined ? this.#withoutRound(requestId, index) : requestId;
    const createdMs = keyCreatedMs(attempt ?? "") ?? idCreatedMs(id);
    // The age of an id from a clock that is ahead would not refuse its retry.
    const isDated = createdMs !== undefined && createdMs <= timestampMs + EXPIRY_GRACE_MS;
    const isArchived = createdMs !== GENERATED_MS;
    const admission = {
      refusal: undefined,
      appliedKey: applied?.key ?? requestId,
      refusedKey,
      onApplied: isArchived ? () => this.archive.add(id, index, timestampMs, isDated) : undefined,
    };
    if (isExecuted) return admission;
    const first = applied?.first ?? store.find(refusedKey, index);
    if (first !== undefined) return this.#replay(first, index, request);
    if (!isArchived) return admission;
    if (this.archive.has(id, timestampMs)) return refusedAt(index, ARCHIVED);
    if (isDated && createdMs < Math.min(store.horizonMs, timestampMs - EXPIRY_GRACE_MS))
      return refusedAt(index, EXPIRED);
    const isFull = !isDated && this.archive.isFull(timestampMs);
    return isFull ? { ...admission, refusal: ARCHIVE_FULL } : admission;
  }

  #withoutRound(key: string, index: number): string {
    const id = firstRoundId(key);
    return id !== key && this.findApplied(id, index).key === key ? id : key;
  }

  #replay(first: Cached, index: LogIndex, request: R): ApplyResult {
    const result = this.#rules.replay(first, index, request);
    return result === "reused" ? refusedAt(index, KEY_REUSED) : result;
  }
}

function refusedAt(index: LogIndex, refusal: Refusal): ApplyResult {
  return { index, replayed: false, ok: false, ...refusal };
}

/** Call once the outcome is known. @returns its key in the idempotency window */
export function settle(admission: Admission, isApplied: boolean): string {
  if (!isApplied) return admission.refusedKey;
  admission.onApplied?.();
  return admission.appliedKey;
}
