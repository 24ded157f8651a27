/**
 * The Cypher value model: types, arithmetic, comparison, temporal and spatial values, and their
 * encodings (stored JSON, HTTP JSON, PackStream, index sort keys and native JavaScript).
 *
 * Invariants:
 * - Values are immutable, and no function reads a clock.
 * - INTEGER is exact to 64 bits and stays distinct from FLOAT: 1.0 is boxed as `Float`.
 * - The stored form round-trips every storable value.
 * - `sortKey` orders bytewise as `order` does, and `groupingKey` is equal exactly for equivalent
 *   values.
 */

export {
  add,
  divide,
  modulo,
  multiply,
  negate,
  power,
  scalarToString,
  subtract,
} from "./arithmetic.ts";
export { compare, equals, order } from "./compare.ts";
export { ValueError, type ValueErrorCode } from "./error.ts";
export { constructPoint, isWithinBox, pointDistance } from "./geometry.ts";
export { groupingKey } from "./grouping.ts";
export { fromJson, type JsonFormat, toJson } from "./json.ts";
export {
  Float,
  float,
  formatFloat,
  type Integer,
  integer,
  integerIfWhole,
  toNumber,
} from "./numbers.ts";
export { MessageWriter } from "./packstream/message-writer.ts";
export { Packer, type PackStreamFormat } from "./packstream/packer.ts";
export { UNPACK_DEPTH_MAX, Unpacker } from "./packstream/unpacker.ts";
export { fromPlain, type Plain, toPlain } from "./plain.ts";
export { PointValue } from "./point.ts";
export { estimateBytes } from "./size.ts";
export { SORT_KEY_BYTES_KEPT, sampleKey, sortKey } from "./sort-key.ts";
export {
  edgeFromStored,
  fromStored,
  fromStoredMap,
  isUnescaped,
  nodeFromStored,
  normalizeNumbers,
  parseStoredMap,
  plainName,
  storedName,
  storedText,
  toStored,
  toStoredMap,
} from "./stored.ts";
export { type BetweenUnit, durationBetween } from "./temporal/between.ts";
export {
  civilOf,
  dayOfWeek,
  dayOfYear,
  daysInMonth,
  daysOf,
  plusMonths,
  weekOf,
} from "./temporal/calendar.ts";
export { componentNames, temporalComponent } from "./temporal/components.ts";
export {
  constructTemporal,
  datetimeOfEpoch,
  parseTemporal,
} from "./temporal/construct.ts";
export { DurationValue } from "./temporal/duration.ts";
export {
  DateTimeValue,
  DateValue,
  LocalDateTimeValue,
  LocalTimeValue,
} from "./temporal/instants.ts";
export { truncateTemporal } from "./temporal/truncate.ts";
export { zoneOffsetAt } from "./temporal/zone.ts";
export {
  EdgeValue,
  isHashedId,
  isList,
  isMap,
  kindOf,
  NodeValue,
  numericId,
  PathValue,
  type PropertySource,
  type Temporal,
  typeName,
  type Value,
  type ValueKind,
  type ValueMap,
} from "./value.ts";
export {
  type Similarity,
  toVector,
  type Vector,
  type VectorMatrix,
  VectorQuery,
  VectorUnpacker,
} from "./vector/vector.ts";
