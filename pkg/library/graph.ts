import type { LogIndex, Position } from "../base/index.js";
import { type Health, ReplicationError, type Replicator } from "../replication/index.js";
import {
  isReadOnlyRequest,
  parseBookmark,
  type ReadOptions,
  type Service,
  toBookmark,
  type WriteAnswer,
  type WriteOptions,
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
import {
  fromPlain,
  type Plain,
  storedName,
  toStoredMap,
  type ValueMap,
  withStoredNames,
} from "../values/index.js";
import { fieldsOf, type PlainRecord, toRecords } from "./plain-rows.js";

/** What a query answers: each record is an object by column. */
export interface QueryAnswer<R = PlainRecord> {
  readonly columns: readonly string[];
  readonly records: R[];
  readonly summary: Summary;
  /** Hand it to a later read, on any node, and that read sees at least this much. */
  readonly bookmark: string;
}

export interface QueryOptions extends Omit<ReadOptions, "maxLagEntries"> {
  readonly readOnly?: boolean | undefined;
  /** The query takes effect once under it, however often it is run. */
  readonly requestId?: string | undefined;
}

export type Parameters = { readonly [name: string]: unknown };

/** Values as JavaScript has them: `Date`, `bigint`, lists and objects among them. */
export type PlainProperties = { readonly [name: string]: unknown };
type Shown<T, P = { readonly [name: string]: Plain }> = Omit<T, "properties"> & {
  readonly properties: P;
};
/** @typeParam P - what the application knows of the properties; nobody checks it */
export type PlainNode<P = { readonly [name: string]: Plain }> = Shown<GraphNode, P>;
export type PlainEdge<P = { readonly [name: string]: Plain }> = Shown<GraphEdge, P>;
type ToPlain<O> = O extends { readonly properties?: Properties }
  ? Omit<O, "properties"> & { readonly properties?: PlainProperties }
  : O;
/** One step of `write`; see `Operation`. */
export type PlainOperation = ToPlain<Operation>;

/** A property that equals `value`, or is within the bounds. `Date` and `bigint` are values too. */
export interface Condition {
  readonly property: string;
  readonly value?: unknown;
  readonly gt?: unknown;
  readonly gte?: unknown;
  readonly lt?: unknown;
  readonly lte?: unknown;
}

export interface FindQuery {
  /** Only these, in this order; who is not there is left out. At most 10,000. */
  readonly ids?: readonly string[];
  readonly label?: string;
  /** All must hold. */
  readonly where?: readonly Condition[];
  /** A property; without it nodes come in the order of their ids. Who lacks it comes last. */
  readonly orderBy?: string | { readonly property: string; readonly descending?: boolean };
  /** Says in `total` how many there are on all pages. */
  readonly count?: boolean;
  /** Of a page: 100 if missing, or all `ids`; 10,000 at most. */
  readonly limit?: number;
  /** Of the page before. */
  readonly cursor?: string | undefined;
}

/** Statements that take effect together. */
export interface Transaction {
  query<R = PlainRecord>(text: string, parameters?: Parameters): Promise<R[]>;
}

export interface GraphParts {
  readonly service: Service;
  readonly queries: Queries;
  readonly replicator: Replicator;
  readonly boltUrl: string | null;
  readonly httpUrl?: string | null;
  readonly sqlUrl?: string | null;
  readonly close: () => Promise<void>;
}

const EXACT = { kind: "json", face: "exact" } as const;
/** A transaction that met a rival is run so often. */
const TRANSACTION_RUNS_MAX = 10;

/**
 * A graph in this process, on one node or as a member of a cluster. Every write is on disk, as the
 * mode says, when its promise resolves. Errors are `ReplicationError`, or `QueryError` for a query.
 */
export class Graph implements AsyncDisposable {
  /** What stands behind it: roles, events, positions. */
  readonly replicator: Replicator;
  /** Where Neo4j's drivers are served, if `openGraph` was asked to. */
  readonly boltUrl: string | null;
  /** Where HTTP is served; null unless a setting enables it. */
  readonly httpUrl: string | null;
  /** Where SQL is served; null unless `sql.enabled` is set. */
  readonly sqlUrl: string | null;
  readonly #parts: GraphParts;
  #closing: Promise<void> | undefined;

  constructor(parts: GraphParts) {
    this.#parts = parts;
    this.replicator = parts.replicator;
    this.boltUrl = parts.boltUrl;
    this.httpUrl = parts.httpUrl ?? null;
    this.sqlUrl = parts.sqlUrl ?? null;
  }

  /** Creates the node or replaces it. */
  put(
    id: string,
    content: {
      readonly labels?: readonly string[];
      readonly properties?: PlainProperties;
      readonly if?: Precondition;
    } = {},
    options?: WriteOptions,
  ): Promise<WriteAnswer> {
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
  ): Promise<WriteAnswer> {
    return this.write([{ op: "put_edge", id, ...content }], options);
  }

  /** Changes some properties of a node; null removes one. Labels are replaced when given. */
  patch(
    id: string,
    content: {
      readonly labels?: readonly string[];
      readonly properties?: PlainProperties;
      readonly if?: Precondition;
    },
    options?: WriteOptions,
  ): Promise<WriteAnswer> {
    return this.write([{ op: "patch_node", id, ...content }], options);
  }

  /** @param content.detach deletes the node's edges too; without it a node with edges is refused */
  delete(
    id: string,
    content: { readonly detach?: boolean; readonly if?: Precondition } = {},
    options?: WriteOptions,
  ): Promise<WriteAnswer> {
    return this.write([{ op: "delete_node", id, ...content }], options);
  }

  deleteEdge(id: string, options?: WriteOptions): Promise<WriteAnswer> {
    return this.write([{ op: "delete_edge", id }], options);
  }

  /** All operations take effect together, or none. */
  async write(operations: readonly PlainOperation[], options?: WriteOptions): Promise<WriteAnswer> {
    return this.#parts.service.write(operations.map(toStoredOperation), options);
  }

  async get<P = PlainNode["properties"]>(
    id: string,
    options?: ReadOptions,
  ): Promise<PlainNode<P> | undefined> {
    const { value } = await this.#parts.service.getNode(id, options);
    return value && shown<GraphNode, P>(value);
  }

  async getEdge<P = PlainEdge["properties"]>(
    id: string,
    options?: ReadOptions,
  ): Promise<PlainEdge<P> | undefined> {
    const { value } = await this.#parts.service.getEdge(id, options);
    return value && shown<GraphEdge, P>(value);
  }

  /** Nodes by what they are, in pages: hand `cursor` back for the next one. */
  async find<P = PlainNode["properties"]>(
    query: FindQuery,
    options?: ReadOptions,
  ): Promise<Page<PlainNode<P>>> {
    const { value } = await this.#parts.service.findNodes(toNodeQuery(query), options);
    return { ...value, items: value.items.map((node) => shown<GraphNode, P>(node)) };
  }

  /** How many nodes `find` would find on all pages. */
  async count(
    query: Pick<FindQuery, "ids" | "label" | "where"> = {},
    options?: ReadOptions,
  ): Promise<number> {
    const asked = toNodeQuery({ ...query, count: true, limit: 1 });
    return (await this.#parts.service.findNodes(asked, options)).value.total ?? 0;
  }

  async edges(
    nodeId: string,
    query: Partial<Omit<EdgeQuery, "nodeId">> = {},
    options?: ReadOptions,
  ): Promise<Page<PlainEdge>> {
    const asked = { direction: "both", limit: 100, ...query, nodeId } as const;
    const { value } = await this.#parts.service.findEdges(asked, options);
    return { ...value, items: value.items.map((edge) => shown(edge)) };
  }

  /**
   * What was written, each change once and in order. Without `follow` it ends where the log ends now.
   * @param options.after - the last change received, or the bookmark of a read; its index alone does
   * until the graph is restored from a copy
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
    for await (const batch of await this.#parts.service.changes(request)) yield* batch;
  }

  /**
   * Runs one openCypher statement. A whole `number` is an INTEGER, a `Date` a datetime.
   * @throws QueryError with the place in the text; its `outcome` says whether anything was committed
   */
  async query<R = PlainRecord>(
    text: string,
    parameters: Parameters = {},
    options: QueryOptions = {},
  ): Promise<QueryAnswer<R>> {
    const checked = toTransactionOptions(options);
    const result = await this.#parts.queries.run(text, toStored(parameters), EXACT, checked);
    const { records, summary } = await allRecords(result).catch((error: unknown) => {
      throw result.withOutcome(error);
    });
    const { columns, bookmark } = result;
    return { columns, records: records as R[], summary, bookmark: toBookmark(bookmark) };
  }

  /** The records of a statement one by one, however many there are. */
  async *stream<R = PlainRecord>(
    text: string,
    parameters: Parameters = {},
    options: QueryOptions = {},
  ): AsyncGenerator<R> {
    const checked = toTransactionOptions(options);
    const result = await this.#parts.queries.run(text, toStored(parameters), EXACT, checked);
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
      // What failed has ended its transaction.
      if (!isDone) await result.discard().catch(() => {});
    }
  }

  /**
   * Runs `work` as one transaction and commits it. When another one has changed what it read, `work`
   * runs again, so it should do nothing else that counts.
   */
  async transaction<T>(
    work: (transaction: Transaction) => Promise<T>,
    options: QueryOptions = {},
  ): Promise<T> {
    const checked = toTransactionOptions(options);
    for (let runs = 1; ; runs += 1) {
      const open = await this.#parts.queries.begin(checked);
      try {
        const answer = await work({ query: (text, given) => recordsOf(open, text, given) });
        await open.commit();
        return answer;
      } catch (error) {
        open.rollback();
        const isTransient = error instanceof QueryError && error.isTransient;
        if (!isTransient || runs === TRANSACTION_RUNS_MAX) throw error;
      }
    }
  }

  health(): Promise<Health> {
    return this.replicator.health();
  }

  /** Finishes what is under way, flushes and lets go of the files. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#parts.close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function toTransactionOptions({ after, ...rest }: QueryOptions): TransactionOptions {
  const position = after === undefined ? undefined : parseBookmark(after);
  return { ...rest, after: position, readOnly: isReadOnlyRequest(rest) };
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

function shown<T extends GraphNode | GraphEdge, P = PlainNode["properties"]>(
  thing: T,
): Shown<T, P> {
  return { ...thing, properties: fieldsOf(thing.properties) as P };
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

/** Values as they are stored. */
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
