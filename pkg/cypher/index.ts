/**
 * The openCypher engine.
 *
 * `CypherEngine.prepare` parses a statement by recursive descent (`parser/`) and compiles it to a
 * pipeline of operators (`compile/`, `match/`). An `Execution` pulls rows through the pipeline
 * (`run/`), and yields regularly so that the caller can cancel it. Reads and writes go through a
 * `WriteSet` (`graph/`), which layers the transaction's writes over a snapshot and tracks its read
 * set for optimistic validation.
 *
 * Invariants:
 * - The engine performs no I/O itself. The graph, the clock and randomness come from the query
 *   context.
 * - The snapshot is never modified. The caller commits the write set's net changes.
 */

export type { FunctionDefinition, PlanStep } from "./compile/compiler.js";
export { CypherEngine, type EngineOptions, PreparedQuery } from "./engine.js";
export {
  CypherError,
  type ErrorKind,
  type ErrorPhase,
  type SourcePosition,
} from "./errors.js";
export { Execution, type Progress } from "./execution.js";
export type { EdgeChange, NetChanges, NodeChange } from "./graph/changes.js";
export type { EdgeEntry, Entries, NodeEntry } from "./graph/entries.js";
export { type Page, type ReadSetEntry, WriteSet, type WriteSetOptions } from "./graph/write-set.js";
export type { Notice } from "./notices.js";
export type { SchemaCommand, TypeName } from "./parser/ast.js";
export { renderPlan } from "./plan-text.js";
export type {
  Catalog,
  CatalogRow,
  Counters,
  CsvOptions,
  Procedure,
  ProcedureField,
  QueryClock,
  QueryContext,
} from "./run/context.js";
export { runtimeLimitError } from "./runtime-limits.js";
