import type { Relation } from "../compile/relations.ts";
import type {
  ForeignKey,
  RelationName,
  TableDefinition,
  TableIndex,
} from "../tables/definition.ts";
import type { Sequence } from "../tables/sequence.ts";

/** An index or constraint of a table. Each has its own OID. */
export interface TableObject {
  readonly oid: number;
  readonly name: string;
  readonly tableOid: number;
  readonly table: TableDefinition;
  readonly kind: "index" | "constraint";
  /** Set for an index, and for a constraint that is backed by one. */
  readonly index?: TableIndex;
  readonly isPrimary: boolean;
  readonly isUnique: boolean;
  /** The expression of a CHECK constraint. */
  readonly expression?: string;
  readonly foreign?: ForeignKey;
  readonly comment?: string | undefined;
}

/** Where the states of sequences are read. */
export interface CounterStorage {
  /** The snapshot has their keyspace. */
  readonly exists: boolean;
  /** The transaction has uncommitted rows in it. */
  readonly isChanged: boolean;
}

/** Names as the session's search path requires them to be written. */
export interface Naming {
  readonly searchPath: readonly string[];
  /** A table or view by its stored name. */
  stored(name: string): Relation | undefined;
  /** Qualified unless the search path finds it. */
  displayName(relation: RelationName): string;
  /** A sequence by its id or name. */
  sequenceNamed(name: string): RelationName | undefined;
}

/** The data from which catalog rows are generated. */
export interface CatalogSource {
  /** The indexes and constraints of all tables. */
  readonly objects: readonly TableObject[];
  readonly views: readonly { readonly oid: number; readonly view: Relation }[];
  readonly sequences: readonly { readonly oid: number; readonly sequence: Sequence }[];
  readonly userSchemas: readonly TableDefinition[];
  readonly naming: Naming;
  /** Schema OIDs by name. */
  readonly schemas: ReadonlyMap<string, number>;
  readonly database: string;
  readonly user: string;
  readonly settings: ReadonlyMap<string, string>;
}
