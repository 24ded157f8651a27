import type { Column } from "../compile/typed.ts";

export interface TableColumn extends Column {
  /** Type modifiers, as in `varchar(20)` or `numeric(10, 2)`. */
  readonly modifiers: readonly number[];
  readonly isNotNull: boolean;
  /** Source text of the default expression, or null. */
  readonly default: string | null;
  /** The id of the sequence that numbers a `serial` or identity column, and belongs to it. */
  readonly sequence?: string;
  /** The ids of other sequences that are `OWNED BY` the column. */
  readonly ownedSequences?: readonly string[];
  /** A declared collation. All of them order by code point. */
  readonly collation?: "C" | "POSIX" | undefined;
  /** Set only for identity columns: true for `GENERATED ALWAYS`, false for `BY DEFAULT`. */
  readonly isAlways?: boolean;
  /**
   * Encoded value for rows written before the column was added, like `attmissingval`. Absent means
   * NULL.
   */
  readonly missingValue?: string;
  /** Set for a `numeric` column in which every row has the encoding of format level 6. */
  readonly isExact?: true;
  /** The text set by `COMMENT ON COLUMN`. */
  readonly comment?: string | undefined;
}

/** One key of an index, as it was declared. */
export interface IndexKey {
  /** A column position, or the source text of an expression. */
  readonly value: number | string;
  readonly isDescending?: boolean;
  /** Set only if it differs from the default of the sort direction. */
  readonly nulls?: "first" | "last";
  readonly operatorClass?: string;
}

/** A secondary index. */
export interface TableIndex {
  readonly name: string;
  /** Zero-based column positions. Empty if a key is an expression. */
  readonly columns: readonly number[];
  /** Absent if the keys are `columns`, in ascending order. */
  readonly keys?: readonly IndexKey[] | undefined;
  /** The column positions of `INCLUDE`. */
  readonly included?: readonly number[];
  /** The declared method, if it is not btree. The storage builds a B-tree for each. */
  readonly method?: string;
  /** The text set by `COMMENT ON INDEX`. */
  readonly comment?: string | undefined;
  /** The text set by `COMMENT ON CONSTRAINT`. */
  readonly constraintComment?: string | undefined;
  /** The internal name of the index in the storage layer. */
  readonly storageName: string;
  /**
   * Source text of a partial index's predicate. It limits uniqueness; the index in the storage
   * layer covers all rows.
   */
  readonly where?: string | undefined;
}

export interface UniqueIndex extends TableIndex {
  /** Maps each distinct index key to the key under which its row is stored. */
  readonly keyspace: string;
  readonly isConstraint: boolean;
  /**
   * True for a primary key added by ALTER TABLE. Unlike one from CREATE TABLE, it does not
   * determine the keys under which rows are stored.
   */
  readonly isPrimary?: boolean;
  /** True for `NULLS NOT DISTINCT`. */
  readonly areNullsEqual?: boolean;
}

export const indexKeysOf = ({ keys, columns }: TableIndex): readonly IndexKey[] =>
  keys ?? columns.map((value) => ({ value }));

/** The source texts of an index's predicate and key expressions. */
export const indexExpressionsOf = ({ where, keys = [] }: TableIndex): readonly string[] =>
  [where, ...keys.map(({ value }) => value)].filter((one) => typeof one === "string");

/** Whether the index has an entry for every row, keyed by the values of its `columns`. */
export const isPlainIndex = ({ where, columns }: TableIndex): boolean =>
  where === undefined && columns.length > 0;

export interface CheckConstraint {
  readonly name: string;
  readonly expression: string;
  readonly constraintComment?: string | undefined;
}

/** The referential action. `none` is NO ACTION, and `null` is SET NULL. */
export type ReferentialAction = "none" | "restrict" | "cascade" | "null";

export interface ForeignKey {
  readonly name: string;
  readonly columns: readonly number[];
  /** The referenced table; `parentColumns` are column positions in it. */
  readonly parent: string;
  readonly parentColumns: readonly number[];
  /** The keyspace of the referenced primary key or unique index. */
  readonly parentKeyspace: string;
  /** The keyspace with one entry per referencing row, keyed by `referenced key|row key`. */
  readonly keyspace: string;
  readonly onDelete: ReferentialAction;
  readonly onUpdate: ReferentialAction;
  readonly constraintComment?: string | undefined;
}

/** The options of a sequence. Integers are decimal strings, because JSON has no `bigint`. */
export interface SequenceOptions {
  readonly type: "int2" | "int4" | "int8";
  readonly start: string;
  readonly increment: string;
  readonly min: string;
  readonly max: string;
  readonly cache: string;
  readonly isCyclic: boolean;
  /** The key of its state in the keyspace `SEQUENCES`. A restart replaces it. */
  readonly stateKey: string;
  /** The next value while there is no row under `stateKey`. */
  readonly first: string;
}

/** A relation name in stored form: `schema.name`, or just `name` in the schema `public`. */
export interface RelationName {
  readonly name: string;
  /** The relation's schema; absent for `public`. */
  readonly schema?: string | undefined;
}

export const unqualifiedName = ({ name, schema }: RelationName) =>
  schema === undefined ? name : name.slice(schema.length + 1);

/** The schema-qualified path of a relation, which is independent of the search path. */
export const qualifiedPath = (named: RelationName) =>
  [named.schema ?? "public", unqualifiedName(named)].map((text) => ({ text }));

/** The `schema` and `table` fields of an error response. */
export const errorFieldsOf = (named: RelationName) => ({
  schema: named.schema ?? "public",
  table: unqualifiedName(named),
});

/** Builds the stored form of a relation name. */
export const storedName = (schema: string | undefined, name: string) =>
  schema === undefined || schema === "public" ? name : `${schema}.${name}`;

/** A schema is stored as a table definition whose unqualified name is empty. */
export const schemaDefinition = (schema: string): TableDefinition => ({
  name: storedName(schema, ""),
  schema,
  keyspace: "",
  columns: [],
  primary: null,
  unique: [],
  indexes: [],
  checks: [],
});
export const isSchema = (table: TableDefinition) => unqualifiedName(table) === "";

/** The definition of a table, view or sequence, stored in the keyspace `TABLES` under its name. */
export interface TableDefinition extends RelationName {
  /** The keyspace of the rows, or the id of a sequence. These names are never reused. */
  readonly keyspace: string;
  readonly columns: readonly TableColumn[];
  /** The primary key, whose values are the row keys. If null, row keys are generated. */
  readonly primary: TableIndex | null;
  readonly unique: readonly UniqueIndex[];
  readonly indexes: readonly TableIndex[];
  readonly checks: readonly CheckConstraint[];
  /** The table's foreign keys; may be absent if it has none. */
  readonly foreign?: readonly ForeignKey[];
  /** The view's query and dependencies; absent for a table. */
  readonly view?: {
    readonly text: string;
    /** The output names of the view's query, in column order. */
    readonly outputs: readonly string[];
    /** The tables and views that the query reads. */
    readonly dependencies: readonly string[];
  };
  /** While its `numeric` columns are being converted: the key of the last converted row. */
  readonly convertedUpTo?: string | undefined;
  /** Present only for a sequence. */
  readonly sequence?: SequenceOptions;
  /** The tables whose foreign keys reference this one. */
  readonly referencedBy?: readonly string[];
  /** The text set by `COMMENT ON`. */
  readonly comment?: string | undefined;
}

/**
 * A table definition with the version of the catalog row that stores it. A write to the table fails
 * at commit if the definition has changed since it was read.
 */
export interface VersionedTable extends TableDefinition {
  readonly version: number;
}

/** The keyspace of table, view and schema definitions. */
export const TABLES = "tables";
/**
 * The keyspace whose rows declare the keyspaces and secondary indexes that the storage layer
 * maintains.
 */
export const INDEX_DEFINITIONS = "look_ups";

/** The keyspace that stores, for each sequence, the first value not yet reserved for `nextval`. */
export const SEQUENCES = "sequences";

export const indexesOf = ({ primary, unique, indexes }: TableDefinition): readonly TableIndex[] => [
  ...(primary === null ? [] : [primary]),
  ...unique,
  ...indexes,
];

export const isExactNumeric = (column: TableColumn | undefined): boolean =>
  column?.type === "numeric" && column.isExact === true;

/** Whether the column may still hold values in the encoding before format level 6. */
export const isInexactNumeric = ({ type, isExact }: TableColumn): boolean =>
  type === "numeric" && isExact !== true;

export const primaryKeyOf = ({ primary, unique }: TableDefinition): TableIndex | undefined =>
  primary ?? unique.find(({ isPrimary }) => isPrimary);

export const keyspacesOf = (table: TableDefinition): readonly string[] => [
  table.keyspace,
  ...[...table.unique, ...(table.foreign ?? [])].map(({ keyspace }) => keyspace),
];
