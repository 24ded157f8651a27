import type { JsonObject, JsonValue } from "../../../base/index.ts";
import type { Operation, PutEdge, PutNode } from "../../../storage/graph/graph.ts";
import { RecordError } from "../errors.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import type { BadRow, ImportPlan } from "../options.ts";

export type EntityKind = "node" | "relationship";
export const ENTITY_KINDS: readonly EntityKind[] = ["node", "relationship"];

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
export type Put = Mutable<PutNode> | Mutable<PutEdge>;

/** The `id` of an entity that the input does not identify. */
export const NO_ID = "";

/** The type of a relationship in a format that has none. */
export const DEFAULT_TYPE = "RELATED";

export interface EntityRecord {
  readonly file: string;
  readonly line: number;
  /** An estimate of its size in a request. */
  readonly chars: number;
  readonly put: Put;
  /** The stored names of the properties that an update removes, unless `put` has a value for them. */
  readonly nulls?: readonly string[] | undefined;
  /** The keys of the endpoints, if the format gives them a type. */
  readonly endpointKeys?: Readonly<Record<"from" | "to", JsonValue | undefined>> | undefined;
  /**
   * Gives the properties without a declared type the types of the stored entity's values.
   * @param stored - empty for a new entity
   * @throws RecordError if a type is in doubt
   */
  readonly retype?: ((given: JsonObject, stored: JsonObject) => JsonObject) | undefined;
}

export type GraphRecord = EntityRecord | BadRow;

export interface SchemaRecord {
  readonly file: string;
  readonly line: number;
  readonly operation: Extract<Operation, { readonly op: "create_index" | "create_schema" }>;
}

/** The nodes that the values of an endpoint column refer to. */
export interface NodeGroup {
  /** A label or an id group; empty for bare element ids. */
  readonly label: string;
  /** The property with the value. Without one, the element id `Label:value` identifies a node. */
  readonly property?: string | undefined;
  /** The property was named by `--key`, so the element ids of stored nodes are irrelevant. */
  readonly isDeclared?: boolean;
  /** Only its name suggests that the property is the key, so it does not overrule an element id. */
  readonly isAssumed?: boolean;
  /** As in `neo4j-admin`, its nodes need not have the label or the property. */
  readonly isIdGroup?: boolean;
}

/** The id of a node from CSV is its id group, or its label, and its value: `Person:42`. */
export const prefixOf = (group: string | undefined): string => (group ? `${group}:` : "");

/** Finds out whether any of the values refers to a node of the input or of the store. */
export type NodeProbe = (group: NodeGroup, values: readonly string[]) => Promise<boolean>;

/**
 * Decides the `endpoints` of the inputs, after all nodes have been checked.
 * @returns inputs with the endpoints that are to be created if they are missing
 */
export type Linker = (probe: NodeProbe) => Promise<readonly GraphInput[]>;

/** Files with nodes, relationships or both. Every pass over them yields the same records. */
export interface GraphInput {
  readonly kinds: readonly EntityKind[];
  /** The bytes that one pass reads. */
  readonly size: number;
  read(kind: EntityKind): Iterable<GraphRecord>;
  /** Called after the check. */
  plan?(): ImportPlan;
  /** Its ids come from a store of ours, so they identify the entities that have no key. */
  readonly isLossless?: boolean;
  /** The property of the id column, and for nodes the label within which it is unique. */
  readonly idColumn?:
    | { readonly label?: string; readonly property: string; readonly group?: string | undefined }
    | undefined;
  /** The labels of all its nodes. */
  readonly labels?: readonly string[];
  /** The id group and the column from which the element ids of its nodes are made. */
  readonly idSource?: NodeGroup | undefined;
  /** Whether it reads the properties without a declared type as their stored types. */
  readonly readsStoredTypes?: boolean;
  /** Whether the user chose a property's type. */
  isDeclared?(key: string): boolean;
  readonly endpoints?: { readonly from: NodeGroup; readonly to: NodeGroup } | undefined;
  /** Set if the nodes are the endpoints of other records, rather than records themselves. */
  readonly impliedGroup?: NodeGroup;
  /** The records that a pass does not yield, such as comments. */
  readonly skipped?: number;
  /** Complete after the first pass over the nodes. */
  readonly schema?: readonly SchemaRecord[];
}

export const isEntity = (record: GraphRecord): record is EntityRecord => "put" in record;

export function* inBatches<T extends GraphRecord>(records: Iterable<T>): Generator<T[]> {
  let batch: T[] = [];
  let chars = 0;
  for (const record of records) {
    const own = isEntity(record) ? record.chars : 0;
    const isFull =
      batch.length === TRANSFER_LIMITS.batchEntities || chars + own > TRANSFER_LIMITS.batchChars;
    if (isFull && batch.length > 0) {
      yield batch;
      batch = [];
      chars = 0;
    }
    batch.push(record);
    chars += own;
  }
  if (batch.length > 0) yield batch;
}

/** Converts the error of one record to a bad row, and rethrows any other. */
export function toBadRow(file: string, line: number, error: unknown): BadRow {
  if (error instanceof RecordError) return { file, line, reason: error.message };
  throw error;
}
