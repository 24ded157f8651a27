import type { LogIndex, Position } from "../base/index.js";
import { type Health, ReplicationError, type Replicator } from "../replication/index.js";
import {
  isReadOnlyRequest,
  parseBookmark,
  type ReadOptions,
  type Service,
  type WriteOptions,
  type WriteResult,
} from "../service/index.js";
import type { Queries, QueryTransaction, Summary, TransactionOptions } from "../session/index.js";
import { QueryError } from "../session/index.js";
import type {
  Change,
  EdgeQuery,
  GraphEdge,
  GraphNode,
  NodeQuery,
  Operation,
  Page,
  Precondition,
  Properties,
  PropertyRange,
  PropertyValue,
} from "../storage/index.js";
import type {
  ExportOptions,
  ExportResult,
  ExportTarget,
  ImportOptions,
  ImportResult,
  ImportSource,
} from "../transfer/index.js";
import {
  fromPlain,
  type Plain,
  storedName,
  toStoredMap,
  type ValueMap,
  withStoredNames,
} from "../values/index.js";
import { type EmbeddedDeps, transferDeps } from "./embedded-database.js";
import { fieldsOf, type PlainRecord, toRecords } from "./plain-rows.js";

/** The result of a query. Each record is an object keyed by column name. */
export interface QueryAnswer<R = PlainRecord> {
  readonly columns: readonly string[];
  readonly records: R[];
  readonly summary: Summary;
  /**
   * A token for the log position of this result. A later read that is given the token, on any node,
   * sees this state or a newer one.
   */
  readonly bookmark: string;
}

export interface QueryOptions extends Omit<ReadOptions, "maxLagEntries"> {
  readonly readOnly?: boolean | undefined;
  /** Idempotency key: retries with the same id take effect only once. */
  readonly requestId?: string | undefined;
  /** Runs under SERIALIZABLE instead of READ COMMITTED. */
  readonly serializable?: boolean | undefined;
  /** The statement or transaction is rolled back if it takes longer, in milliseconds. */
  readonly timeoutMs?: number | undefined;
}

export type Parameters = { readonly [name: string]: unknown };

/** Properties as JavaScript values, including `Date`, `bigint`, arrays and objects. */
export type PlainProperties = { readonly [name: string]: unknown };
type WithPlainProperties<T, P = { readonly [name: string]: Plain }> = Omit<T, "properties"> & {
  readonly properties: P;
};
/** @typeParam P - the type of the properties; not checked at run time */
export type PlainNode<P = { readonly [name: string]: Plain }> = WithPlainProperties<GraphNode, P>;
export type PlainEdge<P = { readonly [name: string]: Plain }> = WithPlainProperties<GraphEdge, P>;
type ToPlain<O> = O extends { readonly properties?: Properties }
  ? Omit<O, "properties"> & { readonly properties?: PlainProperties }
  : O;
/** One operation of an atomic write, with its properties as JavaScript values. */
export type PlainOperation = ToPlain<Operation>;

/** An equality (`value`) or range condition on a property. `Date` and `bigint` are valid values. */
export interface Condition {
  readonly property: string;
  readonly value?: unknown;
  readonly gt?: unknown;
  readonly gte?: unknown;
  readonly lt?: unknown;
  readonly lte?: unknown;
}

export interface FindQuery {
  /** Restricts the result to these ids, in this order; missing ones are skipped. At most 10,000. */
  readonly ids?: readonly string[];
  readonly label?: string;
  /** Conditions, combined with AND. */
  readonly where?: readonly Condition[];
  /** Sort property; nodes without it sort last. The default order is by id. */
  readonly orderBy?: string | { readonly property: string; readonly descending?: boolean };
  /** Also return the number of matches across all pages, in `total`. */
  readonly count?: boolean;
  /** Page size, at most 10,000. Defaults to the number of `ids`, or else 100. */
  readonly limit?: number;
  /** The cursor of the previous page. */
  readonly cursor?: string | undefined;
}

/** Statements that commit atomically. */
export interface Transaction {
  query<R = PlainRecord>(text: string, parameters?: Parameters): Promise<R[]>;
}

export interface GraphDeps {
  readonly service: Service;
  readonly queries: Queries;
  readonly replicator: Replicator;
  readonly localSql?: EmbeddedDeps["localSql"];
  readonly boltUrl: string | null;
  readonly httpUrl?: string | null;
  readonly sqlUrl?: string | null;
  readonly close: () => Promise<void>;
}

const EXACT = { kind: "json", jsonFormat: "exact" } as const;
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
    return this.#deps.service.write(operations.map(toStoredOperation), options);
  }

  async get<P = PlainNode["properties"]>(
    id: string,
    options?: ReadOptions,
  ): Promise<PlainNode<P> | undefined> {
    const { value } = await this.#deps.service.getNode(id, options);
    return value && toPlainEntity<GraphNode, P>(value);
  }

  async getEdge<P = PlainEdge["properties"]>(
    id: string,
    options?: ReadOptions,
  ): Promise<PlainEdge<P> | undefined> {
    const { value } = await this.#deps.service.getEdge(id, options);
    return value && toPlainEntity<GraphEdge, P>(value);
  }

  /** Finds nodes by id, label and properties. Pass the returned `cursor` to get the next page. */
  async find<P = PlainNode["properties"]>(
    query: FindQuery,
    options?: ReadOptions,
  ): Promise<Page<PlainNode<P>>> {
    const { value } = await this.#deps.service.findNodes(toNodeQuery(query), options);
    return { ...value, items: value.items.map((node) => toPlainEntity<GraphNode, P>(node)) };
  }

  /** Counts the nodes that `find` would return across all pages. */
  async count(
    query: Pick<FindQuery, "ids" | "label" | "where"> = {},
    options?: ReadOptions,
  ): Promise<number> {
    const request = toNodeQuery({ ...query, count: true, limit: 1 });
    return (await this.#deps.service.findNodes(request, options)).value.total ?? 0;
  }

  async edges(
    nodeId: string,
    query: Partial<Omit<EdgeQuery, "nodeId">> = {},
    options?: ReadOptions,
  ): Promise<Page<PlainEdge>> {
    const request = { direction: "both", limit: 100, ...query, nodeId } as const;
    const { value } = await this.#deps.service.findEdges(request, options);
    return { ...value, items: value.items.map((edge) => toPlainEntity(edge)) };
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
    const { after = 0, follow = false, signal = new AbortController().signal } = options;
    const position = typeof after === "string" ? parseBookmark(after) : after;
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
    const checked = toTransactionOptions(options);
    const result = await this.#deps.queries.run(text, toStored(parameters), EXACT, checked);
    const { records, summary } = await allRecords(result).catch((error: unknown) => {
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
    const checked = toTransactionOptions(options);
    const result = await this.#deps.queries.run(text, toStored(parameters), EXACT, checked);
    let isDone = false;
    try {
      while (!isDone) {
        const batch = await result.fetch(-1);
        isDone = batch.summary !== undefined;
        yield* toRecords(result.columns, batch) as R[];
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
    const checked = toTransactionOptions(options);
    for (let attempts = 1; ; attempts += 1) {
      const open = await this.#deps.queries.begin(checked);
      try {
        const result = await work({ query: (text, given) => recordsOf(open, text, given) });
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
    return importData(transferDeps(this.#deps), source, options);
  }

  /**
   * Exports everything, or the result of `options.query`, at one log position.
   * @throws TransferError
   */
  async export(target: ExportTarget, options: ExportOptions = {}): Promise<ExportResult> {
    const { exportData } = await import("../transfer/export/export-data.js");
    const parameters = options.parameters && toStored(options.parameters);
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

function toTransactionOptions({ after, ...rest }: QueryOptions): TransactionOptions {
  const position = after === undefined ? undefined : parseBookmark(after);
  return {
    ...rest,
    after: position,
    readOnly: isReadOnlyRequest(rest),
    openMsMax: rest.timeoutMs || undefined,
  };
}

async function recordsOf<R>(
  open: QueryTransaction,
  text: string,
  parameters: Parameters = {},
): Promise<R[]> {
  return (await allRecords(await open.run(text, toStored(parameters), EXACT))).records as R[];
}

async function allRecords(result: Pick<Awaited<ReturnType<Queries["run"]>>, "columns" | "fetch">) {
  const records: PlainRecord[] = [];
  for (;;) {
    const batch = await result.fetch(-1);
    records.push(...toRecords(result.columns, batch));
    if (batch.summary !== undefined) return { records, summary: batch.summary };
  }
}

function toStoredOperation(given: PlainOperation): unknown {
  const operation = withStoredNames(given) as PlainOperation;
  if (!("properties" in operation) || operation.op === "create_schema") return operation;
  if (operation.properties === undefined) return operation;
  return { ...operation, properties: toStored(operation.properties as PlainProperties) };
}

function toPlainEntity<T extends GraphNode | GraphEdge, P = PlainNode["properties"]>(
  entity: T,
): WithPlainProperties<T, P> {
  return { ...entity, properties: fieldsOf(entity.properties) as P };
}

const PAGE_ITEMS = 100;

function toNodeQuery({ where = [], orderBy, ids, limit, ...query }: FindQuery): NodeQuery {
  const conditions = where.map(toCondition);
  return {
    ...query,
    ids,
    limit: limit ?? Math.max(1, ids?.length ?? PAGE_ITEMS),
    where: conditions.filter(isEquality),
    ranges: conditions.filter((condition) => !isEquality(condition)),
    orderBy: orderBy === undefined ? undefined : toOrder(orderBy),
  };
}

function toOrder(orderBy: NonNullable<FindQuery["orderBy"]>): NodeQuery["orderBy"] {
  const order = typeof orderBy === "string" ? { property: orderBy } : orderBy;
  return { ...order, property: storedName(order.property) };
}

/**
 * Converts a filter condition's property name and JavaScript values to the JSON encoding used in
 * storage.
 */
function toCondition({ property, ...values }: Condition): StoredCondition {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  const isMixed = given.length > 1 && "value" in Object.fromEntries(given);
  if (given.length > 0 && !isMixed)
    return { property: storedName(property), ...toStored(Object.fromEntries(given)) };
  const message = `where: ${property} needs either value, or some of gt, gte, lt and lte`;
  throw new ReplicationError("INVALID", message, { field: "where" });
}

type StoredCondition = PropertyRange & { readonly value?: PropertyValue };

const isEquality = (
  condition: StoredCondition,
): condition is StoredCondition & { readonly value: PropertyValue } => "value" in condition;

function toStored(parameters: Parameters) {
  return toStoredMap(fromPlain(parameters, "parameters") as ValueMap);
}
