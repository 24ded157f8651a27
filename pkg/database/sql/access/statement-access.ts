import type { Relation } from "../compile/relations.ts";
import type { Filter, Table } from "../compile/scope.ts";
import type { TableDefinition } from "../tables/definition.ts";
import { alternativesOf, type ColumnValues } from "./key-predicates.ts";
import type { TableLock } from "./table-locks.ts";

/** One occurrence of a table in a FROM clause. */
export interface TableAccess {
  readonly table: TableDefinition;
  /** See `alternativesOf`. Computed at first use, since only SERIALIZABLE needs it. */
  alternatives(): readonly ColumnValues[];
}

/** The relations that a prepared statement reaches, through subqueries and views too. */
export interface StatementAccess {
  /** The stored names of the tables and views that it reads. Each needs an ACCESS SHARE lock. */
  readonly tablesRead: readonly string[];
  /**
   * The stronger table locks that are known before execution: ROW SHARE for `FOR UPDATE` and
   * `FOR SHARE`, and ROW EXCLUSIVE for the target of DML.
   */
  readonly tableLocks: readonly TableLock[];
  /** The input of `readSetOf`. */
  readonly accesses: readonly TableAccess[];
  /** It reads `nodes`, `edges` or the view of a label. */
  readonly readsGraph: boolean;
}

/** Collects a statement's accesses while it is compiled. */
export class AccessRecorder {
  readonly #tablesRead = new Set<string>();
  readonly #tableLocks = new Map<string, TableLock>();
  readonly #accesses: TableAccess[] = [];
  #readsGraph = false;

  /** Records a view, a catalog or a table. A table must be passed to `occurrence` as well. */
  read({ definition, isGraph }: Relation): void {
    if (definition !== undefined) this.#tablesRead.add(definition.name);
    this.#readsGraph ||= isGraph === true;
  }

  /**
   * Records an occurrence of a table.
   * @returns the list to which the caller adds the conditions that restrict its rows
   */
  occurrence(table: TableDefinition, bound: Table): Filter[] {
    const filters: Filter[] = [];
    let known: readonly ColumnValues[] | undefined;
    const alternatives = () => {
      known ??= alternativesOf(bound, filters);
      return known;
    };
    this.#accesses.push({ table, alternatives });
    return filters;
  }

  lock(table: string, mode: TableLock["mode"]): void {
    this.#tableLocks.set(`${mode}\0${table}`, { table, mode });
  }

  result(): StatementAccess {
    return {
      tablesRead: [...this.#tablesRead],
      tableLocks: [...this.#tableLocks.values()],
      accesses: this.#accesses,
      readsGraph: this.#readsGraph,
    };
  }
}
