/**
 * PostgreSQL's SQL over tables and the graph, compiled to read-only SQLite queries.
 *
 * A statement is parsed (`parser/`), then its names and types are resolved and SQLite SQL is
 * generated (`compile/`). `functions/` implements what SQLite lacks, `catalog/` and `graph/` supply
 * the system catalogs and the graph views, and `types/` converts values to and from the wire
 * formats. A write (`dml/`, `ddl/`) runs its queries on a snapshot and produces a write set: the
 * changed rows and index entries, each with the version that was read. The session commits the
 * write set through the log, and it is applied only if those versions are still current (optimistic
 * concurrency control).
 *
 * Invariants:
 * - Every type is resolved before execution, so SQLite's own coercions never decide a result.
 * - SQLite sees only generated names, so a statement cannot reach SQLite's own tables, functions or
 *   pragmas.
 * - Equal values have identical index keys, so constraints are enforced by comparing keys.
 * - No SQL runs when a log entry is applied. The package reads no clock and no disk itself.
 */

export { readSetOf } from "./access/read-set.js";
export { resolveLockTable, type TableLock } from "./access/table-locks.js";
export { Catalog } from "./catalog/catalog.js";
export { parseSearchPath } from "./catalog/search-path.js";
export { COLUMNS_MAX as CATALOG_COLUMNS_MAX } from "./catalog/tables.js";
export { UnknownColumn } from "./compile/scope.js";
export type { Column } from "./compile/typed.js";
export { executeDdl, isDdl } from "./ddl/execute.js";
export { withPortableLiterals } from "./ddl/stored-literals.js";
export { viewRelation } from "./ddl/views.js";
export { CopyFrom } from "./dml/copy-from.js";
export { executeDml } from "./dml/execute.js";
export { type WriteSet, WriteSetBuilder } from "./dml/write-set.js";
export { SqlError, type SqlErrorDetails } from "./errors.js";
export { aggregateFunctions } from "./functions/aggregates.js";
export type { ActivityRow, FunctionContext, SessionCall } from "./functions/function.js";
export { functionLibrary } from "./functions/library.js";
export { TABLE_FUNCTIONS } from "./functions/set-returning.js";
export { LabelSchema, type PropertyTypes, propertyTypesOf } from "./graph/label-schema.js";
export { propertyFunctions } from "./graph/property-functions.js";
export { ColumnTooNarrow } from "./graph/property-types.js";
export { graphViews } from "./graph/views.js";
export {
  type ConversionStep,
  convertNumerics,
  needsConversion,
} from "./migrations/convert-numerics.js";
export type {
  Command,
  CopyIn,
  CopyOptions,
  DdlCommand,
  LockTable,
  WriteCommand,
} from "./parser/ast.js";
export { parseStatements } from "./parser/commands.js";
export {
  type PreparedDml,
  type PreparedQuery,
  parameterTypes,
  prepareDml,
  prepareQuery,
} from "./prepare.js";
export {
  copyHeader,
  copyRows,
  dataRows,
  type Format,
  type RowEncoder,
} from "./row-encoder.js";
export {
  canonicalSetting,
  PARAMETERS,
  READ_CONSISTENCY,
  type TIMEOUTS,
} from "./settings/parameters.js";
export { parseQuantity } from "./settings/quantities.js";
export { DEFAULT_STYLE, type TextStyle, textStyleOf } from "./settings/text-style.js";
export { rowBytes, StatementMemory } from "./statement-memory.js";
export {
  indexExpressionsOf,
  isSchema,
  SEQUENCES,
  TABLES,
  type VersionedTable,
} from "./tables/definition.js";
export { decodeDefinition } from "./tables/definition-codec.js";
export { tableRelation } from "./tables/relation.js";
export {
  type Counter,
  type CounterState,
  decodeCounter,
  encodeCounter,
  positionAfter,
  RETIRED_POSITION,
  valueAt,
} from "./tables/sequence.js";
export type { Cell } from "./types/arrays.js";
export { fromBinary } from "./types/binary.js";
export { type Encoding, encodingNamed, UTF8 } from "./types/encodings.js";
export { typeModifier } from "./types/modifiers.js";
export { fromText, type TextContext } from "./types/text.js";
export { type SqlType, typeInfo, typeOfOid } from "./types/types.js";
export { POSTGRES_VERSION } from "./version.js";
