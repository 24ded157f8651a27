import { hash } from "node:crypto";
import type { JsonValue } from "../../../base/index.ts";
import type { CachedRequest } from "../../../storage/index.ts";
import { type FindRequest, findOutcome } from "../../service/index.ts";
import {
  type CachedResult,
  checkFingerprint,
  decodeNote,
  encodeClaim,
  endKeyOf,
  findNote,
  isNoteOf,
  RELEASE_NOTE,
} from "./cached-results.ts";
import type { RowFormat } from "./protocol.ts";
import { alreadyCommitted, batchesUnfinished, resultNotCached } from "./refusals.ts";

/** Commits a `note` operation. @returns the result of the first command with this request id */
export type WriteNote = (text: string, requestId: string) => Promise<JsonValue>;

type Commit = CachedRequest & { readonly ok: true };

/**
 * A transaction's request id, and what the idempotency cache knows about it.
 *
 * A batched statement cannot resume, because its input may differ in each execution. Before its
 * first batch it commits a claim under the request id, which only one execution wins. The claim
 * names the id of that execution's last commit, which holds the result.
 */
export class IdempotentRequest {
  /**
   * The id under which to commit. Below format level 14 a refusal uses its id up, so after a write
   * conflict every attempt, on any node, moves on to the same derived id.
   */
  key: string;
  /** The log index at which this request took effect earlier; undefined if it has not. */
  appliedAt: number | undefined;
  /** Whether an earlier execution has claimed the request id for batches, and has not ended. */
  isUnfinished = false;
  /** The results of that execution, unless they were too large to be cached. */
  #results: readonly CachedResult[] | undefined;
  /** Set once this execution has proposed a claim. */
  #endKey: string | undefined;
  readonly #find: FindRequest;

  constructor(requestId: string, find: FindRequest) {
    this.key = requestId;
    this.#find = find;
  }

  /** Whether statements are answered from the cache instead of being run. */
  get isCached(): boolean {
    return this.#results !== undefined;
  }

  get hasClaim(): boolean {
    return this.#endKey !== undefined;
  }

  /**
   * Moves `key` past refused commits and released claims.
   * @returns the commit that took effect, if any; for a batched statement that has ended, its last
   */
  async findCommit(): Promise<Commit | undefined> {
    for (;;) {
      const first = await this.#follow(this.key);
      this.key = first.key;
      const endKey = first.commit && endKeyOf(findNote(first.commit.value));
      const end = endKey === undefined ? undefined : (await this.#follow(endKey)).commit;
      if (end === undefined || findNote(end.value) !== RELEASE_NOTE) return end ?? first.commit;
      this.key = nextKey(this.key);
    }
  }

  async #follow(first: string): Promise<{ key: string; commit: Commit | undefined }> {
    for (let key = first; ; key = nextKey(key)) {
      const commit = await findOutcome(this.#find, key);
      if (commit === undefined || commit.ok) return { key, commit };
    }
  }

  /**
   * Looks the request up before its first statement runs. A different request under the same id is
   * refused only if it commits a write.
   */
  async lookUp(fingerprint: number): Promise<void> {
    const found = await this.findCommit();
    const note = found && findNote(found.value);
    const isOwn = note !== undefined && isNoteOf(note, fingerprint);
    this.isUnfinished = isOwn && endKeyOf(note) !== undefined;
    if (!isOwn || this.isUnfinished) return;
    this.appliedAt = found?.index;
    this.#results = decodeNote(note, fingerprint);
    if (this.#results !== undefined) return;
    // Other statements run again to recompute their result, which batches must not.
    const { commit } = await this.#follow(this.key);
    if (commit && endKeyOf(findNote(commit.value)) !== undefined) throw resultNotCached();
  }

  /**
   * Claims the request id for this execution's batches, and makes `endKey` the id of its last commit.
   * @throws if another execution has used the id
   */
  async claim(fingerprint: number, endKey: string, write: WriteNote): Promise<void> {
    const own = encodeClaim(fingerprint, endKey);
    const { key } = this;
    this.#endKey = endKey;
    this.key = endKey;
    const first = findNote(await write(own, key));
    if (first === own) return;
    this.#endKey = undefined;
    checkFingerprint(first && isNoteOf(first, fingerprint) ? fingerprint : undefined, fingerprint);
    throw endKeyOf(first) === undefined ? resultNotCached() : batchesUnfinished();
  }

  /** Gives up the claim, if any. Call it only if no batch can have been committed. Never rejects. */
  async release(write: WriteNote): Promise<void> {
    // If this write is lost, a retry is rejected, which is safe.
    if (this.#endKey !== undefined) await write(RELEASE_NOTE, this.#endKey).catch(() => {});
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

const nextKey = (key: string): string => `retry-${hash("sha256", key, "base64url")}`;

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
  if (endKeyOf(before) !== undefined) throw batchesUnfinished();
  if (own.statements.every(({ columns }) => columns.length === 0)) return undefined;
  if (!results) throw resultNotCached();
  if (!isAutocommit) throw alreadyCommitted();
  return results[0];
}
