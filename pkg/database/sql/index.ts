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

export { readSetOf } from "./access/read-set.ts";
export { resolveLockTable, type TableLock } from "./access/table-locks.ts";
export { Catalog } from "./catalog/catalog.ts";
export { parseSearchPath } from "./catalog/search-path.ts";
export { COLUMNS_MAX as CATALOG_COLUMNS_MAX } from "./catalog/tables.ts";
export { UnknownColumn } from "./compile/scope.ts";
export type { Column } from "./compile/typed.ts";
export { executeDdl, isDdl } from "./ddl/execute.ts";
export { withPortableLiterals } from "./ddl/stored-literals.ts";
export { viewRelation } from "./ddl/views.ts";
export { CopyFrom } from "./dml/copy-from.ts";
export { executeDml } from "./dml/execute.ts";
export { type WriteSet, WriteSetBuilder } from "./dml/write-set.ts";
export { SqlError, type SqlErrorDetails } from "./errors.ts";
export { aggregateFunctions } from "./functions/aggregates.ts";
export type { ActivityRow, FunctionContext, SessionCall } from "./functions/function.ts";
export { functionLibrary } from "./functions/library.ts";
export { TABLE_FUNCTIONS } from "./functions/set-returning.ts";
export { LabelSchema, type PropertyTypes, propertyTypesOf } from "./graph/label-schema.ts";
export { propertyFunctions } from "./graph/property-functions.ts";
export { ColumnTooNarrow } from "./graph/property-types.ts";
export { graphViews } from "./graph/views.ts";
export {
  type ConversionStep,
  convertNumerics,
  needsConversion,
} from "./migrations/convert-numerics.ts";
export type {
  Command,
  CopyIn,
  CopyOptions,
  DdlCommand,
  LockTable,
  WriteCommand,
} from "./parser/ast.ts";
export { parseStatements } from "./parser/commands.ts";
export {
  type PreparedDml,
  type PreparedQuery,
  parameterTypes,
  prepareDml,
  prepareQuery,
} from "./prepare.ts";
export {
  copyHeader,
  copyRows,
  dataRows,
  type Format,
  type RowEncoder,
} from "./row-encoder.ts";
export {
  canonicalSetting,
  PARAMETERS,
  READ_CONSISTENCY,
  type TIMEOUTS,
} from "./settings/parameters.ts";
export { parseQuantity } from "./settings/quantities.ts";
export { DEFAULT_STYLE, type TextStyle, textStyleOf } from "./settings/text-style.ts";
export { rowBytes, StatementMemory } from "./statement-memory.ts";
export {
  indexExpressionsOf,
  isSchema,
  SEQUENCES,
  TABLES,
  type VersionedTable,
} from "./tables/definition.ts";
export { decodeDefinition } from "./tables/definition-codec.ts";
export { tableRelation } from "./tables/relation.ts";
export {
  type Counter,
  type CounterState,
  decodeCounter,
  encodeCounter,
  positionAfter,
  RETIRED_POSITION,
  valueAt,
} from "./tables/sequence.ts";
export type { Cell } from "./types/arrays.ts";
export { fromBinary } from "./types/binary.ts";
export { type Encoding, encodingNamed, UTF8 } from "./types/encodings.ts";
export { typeModifier } from "./types/modifiers.ts";
export { fromText, type TextContext } from "./types/text.ts";
export { type SqlType, typeInfo, typeOfOid } from "./types/types.ts";
export { POSTGRES_VERSION } from "./version.ts";
