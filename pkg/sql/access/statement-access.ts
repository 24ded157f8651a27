import type { Relation } from "../compile/relations.js";
import type { TableDefinition } from "../tables/definition.js";
import type { TableLock } from "./table-locks.js";

/** One occurrence of a table in a FROM clause. */
export interface TableAccess {
  readonly table: TableDefinition;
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

  read({ definition, table, isGraph }: Relation): void {
    if (definition !== undefined) this.#tablesRead.add(definition.name);
    if (table !== undefined) this.#accesses.push({ table });
    this.#readsGraph ||= isGraph === true;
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
