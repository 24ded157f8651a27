import type { Name, Select } from "../parser/ast.ts";
import type { RelationName, TableDefinition } from "../tables/definition.ts";
import type { Sql } from "./tree.ts";
import type { Column } from "./typed.ts";

/** The columns of a label's view that a property index covers. */
export interface IndexedColumns {
  /** The id of the index's ordered entries, by the column's position from 0. */
  readonly indexes: ReadonlyMap<number, number>;
  /** The view's query for only those nodes whose ids a select gives. */
  rowsOf(ids: Sql): Sql;
}

/** A table, view or catalog that statements name. */
export interface Relation extends RelationName {
  readonly columns: readonly Column[];
  /** A select in SQLite that gives `c1`, `c2`, … */
  readonly sql: string;
  /** Places of the columns, from 1, that find rows without looking at others. */
  readonly keys: readonly number[];
  /** Positions of the columns that hold a node's id. `sql` gives its local key as `k2` for `c2`. */
  readonly nodeIds?: readonly number[];
  readonly indexed?: IndexedColumns | undefined;
  /** The name of an extra column of `sql` with the row key, for index lookups in a LEFT JOIN. */
  readonly rowKey?: string | undefined;
  /** Each row that is looked at can be the last one. */
  readonly isWatched: boolean;
  /** Its number in `pg_class`, which statements know as `tableoid`. */
  readonly oid?: number | undefined;
  /** Place of what is 0 for a row that is new, from 0: `RETURNING xmax = 0`. */
  readonly xmax?: number;
  /** The schema of a system catalog that is not in `pg_catalog`. */
  readonly catalogSchema?: string | undefined;
  /** Of what can be written. */
  readonly table?: TableDefinition;
  /** Of tables and views that SQL has made. */
  readonly definition?: TableDefinition;
  /** Of a view: a select that is read in its place, and what that calls the columns. */
  readonly view?: {
    readonly select: Select;
    readonly text: string;
    readonly outputs: readonly string[];
  };
  /** Set for `nodes`, `edges` and the view of a label. */
  readonly isGraph?: boolean;
  /** Set for the view of a label. */
  readonly label?: string;
  /** Called if the statement uses columns without naming them, as `*` does. */
  readonly onExpand?: () => void;
  /** The transaction has rows of its own in it. */
  readonly isChanged?: boolean;
}

export interface Relations {
  /** @throws SqlError `42P01` for a name that nothing has */
  find(path: readonly Name[], position: number): Relation;
}

/** In place of a schema: the name is resolved under the default search path, not the session's. */
export const DEFAULT_PATH = "\0default";

/** The text of a view qualifies every relation outside of `public`, so it means the same in all sessions. */
export function inStoredView(relations: Relations): Relations {
  return {
    find: (path, position) =>
      relations.find(path.length === 1 ? [{ text: DEFAULT_PATH }, ...path] : path, position),
  };
}
