/** What imports and exports need from a node, whether it is embedded or remote. */
import type { JsonObject, JsonValue } from "../../base/index.ts";
import type { Operation } from "../../storage/graph/graph.ts";

export interface DumpOptions {
  readonly only?: "graph" | "tables" | undefined;
  readonly level?: ReadLevel | undefined;
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export type ReadLevel = "ONE" | "LEADER" | "QUORUM" | "ALL" | "LOCAL_ONE" | "LOCAL_QUORUM";

/** Values are in the stored form, with type tags. */
export interface QueryRows {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly JsonValue[])[];
}

export interface Statement {
  readonly text: string;
  readonly parameters?: JsonObject | undefined;
}

/** Neo4j's update counters, such as `nodesCreated`. */
export type Counters = Readonly<Record<string, number>>;

/** An error rolls the transaction back. */
export interface CypherTransaction {
  run(statement: Statement): Promise<Counters>;
  commit(): Promise<void>;
  /** Never rejects. */
  rollback(): Promise<void>;
}

export interface SqlResult {
  readonly columns: readonly string[];
  /** The OIDs of the columns' types. */
  readonly types: readonly number[];
  /** In PostgreSQL's text format. */
  readonly rows: readonly (readonly (string | null)[])[];
  readonly rowCount: number;
}

export interface SqlClient {
  /** @param copyData - the input of `COPY … FROM STDIN` */
  query(text: string, copyData?: string): Promise<SqlResult>;
  close(): Promise<void>;
}

export interface GraphWriter {
  /** Applies the operations atomically. */
  write(operations: readonly Operation[]): Promise<void>;
}

/** Every method throws `DatabaseError` for a failure of the node or of the connection. */
export interface Database extends GraphWriter {
  /** Streams the result of a read-only statement. There is at least one batch. */
  read(statement: Statement, options: Omit<DumpOptions, "only">): AsyncIterable<QueryRows>;
  autocommit(statement: Statement): Promise<Counters>;
  begin(): Promise<CypherTransaction>;
  /** Streams the store as JSON Lines. Each chunk ends with a line feed. */
  dump(options: DumpOptions): AsyncIterable<string>;
  connectSql(): Promise<SqlClient>;
}
