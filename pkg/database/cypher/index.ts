/**
 * The openCypher engine.
 *
 * `CypherEngine.prepare` parses a statement by recursive descent (`parser/`), and resolves its names
 * and types into a logical plan (`binder/`). At its first execution, rewrite rules (`optimizer/`) and
 * a cost-based choice of access paths and join order (`planner/`) make that a physical plan. Plans
 * are data. The `executor/` compiles one to cursors, which pass local integer keys through one row
 * and pause regularly, so that the caller can cancel them. Reads and writes go through a `WriteSet`
 * (`graph/`), which layers the transaction's writes over a snapshot.
 *
 * Invariants:
 * - The engine performs no I/O itself. The graph, the clock and randomness come from the query
 *   context.
 * - The snapshot is never modified. The caller commits the write set's net changes.
 */

export { APOC_PROCEDURES } from "./apoc/procedures.js";
export type {
  Catalog,
  CatalogRow,
  Counters,
  CsvOptions,
  ProcedureField,
  QueryContext,
} from "./context.js";
export { CsvReads } from "./csv-notices.js";
export { CypherEngine, PreparedQuery } from "./engine.js";
export { CypherError, type ErrorKind } from "./errors.js";
export { Execution } from "./execution.js";
export type { CompiledPlan } from "./executor/compile-plan.js";
export type { CreationColumns } from "./graph/creation-columns.js";
export type { EdgeEntry, Entries, NodeEntry } from "./graph/entries.js";
export type { SavedWriteSet } from "./graph/saved-write-set.js";
export { WriteSet } from "./graph/write-set.js";
export type { Notice } from "./notices.js";
export { RULE_NAMES, type RuleName } from "./optimizer/optimize.js";
export type { SchemaCommand, TypeName, UserArgument, UserCommand } from "./parser/ast.js";
export type { PlanStep } from "./planner/explain.js";
export type { Procedure } from "./procedure.js";
export { runtimeLimitError } from "./runtime-limits.js";
