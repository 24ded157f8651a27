import { type JsonObject, type Position, TransientMap } from "../../../base/index.ts";
import { type Bookmark, ReplicationError } from "../../../replication/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import { type Candidate, takeTurn } from "./inline/candidates.ts";
import { InlineRead } from "./inline/inline-read.ts";
import type { InlineRunner } from "./inline/inline-runner.ts";
import { KnownHistory } from "./known-history.ts";
import type { RowFormat, StatementText, TransactionStart } from "./protocol.ts";
import type { CommittedResult, QueryTransaction, TransactionOptions } from "./query-transaction.ts";
import { notSerializable, terminated } from "./refusals.ts";
import { RelationshipLoad } from "./relationship-load.ts";
import { StatementContexts } from "./statement-contexts.ts";
import { OpenTransaction, type QueriesParts, type SharedState } from "./transaction.ts";
import { denialOf, EMBEDDER } from "./transaction-lifetime.ts";

/** An inline read returns before anything could cancel it. */
const NEVER_CANCELED = new Int32Array(1);

const PROBE_TIMEOUT_MS = 2_000;

function isBookmarkRefusal(error: unknown): boolean {
  return (
    error instanceof ReplicationError && error.code === "INVALID" && error.details.field === "after"
  );
}

/** Runs openCypher for the front ends. A transaction's writes become one command of the log. */
export class Queries {
  readonly #parts: QueriesParts;
  readonly #open = new TransientMap<number, OpenTransaction>();
  readonly #shared: SharedState;
  #opening = 0;
  #lastId = 0;

  constructor(parts: QueriesParts) {
    this.#parts = parts;
    this.#shared = {
      contexts: new StatementContexts(parts),
      history: new KnownHistory(),
      load: new RelationshipLoad(),
      beginBarrier: (options) => this.#barrier(options),
      listHosts: async () => [{ address: null, isWriter: parts.isLeader() }],
    };
  }

  /** Sets the hosts of SHOW DATABASES. Until then it lists only this node, without an address. */
  advertise(listHosts: SharedState["listHosts"]): void {
    this.#shared.listHosts = listHosts;
  }

  /** `options.signal` ends the transaction, too. */
  async begin(requested: TransactionOptions = {}): Promise<QueryTransaction> {
    const options = this.#withCallTime(requested);
    this.#admit(options);
    try {
      const position = this.#defersBarrier(options) ? undefined : await this.#barrier(options);
      return this.#begin(options, false, position, this.#inlineFor(options));
    } finally {
      this.#opening -= 1;
    }
  }

  /**
   * Runs a statement in autocommit. It is committed before its first record is returned.
   * @param onBegin - receives the transaction, unless the statement is a read that needs none
   */
  async run(
    text: string,
    parameters: JsonObject,
    format: RowFormat,
    requested: TransactionOptions = {},
    onBegin?: (transaction: QueryTransaction) => void,
  ): Promise<CommittedResult> {
    const options = this.#withCallTime(requested);
    const inline = this.#inlineFor(options);
    const given = { text, parameters, format };
    let transaction: OpenTransaction;
    this.#admit(options);
    try {
      const position = await this.#barrier(options);
      const candidate = inline?.candidates.get(text);
      if (inline !== undefined && candidate?.writes === false && takeTurn(candidate, given)) {
        const result = await this.#readInline(inline, { given, candidate, position }, options);
        if (result !== undefined) return result;
      }
      transaction = this.#begin(options, true, position, candidate?.writes ? inline : undefined);
    } finally {
      this.#opening -= 1;
    }
    onBegin?.(transaction);
    return transaction.runAlone(text, parameters, format);
  }

  /**
   * Whether no later barrier on this node can accept the bookmark. It is false if that is unknown.
   * @param isRefused - whether a barrier has refused a list that contains the bookmark
   */
  async isOfAnotherHistory(bookmark: Bookmark, isRefused: boolean): Promise<boolean> {
    const { read, isPair } = this.#parts;
    const probe = (level: "ONE" | "LEADER", after?: Bookmark): Promise<Position | Error> =>
      read(level, { after, timeoutMs: PROBE_TIMEOUT_MS }).catch((error: Error) => error);
    if (isRefused && isBookmarkRefusal(await probe("ONE", bookmark))) return true;
    if (bookmark.timeline === undefined || isPair) return false;
    // A node that lags waits for a later term. No term of this log is later than a confirmed leader's.
    const leader = await probe("LEADER");
    return "term" in leader && leader.term < bookmark.term;
  }

  async close(): Promise<void> {
    this.#parts.onClose?.();
    // Closing must not depend on the leader, which may be unreachable. Leases free the locks then.
    for (const transaction of [...this.#open.values()]) void transaction.rollback();
    await this.#parts.host.close();
  }

  /** The caller must decrement `#opening`. */
  #admit({ serializable }: TransactionOptions): void {
    if (serializable && this.#parts.isMultiRegion) throw notSerializable();
    const open = this.#open.size + this.#opening;
    if (open >= QUERY_LIMITS.transactionsMax) {
      const message = `${open} transactions are open, which is the limit`;
      throw new ReplicationError("OVERLOADED", message, { retryAfterMs: 1_000 });
    }
    this.#opening += 1;
  }

  /** Makes the wait for a leader count towards a timeout that covers the whole call. */
  #withCallTime(options: TransactionOptions): TransactionOptions {
    if (!options.timeoutMs || options.timeoutMs !== options.openMsMax) return options;
    return { ...options, calledMs: this.#parts.clock.monotonicMs() };
  }

  #inlineFor(options: TransactionOptions): InlineRunner | undefined {
    const isPlain =
      options.requestId === undefined &&
      !options.serializable &&
      options.database !== "system" &&
      denialOf(options) === undefined;
    return isPlain ? this.#parts.inline : undefined;
  }

  async #barrier(options: TransactionOptions): Promise<Position> {
    const { level = this.#parts.readLevel, after, timeoutMs, signal } = options;
    const seesOwnWrites = options.level === undefined;
    let position: Position;
    try {
      if (after !== undefined && this.#mayBeOfAnotherRegion(after, options))
        await this.#refuseIfUnreachable(after);
      position = await this.#parts.read(level, { after, timeoutMs, signal, seesOwnWrites });
    } catch (error) {
      const { onBookmarkFailure, ...rest } = options;
      const mayBeLost = isBookmarkRefusal(error) || Object(error).code === "LAGGING";
      if (!mayBeLost || after === undefined || onBookmarkFailure === undefined) throw error;
      return this.#barrier({ ...rest, after: await onBookmarkFailure(error as ReplicationError) });
    }
    this.#shared.history.observe(position, after);
    return position;
  }

  #mayBeOfAnotherRegion({ term }: Bookmark, { onBookmarkFailure }: TransactionOptions): boolean {
    const { isMultiRegion } = this.#parts;
    return isMultiRegion && !!onBookmarkFailure && !this.#shared.history.hasReachedTerm(term);
  }

  /** A barrier would wait for such a bookmark until its timeout. */
  async #refuseIfUnreachable(after: Bookmark): Promise<void> {
    if (await this.isOfAnotherHistory(after, false))
      throw new ReplicationError("LAGGING", "the bookmark is from a later term than this region's");
  }

  /**
   * The first statement passes a barrier anyway. That of BEGIN only reports a bad bookmark or a missing
   * leader earlier, so it is left to the statement if neither is expected.
   */
  #defersBarrier({ level, after }: TransactionOptions): boolean {
    const { defersBegin = false, isLeader } = this.#parts;
    return defersBegin && level === undefined && isLeader() && this.#shared.history.includes(after);
  }

  #begin(
    options: TransactionOptions,
    isStatement: boolean,
    position: Position | undefined,
    inline: InlineRunner | undefined,
  ): OpenTransaction {
    if (options.signal?.aborted) throw terminated();
    this.#lastId += 1;
    const id = this.#lastId;
    const onEnd = (): void => void this.#open.delete(id);
    const own = { id, options, isStatement, position, inline, onEnd };
    const transaction = new OpenTransaction(this.#parts, this.#shared, own);
    this.#open.set(id, transaction);
    return transaction;
  }

  /** Such a read opens no session: it has ended before another client could list or terminate it. */
  async #readInline(
    inline: InlineRunner,
    { given, candidate, position }: InlineCandidate,
    { signal, client = EMBEDDER, onEnd }: TransactionOptions,
  ): Promise<CommittedResult | undefined> {
    if (signal?.aborted) throw terminated();
    const { clock, transactions } = this.#parts;
    const startMs = clock.monotonicMs();
    const statement = this.#shared.contexts.statementOf(given);
    const start: TransactionStart = {
      readOnly: true,
      isStatement: true,
      isolation: "read committed",
      startedMs: statement.nowMs,
      cancel: NEVER_CANCELED,
    };
    const ran = await inline.run({ statement, start, state: undefined, candidate, position });
    if (ran === undefined) return undefined;
    transactions.registry.recordSessionless(client, given.text, clock.monotonicMs() - startMs);
    onEnd?.();
    return new InlineRead(ran.started, position);
  }
}

interface InlineCandidate {
  readonly given: StatementText;
  readonly candidate: Candidate;
  readonly position: Position;
}
