import type { Operation, PutEdge, PutNode } from "../../storage/graph/graph.js";
import { RecordError } from "../errors.js";
import { TRANSFER_LIMITS } from "../limits.js";
import type { BadRow } from "../options.js";

export type EntityKind = "node" | "relationship";
export const ENTITY_KINDS: readonly EntityKind[] = ["node", "relationship"];

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
export type Put = Mutable<PutNode> | Mutable<PutEdge>;

/** The `id` of an entity that the input does not identify. */
export const NO_ID = "";

export interface EntityRecord {
  readonly file: string;
  readonly line: number;
  /** An estimate of its size in a request. */
  readonly chars: number;
  readonly put: Put;
}

export type GraphRecord = EntityRecord | BadRow;

export interface SchemaRecord {
  readonly file: string;
  readonly line: number;
  readonly operation: Extract<Operation, { readonly op: "create_index" | "create_schema" }>;
}

/** Finds out which of the ids belong to a node of the input or of the store. */
export type NodeProbe = (ids: readonly string[]) => Promise<ReadonlySet<string>>;

/** Files with nodes, relationships or both. Every pass over them yields the same records. */
export interface GraphInput {
  readonly kinds: readonly EntityKind[];
  /** The bytes that one pass reads. */
  readonly size: number;
  read(kind: EntityKind): Iterable<GraphRecord>;
  /** Called after all nodes have been checked, before the first pass over the relationships. */
  resolveEndpoints?(probe: NodeProbe): Promise<void>;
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
