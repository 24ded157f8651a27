import type { LogIndex, Position } from "../base/index.js";
import type { Health, Replicator } from "../replication/index.js";
import type { ReadOptions, Service, WriteOptions, WriteResult } from "../service/index.js";
import { QueryError } from "../session/cypher/error.js";
import type { Queries } from "../session/index.js";
import type {
  Change,
  EdgeQuery,
  GraphEdge,
  GraphNode,
  Page,
  Precondition,
} from "../storage/index.js";
import type {
  ExportOptions,
  ExportResult,
  ExportTarget,
  ImportOptions,
  ImportResult,
  ImportSource,
} from "../transfer/index.js";
import type { EmbeddedDeps } from "./embedded-database.js";
import type {
  FindQuery,
  Parameters,
  PlainEdge,
  PlainNode,
  PlainOperation,
  PlainProperties,
  QueryAnswer,
  QueryOptions,
  Transaction,
} from "./graph-types.js";
import type { PlainRecord } from "./plain-rows.js";

export interface GraphDeps {
  readonly service: Service;
  readonly queries: Queries;
  readonly replicator: Replicator;
  readonly localSql?: EmbeddedDeps["localSql"];
  readonly boltUrl: string | null;
  readonly httpUrl?: string | null;
  readonly sqlUrl?: string | null;
  readonly close: () => Promise<void>;
  /** The result of `loadConversions`. Without it, each call awaits the module first. */
  readonly conversions?: typeof import("./conversions.js");
}

/** The package's entry point exports `Graph`, so this file must not import the database. */
export const loadConversions = () => import("./conversions.js");

/**
 * Maximum attempts of a transaction that fails with a transient error, such as a write conflict.
 */
const TRANSACTION_ATTEMPTS_MAX = 10;

/**
 * A graph embedded in this process, standalone or as a member of a cluster. When a write resolves,
 * it is as durable as the replication mode requires. Methods throw `ReplicationError`; queries
 * throw `QueryError`.
 */
export class Graph implements AsyncDisposable {
  /**
   * The replication layer's API, which reports this node's role, cluster events and log positions.
   */
  readonly replicator: Replicator;
  /** The Bolt URL for Neo4j drivers; null unless Bolt is enabled. */
  readonly boltUrl: string | null;
  /** The HTTP URL; null unless a setting enables HTTP. */
  readonly httpUrl: string | null;
  /** The PostgreSQL URL; null unless `sql.enabled` is set. */
  readonly sqlUrl: string | null;
  readonly #deps: GraphDeps;
  #closing: Promise<void> | undefined;

  constructor(deps: GraphDeps) {
    this.#deps = deps;
    this.replicator = deps.replicator;
    this.boltUrl = deps.boltUrl;
    this.httpUrl = deps.httpUrl ?? null;
    this.sqlUrl = deps.sqlUrl ?? null;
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
    const convert = this.#deps.conversions ?? (await loadConversions());
    return this.#deps.service.write(operations.map(convert.toStoredOperation), options);
  }

  async get<P = PlainNode["properties"]>(
    id: string,
    options?: ReadOptions,
  ): Promise<PlainNode<P> | undefined> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const { value } = await this.#deps.service.getNode(id, options);
    return value && convert.toPlainEntity<GraphNode, P>(value);
  }

  async getEdge<P = PlainEdge["properties"]>(
    id: string,
    options?: ReadOptions,
  ): Promise<PlainEdge<P> | undefined> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const { value } = await this.#deps.service.getEdge(id, options);
    return value && convert.toPlainEntity<GraphEdge, P>(value);
  }

  /** Finds nodes by id, label and properties. Pass the returned `cursor` to get the next page. */
  async find<P = PlainNode["properties"]>(
    query: FindQuery,
    options?: ReadOptions,
  ): Promise<Page<PlainNode<P>>> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const { value } = await this.#deps.service.findNodes(convert.toNodeQuery(query), options);
    return {
      ...value,
      items: value.items.map((node) => convert.toPlainEntity<GraphNode, P>(node)),
    };
  }

  /** Counts the nodes that `find` would return across all pages. */
  async count(
    query: Pick<FindQuery, "ids" | "label" | "where"> = {},
    options?: ReadOptions,
  ): Promise<number> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const request = convert.toNodeQuery({ ...query, count: true, limit: 1 });
    return (await this.#deps.service.findNodes(request, options)).value.total ?? 0;
  }

  async edges(
    nodeId: string,
    query: Partial<Omit<EdgeQuery, "nodeId">> = {},
    options?: ReadOptions,
  ): Promise<Page<PlainEdge>> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const request = { direction: "both", limit: 100, ...query, nodeId } as const;
    const { value } = await this.#deps.service.findEdges(request, options);
    return { ...value, items: value.items.map((edge) => convert.toPlainEntity(edge)) };
  }

  /**
   * Streams committed changes in order, each once. Without `follow` it stops at the current end of
   * the log.
   * @param options.after - where to resume: the last change received, or the bookmark (position
   * token) that a read returned. A plain log index is enough unless the graph has since been
   * restored from a snapshot.
   */
  async *changes(
    options: {
      readonly after?: Position | string | number;
      readonly follow?: boolean;
      readonly signal?: AbortSignal;
    } = {},
  ): AsyncGenerator<Change> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const { after = 0, follow = false, signal = new AbortController().signal } = options;
    const position = typeof after === "string" ? convert.parseBookmark(after) : after;
    const request = { after: position as LogIndex | Position, follow, signal };
    for await (const batch of await this.#deps.service.changes(request)) yield* batch;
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
    const convert = this.#deps.conversions ?? (await loadConversions());
    const checked = convert.toTransactionOptions(options);
    const result = await this.#deps.queries.run(
      text,
      convert.toStored(parameters),
      convert.EXACT,
      checked,
    );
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
    const convert = this.#deps.conversions ?? (await loadConversions());
    const checked = convert.toTransactionOptions(options);
    const result = await this.#deps.queries.run(
      text,
      convert.toStored(parameters),
      convert.EXACT,
      checked,
    );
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
    const convert = this.#deps.conversions ?? (await loadConversions());
    const checked = convert.toTransactionOptions(options);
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
    const { importData } = await import("../transfer/import/import-data.js");
    const { transferDeps } = await import("./embedded-database.js");
    return importData(transferDeps(this.#deps), source, options);
  }

  /**
   * Exports everything, or the result of `options.query`, at one log position.
   * @throws TransferError
   */
  async export(target: ExportTarget, options: ExportOptions = {}): Promise<ExportResult> {
    const convert = this.#deps.conversions ?? (await loadConversions());
    const { exportData } = await import("../transfer/export/export-data.js");
    const { transferDeps } = await import("./embedded-database.js");
    const parameters = options.parameters && convert.toStored(options.parameters);
    return exportData(transferDeps(this.#deps), target, { ...options, parameters });
  }

  health(): Promise<Health> {
    return this.replicator.health();
  }

  /** Waits for in-flight requests, flushes, and closes the files. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#deps.close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
