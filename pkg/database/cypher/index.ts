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

export { APOC_PROCEDURES } from "./apoc/procedures.ts";
export type {
  Catalog,
  CatalogRow,
  Counters,
  CsvOptions,
  ProcedureField,
  QueryContext,
} from "./context.ts";
export { CsvReads } from "./csv-notices.ts";
export { CypherEngine, PreparedQuery } from "./engine.ts";
export { CypherError, type ErrorKind } from "./errors.ts";
export { Execution } from "./execution.ts";
export type { CompiledPlan } from "./executor/compile-plan.ts";
export type { CreationColumns } from "./graph/creation-columns.ts";
export type { EdgeEntry, Entries, NodeEntry } from "./graph/entries.ts";
export type { SavedWriteSet } from "./graph/saved-write-set.ts";
export { WriteSet } from "./graph/write-set.ts";
export type { Notice } from "./notices.ts";
export { RULE_NAMES, type RuleName } from "./optimizer/optimize.ts";
export type { SchemaCommand, TypeName, UserArgument, UserCommand } from "./parser/ast.ts";
export type { PlanStep } from "./planner/explain.ts";
export type { Procedure } from "./procedure.ts";
export { runtimeLimitError } from "./runtime-limits.ts";
