import type { Relation } from "../compile/relations.js";
import type { ForeignKey, TableDefinition, TableIndex } from "../tables/definition.js";

/** An index, constraint or sequence of a table. Each has its own OID. */
export interface TableObject {
  readonly oid: number;
  readonly name: string;
  readonly tableOid: number;
  readonly table: TableDefinition;
  readonly kind: "index" | "constraint" | "sequence";
  /** Set for an index, and for a constraint that is backed by one. */
  readonly index?: TableIndex;
  readonly isPrimary: boolean;
  readonly isUnique: boolean;
  /** The expression of a CHECK constraint. */
  readonly expression?: string;
  readonly foreign?: ForeignKey;
  /** For a sequence, the position of the column that owns it. */
  readonly column?: number;
}

/** The data from which catalog rows are generated. */
export interface CatalogSource {
  /** The indexes, constraints and sequences of all tables. */
  readonly objects: readonly TableObject[];
  readonly views: readonly { readonly oid: number; readonly view: Relation }[];
  /** Schema OIDs by name. */
  readonly schemas: ReadonlyMap<string, number>;
  readonly database: string;
  readonly user: string;
  readonly settings: ReadonlyMap<string, string>;
}
