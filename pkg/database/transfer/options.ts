import type { ReadLevel } from "./database.ts";

export const FORMATS = ["jsonl", "apoc", "csv", "graphml", "cypher", "sql"] as const;
export type Format = (typeof FORMATS)[number];

export const EXISTING_POLICIES = ["keep", "update", "replace", "fail"] as const;

/** CSV files with one header, or, for the graph, files of JSON records. */
export interface CsvFiles {
  /** With several files, the first holds the header. */
  readonly file: string | readonly string[];
  /** Column names, separated by commas, which supply or replace the header of the files. */
  readonly header?: string | undefined;
  /** Only these columns become properties. */
  readonly properties?: readonly string[] | undefined;
}

export interface NodeFiles extends CsvFiles {
  readonly labels?: readonly string[] | undefined;
  /** The column that identifies a node. An empty string means none. */
  readonly id?: string | undefined;
}

export interface RelationshipFiles extends CsvFiles {
  readonly type?: string | undefined;
  /** The column with the id of the start node, as `COLUMN` or `Label:COLUMN`. */
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  /** The column that identifies a relationship among those of its type. An empty string means none. */
  readonly id?: string | undefined;
  /** Creates missing endpoints. A string is the label of those for which `from` or `to` names none. */
  readonly createEndpoints?: boolean | string | undefined;
}

/** A file, whose extension selects the format; CSV files or JSON records for the graph; or CSV files for a table. */
export type ImportSource =
  | string
  | {
      readonly nodes?: readonly NodeFiles[] | undefined;
      readonly relationships?: readonly RelationshipFiles[] | undefined;
    }
  | (Omit<CsvFiles, "properties"> & { readonly table: string });

export interface CsvOptions {
  readonly delimiter?: string | undefined;
  /** One character, or `none`. */
  readonly quote?: string | undefined;
  /** Overrides inference: `NAME=string`, `NAME=decimal-point` or `NAME=decimal-comma`. */
  readonly column?: readonly string[] | undefined;
  /** Reads the missing last fields of a row as null. */
  readonly padShortRows?: boolean | undefined;
  /** Whether rows without any value are data. */
  readonly emptyRows?: "keep" | "skip" | undefined;
  /** Whether rows that equal the header are data. */
  readonly repeatedHeaders?: "keep" | "skip" | undefined;
  readonly arrayDelimiter?: string | undefined;
  readonly decimal?: "." | "," | undefined;
  readonly dateOrder?: "dmy" | "mdy" | undefined;
  /** A field with this text is null. */
  readonly null?: string | undefined;
  /** The number of lines above the header. */
  readonly skipLines?: number | undefined;
  readonly ignoreExtraColumns?: boolean | undefined;
  /** The type of the property that a named `:ID` column sets. The default is `string`. */
  readonly idType?: "string" | "integer" | undefined;
  /** Removes the apostrophes that an export with this option adds. */
  readonly spreadsheet?: boolean | undefined;
}

export interface BadRow {
  readonly file: string;
  readonly line: number;
  readonly reason: string;
}

export interface Progress {
  readonly phase: "checking" | "importing" | "exporting";
  readonly records: number;
  /** From 0 to 1; undefined if the total is unknown. */
  readonly fraction: number | undefined;
  /** The time since the phase began. */
  readonly elapsedMs: number;
}

export interface RunOptions {
  /** Overrides the file's extension. */
  readonly format?: Format | undefined;
  /** Restricts a `.jsonl` file to the graph or to the tables. */
  readonly only?: "graph" | "tables" | undefined;
  readonly onProgress?: ((progress: Progress) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ImportOptions extends RunOptions, CsvOptions {
  readonly encoding?: string | undefined;
  /** Reports what would be created, and the bad rows. */
  readonly dryRun?: boolean | undefined;
  readonly skipBadRows?: boolean | undefined;
  /**
   * What happens to an entity that exists with other content. The default is `keep` for this
   * package's own `.jsonl` files and `update` for entities that `key` covers. Otherwise a row that
   * would change a stored value is bad.
   */
  readonly existing?: (typeof EXISTING_POLICIES)[number] | undefined;
  /**
   * The properties that identify the entities of a label or type, as `Person:email` or
   * `PAID:from,to,day`. For a relationship, `from` and `to` are its endpoints. For a table, the
   * columns of a unique constraint.
   */
  readonly key?: readonly string[] | undefined;
  /** Is prepended to every id in the files. */
  readonly idPrefix?: string | undefined;
  /** Adds rows that have no key, although the table or graph may already hold them. */
  readonly append?: boolean | undefined;
  /** Discards the progress of an interrupted import of a script or table. */
  readonly restart?: boolean | undefined;
  /** Resumes such an import although data that it wrote is missing. */
  readonly resume?: boolean | undefined;
  /** Accepts an empty file, and an export that lacks its trailer or some of its records. */
  readonly allowIncomplete?: boolean | undefined;
  readonly onBadRow?: ((row: BadRow) => void) | undefined;
  /** Called for each input before the first write. */
  readonly onPlan?: ((plan: ImportPlan) => void) | undefined;
}

/** How one input is read. The texts are meant for people, and may change between releases. */
export interface ImportPlan {
  readonly file: string;
  readonly dialect: string;
  readonly columns: readonly { readonly name: string; readonly type: string }[];
  /** What the records become, with the labels and keys that relationships join. */
  readonly target: string;
}

/** Rows, entities and statements of the input. `read` is the sum of the others. */
export interface RecordCounts {
  readonly read: number;
  readonly created: number;
  /** Found in the store, whether or not they were changed. */
  readonly matched: number;
  /** Statements, and definitions of indexes and constraints. */
  readonly executed: number;
  /** Titles, comments, empty rows, repeated headers, and what an interrupted import has written. */
  readonly skipped: number;
  readonly rejected: number;
}

export interface EntityCounts {
  created: number;
  /** Existed with the same content. */
  unchanged: number;
  /** Existed with other content, which was kept. */
  kept: number;
  replaced: number;
  /** Received the values of the input, and kept their other labels and properties. */
  updated: number;
}

export interface ImportResult {
  readonly dryRun: boolean;
  readonly plan: readonly ImportPlan[];
  readonly records: RecordCounts;
  readonly nodes: Readonly<EntityCounts>;
  readonly relationships: Readonly<EntityCounts>;
  /** Indexes and constraints of the graph. */
  readonly schema: number;
  readonly statements: number;
  readonly rows: number;
  readonly badRowCount: number;
  /** The first 1,000. */
  readonly badRows: readonly BadRow[];
  readonly warnings: readonly string[];
}

/** A file, whose extension selects the format; or the two CSV files that `neo4j-admin` reads. */
export type ExportTarget = string | { readonly nodes: string; readonly relationships: string };

export interface ExportOptions extends RunOptions {
  /** Exports the result of this Cypher query instead of everything. */
  readonly query?: string | undefined;
  readonly parameters?: { readonly [name: string]: unknown } | undefined;
  /** Exports the result of this SQL query. */
  readonly sql?: string | undefined;
  /** Exports the rows of this table. */
  readonly table?: string | undefined;
  readonly delimiter?: string | undefined;
  /** Adds a byte-order mark to CSV, and an apostrophe to text that would be read as a formula. */
  readonly spreadsheet?: boolean | undefined;
  readonly level?: ReadLevel | undefined;
}

export interface ExportResult {
  readonly nodes: number;
  readonly relationships: number;
  readonly rows: number;
  /** The log position of a whole export. */
  readonly position?: { readonly index: number; readonly term: number } | undefined;
  readonly warnings: readonly string[];
}
