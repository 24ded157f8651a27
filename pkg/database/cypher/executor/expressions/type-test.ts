import { isList, kindOf, type Value, type ValueKind } from "../../../../storage/values/index.ts";
import { syntaxError } from "../../errors.ts";
import type { TypeName } from "../../parser/ast.ts";

const KINDS: Readonly<Record<string, readonly ValueKind[]>> = {
  BOOLEAN: ["boolean"],
  BOOL: ["boolean"],
  STRING: ["string"],
  VARCHAR: ["string"],
  INTEGER: ["integer"],
  INT: ["integer"],
  INTEGER64: ["integer"],
  INT64: ["integer"],
  "SIGNED INTEGER": ["integer"],
  FLOAT: ["float"],
  FLOAT64: ["float"],
  DATE: ["date"],
  "LOCAL TIME": ["localtime"],
  "ZONED TIME": ["time"],
  TIME: ["time"],
  "LOCAL DATETIME": ["localdatetime"],
  LOCALDATETIME: ["localdatetime"],
  LOCALTIME: ["localtime"],
  "ZONED DATETIME": ["datetime"],
  DATETIME: ["datetime"],
  "LOCAL TIMESTAMP": ["localdatetime"],
  "ZONED TIMESTAMP": ["datetime"],
  DURATION: ["duration"],
  POINT: ["point"],
  MAP: ["map"],
  NODE: ["node"],
  VERTEX: ["node"],
  RELATIONSHIP: ["edge"],
  EDGE: ["edge"],
  PATH: ["path"],
  LIST: ["list"],
  ARRAY: ["list"],
  NOTHING: [],
  NULL: ["null"],
};

/** `value IS :: type`. Null is of every type that does not say NOT NULL. */
export function isOfType(value: Value, type: TypeName): boolean {
  if (type.alternatives !== undefined) return type.alternatives.some((one) => isOfType(value, one));
  if (value === null) return !type.notNull && type.name !== "NOTHING";
  if (type.name === "ANY" || type.name === "ANY VALUE") return true;
  if (type.name === "PROPERTY VALUE") return !NO_PROPERTY.has(kindOf(value));
  const kinds = KINDS[type.name];
  if (kinds === undefined) {
    throw syntaxError(
      "UnexpectedSyntax",
      `There is no type ${type.name}; INTEGER is one, for example`,
    );
  }
  if (!kinds.includes(kindOf(value))) return false;
  const { item } = type;
  return item === undefined || !isList(value) || value.every((one) => isOfType(one, item));
}

const NO_PROPERTY: ReadonlySet<ValueKind> = new Set(["map", "node", "edge", "path"]);
