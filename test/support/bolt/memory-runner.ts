import { type LogIndex, toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import { CypherEngine, type Execution, WriteSet } from "../../../pkg/database/cypher/index.ts";
import type {
  QueryResult,
  QueryRunner,
  QuerySession,
  QuerySummary,
  RoutingTable,
  RowBatch,
  SessionClient,
  TransactionOptions,
} from "../../../pkg/database/frontend/bolt/index.ts";
import { parseBookmark, toBookmark } from "../../../pkg/database/service/index.ts";
import { systemTimers } from "../../../pkg/runtime/node/index.ts";
import { Packer, type Value, type ValueMap } from "../../../pkg/storage/values/index.ts";
import { TestGraph } from "../cypher/test-graph.ts";

/**
 * Runs Bolt queries on the real engine over an in-memory graph. It has no isolation, so use it for
 * one test at a time.
 */
export class MemoryRunner implements QueryRunner {
  readonly graph = new TestGraph();
  readonly engine = new CypherEngine();
  /** The options of each transaction begun, in order, for assertions. */
  readonly transactions: TransactionOptions[] = [];
  readonly clients: SessionClient[] = [];
  open = 0;
  table: RoutingTable = { writer: null, readers: [], ttlSeconds: 10 };
  /** If set, the next commit fails with this error. */
  refusal: Error | undefined;
  #commits = 0;
  #ids = 0;

  openSession(client: SessionClient): QuerySession {
    this.clients.push(client);
    this.open += 1;
    return new MemorySession(this, client);
  }

  routes(): RoutingTable {
    return this.table;
  }

  newId = () => String(this.#ids++);

  commit(writeSet: WriteSet): string {
    const { refusal } = this;
    this.refusal = undefined;
    if (refusal !== undefined) throw refusal;
    this.graph.commit(writeSet);
    this.#commits += 1;
    return this.bookmark;
  }

  get bookmark(): string {
    return toBookmark({ index: toLogIndex(this.#commits) as LogIndex, term: toTerm(1) });
  }
}

class MemorySession implements QuerySession {
  readonly #runner: MemoryRunner;
  readonly #client: SessionClient;
  #writeSet: WriteSet | undefined;
  #resets = 0;

  constructor(runner: MemoryRunner, client: SessionClient) {
    this.#runner = runner;
    this.#client = client;
  }

  async begin(options: TransactionOptions): Promise<void> {
    for (const bookmark of options.bookmarks) parseBookmark(bookmark, "bookmarks");
    this.#runner.transactions.push(options);
    this.#writeSet = new WriteSet(this.#runner.graph.source);
  }

  async run(
    text: string,
    parameters: ValueMap,
    options: TransactionOptions | null,
  ): Promise<QueryResult> {
    if (options !== null) await this.begin(options);
    const writeSet = this.#writeSet as WriteSet;
    const query = this.#runner.engine.prepare(text);
    let seed = 1;
    const execution = query.start({
      writeSet,
      parameters,
      clock: { statement: 0n, transaction: 0n },
      random: () => {
        seed = (seed * 48_271) % 2_147_483_647;
        return seed / 2_147_483_647;
      },
      newId: this.#runner.newId,
    });
    const end = (): QuerySummary => {
      const bookmark = options === null ? undefined : this.#runner.commit(writeSet);
      const type = query.writes ? (query.columns.length > 0 ? "rw" : "w") : "r";
      return { type, counters: { ...execution.counters }, bookmark };
    };
    return this.#result(query.columns, execution, end);
  }

  #result(columns: readonly string[], execution: Execution, end: () => QuerySummary): QueryResult {
    const resets = this.#resets;
    const next = async (rowsMax: number): Promise<RowBatch> => {
      const rows: (readonly Value[])[] = [];
      while (rows.length < rowsMax) {
        const progress = execution.advance();
        if (progress === "row") rows.push(execution.row);
        else if (progress === "end") return { rows: this.#pack(rows), summary: end() };
        else await new Promise<void>((resolve) => systemTimers.soon(resolve));
        if (this.#resets !== resets) throw new Terminated();
      }
      return { rows };
    };
    const discard = async () => {
      for (;;) {
        const { summary } = await next(1000);
        if (summary !== undefined) return summary;
      }
    };
    return { columns, next, discard };
  }

  /** Encodes batches of odd length as a query worker does, so that both row formats are tested. */
  #pack(rows: readonly (readonly Value[])[]): RowBatch["rows"] {
    if (rows.length % 2 === 0) return rows;
    const packer = new Packer(this.#client.format);
    const ends = rows.map((row) => {
      packer.pack(row);
      return packer.length;
    });
    return { bytes: packer.take(), ends };
  }

  async commit(): Promise<string> {
    const writeSet = this.#writeSet as WriteSet;
    this.#writeSet = undefined;
    return this.#runner.commit(writeSet);
  }

  async rollback(): Promise<void> {
    this.#writeSet = undefined;
  }

  async reset(): Promise<void> {
    this.#resets += 1;
    this.#writeSet = undefined;
  }

  async close(): Promise<void> {
    await this.reset();
    this.#runner.open -= 1;
  }
}

class Terminated extends Error {
  readonly code = "Neo.ClientError.Transaction.TransactionTerminated";
  constructor() {
    super("the transaction was reset");
  }
}
