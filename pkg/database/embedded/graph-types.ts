import type { AnyBookmark, StateReadOptions, WriteOptions } from "../../replication/replicator.ts";
import type { GraphEdge, GraphNode, Operation, Properties } from "../../storage/index.ts";
import type { Plain } from "../../storage/values/index.ts";
import type { Summary } from "../session/index.ts";
import type { PlainRecord } from "./plain-rows.ts";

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

export interface QueryOptions
  extends StateReadOptions,
    Pick<WriteOptions, "requestId" | "durability" | "term"> {
  readonly readOnly?: boolean | undefined;
  /** Runs under SERIALIZABLE instead of READ COMMITTED. */
  readonly serializable?: boolean | undefined;
  /** The statement or transaction is rolled back if it takes longer, in milliseconds. */
  readonly timeoutMs?: number | undefined;
}

export interface ChangesOptions {
  /**
   * Where to resume: the last change received, or the bookmark of a read. A plain log index is
   * enough unless the graph has since been restored from a snapshot.
   */
  readonly after?: AnyBookmark | undefined;
  /** Waits for new changes at the end of the log. */
  readonly follow?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export type Parameters = { readonly [name: string]: unknown };

/** Properties as JavaScript values, including `Date`, `bigint`, arrays and objects. */
export type PlainProperties = { readonly [name: string]: unknown };
export type WithPlainProperties<T, P = { readonly [name: string]: Plain }> = Omit<
  T,
  "properties"
> & {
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
