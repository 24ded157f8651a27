import { type Awaitable, andThen } from "../../base/index.ts";
import { toBookmark } from "../../replication/bookmark.ts";
import { READ_OPTIONS } from "../../replication/options/call-options.ts";
import type { Bookmark, StateReadOptions } from "../../replication/replicator.ts";
import { BaseNode, type Fence, type NodeHandleDeps } from "../../state-machine/node-handle.ts";
import type {
  Change,
  EdgeQuery,
  GraphEdge,
  GraphNode,
  Page,
  Precondition,
} from "../../storage/index.ts";
import type { ReadOptions, Service, WriteOptions, WriteResult } from "../service/index.ts";
import { QueryError } from "../session/cypher/error.ts";
import type { Queries, TransactionOptions } from "../session/index.ts";
import type {
  ExportOptions,
  ExportResult,
  ExportTarget,
  ImportOptions,
  ImportResult,
  ImportSource,
} from "../transfer/index.ts";
import type { EmbeddedDeps } from "./embedded-database.ts";
import type {
  ChangesOptions,
  FindQuery,
  Parameters,
  PlainEdge,
  PlainNode,
  PlainOperation,
  PlainProperties,
  QueryAnswer,
  QueryOptions,
  Transaction,
} from "./graph-types.ts";
import type { Checked } from "./options.ts";
import type { PlainRecord } from "./plain-rows.ts";

export interface GraphDeps extends NodeHandleDeps {
  readonly service: Service;
  readonly queries: Queries;
  readonly localSql?: EmbeddedDeps["localSql"];
  readonly boltUrl: string | null;
  readonly httpUrl?: string | null;
  readonly sqlUrl?: string | null;
  /** The package's entry point exports `Graph`, so this file must not import the database. */
  readonly conversions: typeof import("./conversions.ts");
}

/** The methods that a leader task receives; see `whileLeader`. */
export interface GraphWrites
  extends Pick<
    Graph,
    "put" | "putEdge" | "patch" | "delete" | "deleteEdge" | "write" | "query" | "transaction"
  > {}

/**
 * Maximum attempts of a transaction that fails with a transient error, such as a write conflict.
 */
const TRANSACTION_ATTEMPTS_MAX = 10;

/**
 * A graph embedded in this process, standalone or as a member of a cluster. When a write resolves,
 * it is as durable as the replication mode requires. Methods throw `ReplicationError`; queries
 * throw `QueryError`.
 */
export class Graph extends BaseNode<GraphWrites> {
  /** The Bolt URL for Neo4j drivers; null unless Bolt is enabled. */
  readonly boltUrl: string | null;
  /** The HTTP URL; null unless a setting enables HTTP. */
  readonly httpUrl: string | null;
  /** The PostgreSQL URL; null unless `sql.enabled` is set. */
  readonly sqlUrl: string | null;
  readonly #deps: GraphDeps;

  /** @internal `openGraph` creates the instance. */
  constructor(deps: GraphDeps) {
    super(deps);
    this.#deps = deps;
    this.boltUrl = deps.boltUrl;
    this.httpUrl = deps.httpUrl ?? null;
    this.sqlUrl = deps.sqlUrl ?? null;
  }

  get #service(): Service {
    this.checkOpen();
    return this.#deps.service;
  }

  /** Creates or replaces a node. */
  put(
    id: string,
    content: {
      readonly labels?: readonly string[];
      readonly properties?: PlainProperties;
      readonly if?: Precondition;
    } = {},
    options?: WriteOptions,
  ): Promise<WriteResult> {
    return this.write([{ op: "put_node", id, ...content }], options);
  }

  putEdge(
    id: string,
    content: {
      readonly from: string;
      readonly to: string;
      readonly type: string;
      readonly properties?: PlainProperties;
      readonly if?: Precondition;
    },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    return this.write([{ op: "put_edge", id, ...content }], options);
  }

  /** Updates some properties of a node; null removes a property. Labels are replaced if given. */
  patch(
    id: string,
    content: {
      readonly labels?: readonly string[];
      readonly properties?: PlainProperties;
      readonly if?: Precondition;
    },
    options?: WriteOptions,
  ): Promise<WriteResult> {
    return this.write([{ op: "patch_node", id, ...content }], options);
  }

  /** @param content.detach deletes the node's edges too; without it a node with edges is refused */
  delete(
    id: string,
    content: { readonly detach?: boolean; readonly if?: Precondition } = {},
    options?: WriteOptions,
  ): Promise<WriteResult> {
    return this.write([{ op: "delete_node", id, ...content }], options);
  }

  deleteEdge(id: string, options?: WriteOptions): Promise<WriteResult> {
    return this.write([{ op: "delete_edge", id }], options);
  }

  /** Applies the operations atomically. */
  async write(operations: readonly PlainOperation[], options?: WriteOptions): Promise<WriteResult> {
    const convert = this.#deps.conversions;
    const checked = convert.GRAPH_WRITE_OPTIONS.check(options, this.#deps.logger);
    return this.#service.write(operations.map(convert.toStoredOperation), {
      ...checked,
      isOrdered: true,
      keepsFloats: true,
    });
  }

  async get<P = PlainNode["properties"]>(
    id: string,
    options?: StateReadOptions,
  ): Promise<PlainNode<P> | undefined> {
    const convert = this.#deps.conversions;
    const { value } = await this.#read(options, (read) => this.#service.getNode(id, read));
    return value && convert.toPlainEntity<GraphNode, P>(value);
  }

  async getEdge<P = PlainEdge["properties"]>(
    id: string,
    options?: StateReadOptions,
  ): Promise<PlainEdge<P> | undefined> {
    const convert = this.#deps.conversions;
    const { value } = await this.#read(options, (read) => this.#service.getEdge(id, read));
    return value && convert.toPlainEntity<GraphEdge, P>(value);
  }

  /** Finds nodes by id, label and properties. Pass the returned `cursor` to get the next page. */
  async find<P = PlainNode["properties"]>(
    query: FindQuery,
    options?: StateReadOptions,
  ): Promise<Page<PlainNode<P>>> {
    const convert = this.#deps.conversions;
    const request = convert.toNodeQuery(convert.FIND_QUERY.check(query, this.#deps.logger));
    const { value } = await this.#read(options, (read) => this.#service.findNodes(request, read));
    return {
      ...value,
      items: value.items.map((node) => convert.toPlainEntity<GraphNode, P>(node)),
    };
  }

  /** Counts the nodes that `find` would return across all pages. */
  async count(
    query: Pick<FindQuery, "ids" | "label" | "where"> = {},
    options?: StateReadOptions,
  ): Promise<number> {
    return (await this.find({ ...query, count: true, limit: 1 }, options)).total ?? 0;
  }

  async edges(
    nodeId: string,
    query: Partial<Omit<EdgeQuery, "nodeId">> = {},
    options?: StateReadOptions,
  ): Promise<Page<PlainEdge>> {
    const convert = this.#deps.conversions;
    const {
      direction = "both",
      limit = 100,
      ...rest
    } = convert.EDGE_QUERY.check(query, this.#deps.logger);
    const request = { ...rest, direction, limit, nodeId };
    const { value } = await this.#read(options, (read) => this.#service.findEdges(request, read));
    return { ...value, items: value.items.map((edge) => convert.toPlainEntity(edge)) };
  }

  /**
   * Streams committed changes in order, each once. Without `follow` it stops at the current end of
   * the log.
   * @throws ReplicationError `COMPACTED`; `LAGGING` if the node is cut off
   */
  async *changes(options?: ChangesOptions): AsyncGenerator<Change> {
    const checked = this.#deps.conversions.CHANGES_OPTIONS.check(options, this.#deps.logger);
    const { after, follow = false, signal = new AbortController().signal } = checked;
    const request = {
      after: after && isIndexOnly(after) ? after.index : (after ?? 0),
      follow,
      signal,
    };
    for await (const batch of await this.#service.changes(request)) yield* batch;
  }

  /**
   * Runs one openCypher statement. An integral `number` is an INTEGER, a `Date` a datetime.
   * @throws QueryError with the position in the statement; its `outcome` says whether anything was
   * committed
   */
  async query<R = PlainRecord>(
    text: string,
    parameters: Parameters = {},
    options: QueryOptions = {},
  ): Promise<QueryAnswer<R>> {
    const convert = this.#deps.conversions;
    const result = await this.#run(text, parameters, options);
    const { records, summary } = await convert.allRecords(result).catch((error: unknown) => {
      throw result.withOutcome(error);
    });
    const { columns, bookmark } = result;
    return {
      columns,
      records: records as R[],
      summary,
      bookmark: this.#deps.service.bookmark(bookmark),
    };
  }

  /** Streams the records of a statement without buffering the whole result. */
  async *stream<R = PlainRecord>(
    text: string,
    parameters: Parameters = {},
    options: QueryOptions = {},
  ): AsyncGenerator<R> {
    const convert = this.#deps.conversions;
    const result = await this.#run(text, parameters, options);
    let isDone = false;
    try {
      while (!isDone) {
        const batch = await result.fetch(-1);
        isDone = batch.summary !== undefined;
        yield* convert.toRecords(result.columns, batch) as R[];
      }
    } catch (error) {
      throw result.withOutcome(error);
    } finally {
      // Ignore errors: a failed statement has already ended its transaction.
      if (!isDone) await result.discard().catch(() => {});
    }
  }

  /**
   * Runs `work` in a transaction and commits it. After a conflict with a concurrent transaction
   * `work` is retried, so it must have no other side effects.
   */
  async transaction<T>(
    work: (transaction: Transaction) => Promise<T>,
    options: QueryOptions = {},
  ): Promise<T> {
    const convert = this.#deps.conversions;
    const checked = await this.#transactionOptions(options);
    for (let attempts = 1; ; attempts += 1) {
      const open = await this.#deps.queries.begin(checked);
      try {
        const result = await work({ query: (text, given) => convert.recordsOf(open, text, given) });
        await open.commit();
        return result;
      } catch (error) {
        await open.rollback();
        const isTransient = error instanceof QueryError && error.isTransient;
        if (!isTransient || attempts === TRANSACTION_ATTEMPTS_MAX) throw error;
      }
    }
  }

  /**
   * Imports a file, whose extension selects the format, or CSV files. An interrupted import is
   * resumed by repeating the call.
   * @throws TransferError
   */
  async import(source: ImportSource, options?: ImportOptions): Promise<ImportResult> {
    const checked = this.#deps.conversions.IMPORT_OPTIONS.check(options, this.#deps.logger);
    const { importData } = await import("../transfer/import/import-data.ts");
    const { transferDeps } = await import("./embedded-database.ts");
    return importData(transferDeps(this.#deps), source, checked);
  }

  /**
   * Exports everything, or the result of `options.query`, at one log position.
   * @throws TransferError
   */
  async export(target: ExportTarget, given?: ExportOptions): Promise<ExportResult> {
    const convert = this.#deps.conversions;
    const options = convert.EXPORT_OPTIONS.check(given, this.#deps.logger);
    const { exportData } = await import("../transfer/export/export-data.ts");
    const { transferDeps } = await import("./embedded-database.ts");
    const parameters = options.parameters && convert.toStored(options.parameters);
    return exportData(transferDeps(this.#deps), target, { ...options, parameters });
  }

  protected leaderWrites(fence: Fence): GraphWrites {
    const { GRAPH_WRITE_OPTIONS: WRITE, QUERY_OPTIONS: QUERY } = this.#deps.conversions;
    return {
      put: async (id, content, options) => this.put(id, content, fence(WRITE, options)),
      putEdge: async (id, content, options) => this.putEdge(id, content, fence(WRITE, options)),
      patch: async (id, content, options) => this.patch(id, content, fence(WRITE, options)),
      delete: async (id, content, options) => this.delete(id, content, fence(WRITE, options)),
      deleteEdge: async (id, options) => this.deleteEdge(id, fence(WRITE, options)),
      write: async (operations, options) => this.write(operations, fence(WRITE, options)),
      query: async (text, values, options) => this.query(text, values, fence(QUERY, options)),
      transaction: async (work, options) => this.transaction(work, fence(QUERY, options)),
    };
  }

  #read<T>(given: unknown, read: (options: ReadOptions) => Promise<T>): Awaitable<T> {
    const options = READ_OPTIONS.check(given, this.#deps.logger);
    return andThen(this.#awaitBarrier(options), ({ after, ...rest }) =>
      read(after ? { ...rest, after: toBookmark(after, after.timeline) } : rest),
    );
  }

  #run(
    text: string,
    parameters: Parameters,
    given: QueryOptions,
  ): Awaitable<Awaited<ReturnType<Queries["run"]>>> {
    const { queries, conversions: convert } = this.#deps;
    const stored = convert.toStored(parameters);
    return andThen(this.#transactionOptions(given), (options) =>
      queries.run(text, stored, convert.EXACT, options),
    );
  }

  #transactionOptions(given: QueryOptions): Awaitable<TransactionOptions> {
    const { logger, conversions: convert } = this.#deps;
    const options = convert.QUERY_OPTIONS.check(given, logger);
    // The query engine has no lag limit per statement.
    const limitsLag = options.maxLagEntries !== undefined;
    return andThen(this.#awaitBarrier(options, limitsLag), convert.toTransactionOptions);
  }

  /**
   * Waits for a bookmark that is only a log index, and removes it. The database would take its
   * missing term for that of a history before a restore or failover.
   */
  #awaitBarrier<Options extends Checked<StateReadOptions>>(
    options: Options,
    isRequired = false,
  ): Awaitable<Options> {
    const after = options.after && isIndexOnly(options.after) ? options.after : undefined;
    if (after === undefined && !isRequired) return options;
    const { level, maxLagEntries, timeoutMs, signal } = options;
    return this.replicator
      .read({ level, after, maxLagEntries, timeoutMs, signal })
      .then(() => (after ? { ...options, after: undefined } : options));
  }
}

function isIndexOnly({ term, timeline }: Bookmark): boolean {
  return term === 0 && timeline === undefined;
}
