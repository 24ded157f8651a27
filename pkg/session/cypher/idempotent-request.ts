import { hash } from "node:crypto";
import type { JsonValue } from "../../base/index.js";
import type { CachedRequest } from "../../storage/index.js";
import {
  type CachedResult,
  checkFingerprint,
  decodeNote,
  findNote,
  isNoteOf,
} from "./cached-results.js";
import type { RowFormat } from "./protocol.js";
import { resultNotCached, tookEffect } from "./refusals.js";

export type FindRequest = (requestId: string) => Promise<CachedRequest | undefined>;

/** A transaction's request id, and what the idempotency cache knows about it. */
export class IdempotentRequest {
  /**
   * The id under which to commit. The state machine caches refusals too, so after a write conflict
   * every attempt, on any node, moves on to the same derived id.
   */
  key: string;
  /** The log index at which this request took effect earlier; undefined if it has not. */
  appliedAt: number | undefined;
  /** The results of that execution, unless they were too large to be cached. */
  #results: readonly CachedResult[] | undefined;
  readonly #find: FindRequest;

  constructor(requestId: string, find: FindRequest) {
    this.key = requestId;
    this.#find = find;
  }

  /** Whether statements are answered from the cache instead of being run. */
  get isCached(): boolean {
    return this.#results !== undefined;
  }

  /** Moves `key` past the refused commits. @returns the commit that took effect, if any */
  async findCommit(): Promise<(CachedRequest & { readonly ok: true }) | undefined> {
    for (;;) {
      const found = await this.#find(this.key);
      if (found === undefined || found.ok) return found;
      this.key = `retry-${hash("sha256", this.key, "base64url")}`;
    }
  }

  /**
   * Looks the request up before its first statement runs. A different request under the same id is
   * refused only if it commits a write.
   */
  async lookUp(fingerprint: number): Promise<void> {
    const found = await this.findCommit();
    const note = found && findNote(found.value);
    if (note === undefined || !isNoteOf(note, fingerprint)) return;
    this.appliedAt = found?.index;
    this.#results = decodeNote(note, fingerprint);
  }

  /** @throws ReplicationError `KEY_REUSED` if the statement differs from the first execution's */
  cachedResult(statement: number, fingerprint: number, format: RowFormat): CachedResult {
    const results = this.#results ?? [];
    const cached = results[statement];
    // Without records the client's later parameters cannot depend on the first execution.
    if (cached !== undefined && results.every(({ columns }) => columns.length === 0)) return cached;
    checkFingerprint(cached?.fingerprint, fingerprint);
    if (cached === undefined || JSON.stringify(cached.format) !== JSON.stringify(format))
      throw resultNotCached();
    return cached;
  }
}

/**
 * Handles a commit that the state machine recognized as a duplicate, so that the results of this
 * execution are not what happened.
 * @param result - the cached outcome of the command
 * @param own - this execution's note, and its statements
 * @returns the first execution's result, if an autocommit statement must return that instead
 * @throws QueryError with the outcome `applied` if the client has seen other results
 */
export function reconcileDuplicate(
  result: JsonValue,
  own: {
    readonly note: string;
    readonly statements: readonly Pick<CachedResult, "fingerprint" | "columns">[];
  },
  isAutocommit: boolean,
): CachedResult | undefined {
  const before = findNote(result);
  const [first] = own.statements;
  if (before === own.note || first === undefined) return undefined;
  const results = before && decodeNote(before, first.fingerprint);
  if (own.statements.every(({ columns }) => columns.length === 0)) return undefined;
  if (!results) throw resultNotCached();
  if (!isAutocommit) throw tookEffect();
  return results[0];
}
