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
} from "./arithmetic.js";
export { compare, equals, order } from "./compare.js";
export { ValueError, type ValueErrorCode } from "./error.js";
export { constructPoint, isWithinBox, pointDistance } from "./geometry.js";
export { groupingKey } from "./grouping.js";
export { fromJson, type JsonFormat, toJson } from "./json.js";
export {
  Float,
  float,
  formatFloat,
  type Integer,
  integer,
  integerIfWhole,
  toNumber,
} from "./numbers.js";
export { MessageWriter } from "./packstream/message-writer.js";
export { Packer, type PackStreamFormat } from "./packstream/packer.js";
export { UNPACK_DEPTH_MAX, Unpacker } from "./packstream/unpacker.js";
export { fromPlain, type Plain, toPlain } from "./plain.js";
export { PointValue } from "./point.js";
export { estimateBytes } from "./size.js";
export { SORT_KEY_BYTES_KEPT, sampleKey, sortKey } from "./sort-key.js";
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
} from "./stored.js";
export { type BetweenUnit, durationBetween } from "./temporal/between.js";
export {
  civilOf,
  dayOfWeek,
  dayOfYear,
  daysInMonth,
  daysOf,
  plusMonths,
  weekOf,
} from "./temporal/calendar.js";
export { componentNames, temporalComponent } from "./temporal/components.js";
export {
  constructTemporal,
  datetimeOfEpoch,
  parseTemporal,
} from "./temporal/construct.js";
export { DurationValue } from "./temporal/duration.js";
export {
  DateTimeValue,
  DateValue,
  LocalDateTimeValue,
  LocalTimeValue,
} from "./temporal/instants.js";
export { truncateTemporal } from "./temporal/truncate.js";
export { zoneOffsetAt } from "./temporal/zone.js";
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
} from "./value.js";
export {
  type Similarity,
  toVector,
  type Vector,
  type VectorMatrix,
  VectorQuery,
  VectorUnpacker,
} from "./vector/vector.js";
