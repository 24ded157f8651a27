export type { FunctionDefinition, PlanStep } from "./compile/compiler.js";
export { CypherEngine, type EngineOptions, PreparedQuery } from "./engine.js";
export {
  CypherError,
  type ErrorKind,
  type ErrorPhase,
  type QueryPlace,
} from "./errors.js";
export { Execution, type Progress } from "./execution.js";
export type { DraftChanges, EdgeChange, NodeChange } from "./graph/changes.js";
export { Draft, type DraftOptions, type Page, type Seen } from "./graph/draft.js";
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
