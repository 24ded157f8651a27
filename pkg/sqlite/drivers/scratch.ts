/** Uses of SQLite that need no data. */

import {
  type Connection,
  connect,
  NativeDatabase,
  type Statement,
  selectColumn,
} from "../file/connection.ts";
import { replaceParameters } from "../sql/parameters.ts";
import type { SqlParam } from "../values.ts";
import type { Plan } from "./plan.ts";

let connection: Connection | undefined;
let builtIns: ReadonlySet<string> | undefined;

export function scratch(): Connection {
  connection ??= connect(":memory:", "write");
  return connection;
}

/** Compiles a pragma or a control statement. A heap limit loses its value, which would apply to the node too. */
export function compileWithoutSchema(sql: string): Statement {
  return scratch().prepare(sql.replace(/(_heap_limit\W?)\s*[=(].*/is, "$1"));
}

/** Whether the leader has a function or a table-valued function of this name. */
export function isBuiltIn(name: string): boolean {
  builtIns ??= new Set(
    selectColumn<string>(
      scratch(),
      "SELECT name FROM pragma_function_list UNION SELECT name FROM pragma_module_list",
    ),
  );
  return builtIns.has(name) || /^(pragma_|jsonb?_(each|tree)$)/.test(name);
}

let toLiteral: ((value: SqlParam) => string) | undefined;

/** Returns the statement with its values, as SQLite's trace prints it. */
export function expandedSql({ sql, parameters }: Plan, values: readonly SqlParam[]): string {
  toLiteral ??= literalPrinter();
  const print = toLiteral;
  return replaceParameters(sql, parameters, (index) => print(values[index]));
}

function literalPrinter(): (value: SqlParam) => string {
  let traced = "";
  const verbose = (sql: unknown): void => {
    traced = String(sql);
  };
  const statement = new NativeDatabase(":memory:", { verbose }).prepare("SELECT ?");
  return (value) => {
    statement.get(value);
    return traced.slice("SELECT ".length);
  };
}
