import { isSafeCount } from "../../base/ids.ts";
import type { JsonValue } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { isFeatureEnabled, LEVEL_FIRST, type LevelFeature } from "../apply/format-level.ts";
import { isSearchIndexType } from "../index/index-config.ts";
import { DEFINITION_TYPES, extensionProblem, SEARCH_FIELDS } from "../index/schema-definition.ts";
import { operationsMaxAt, STORAGE_LIMITS } from "../limits.ts";
import { CommandSizeError } from "./command-size-error.ts";
import { type CreationRows, type CreationShape, firstValueOf, widthOf } from "./creations.ts";
import type { Operation, Precondition, Properties } from "./graph.ts";
import { OPERATION_FIELDS } from "./operation-fields.ts";
import { isPlainMap, plainCreationChars } from "./plain-creation.ts";
import { isWriteIntent, namesDependencies, takesIntent } from "./write-intent.ts";

const UNPRINTABLE = /[\p{Cc}\p{Cs}]/u;
const FORBIDDEN_KEYS = new Set(["__proto__", "constructor", "prototype"]);

type Fields = Readonly<Record<string, unknown>>;

interface Budget {
  /** Remaining size budget for the strings of the command, in characters. */
  chars: number;
  /** The format level against which the command is validated. */
  readonly level: number;
}

/** The operations that lower format levels reject. */
const OPERATION_FEATURES: Readonly<Partial<Record<Operation["op"], LevelFeature>>> = {
  touch_node: "touch",
  touch_edge: "touch",
  check: "check",
  note: "note",
  create_schema: "schema",
  drop_schema: "schema",
};

const DIRECTIONS = ["out", "in", "both"];

/**
 * Validates untrusted operations. Front ends must call this before proposing them. The result
 * shares the input's objects.
 * @param level - the format level to validate against
 * @throws ReplicationError `INVALID` | `TOO_LARGE` naming the field, such as `ops[3].properties.x`
 */
export function validateOperations(input: unknown, level: number = LEVEL_FIRST): Operation[] {
  return checkOperations(input, { chars: STORAGE_LIMITS.commandBytesMax, level });
}

/**
 * Validates a creation batch, with its names checked once per shape.
 * @param hasValidIds - its ids are known to be stored or generated ones
 * @returns true only if `validateOperations` accepts its operations
 */
export function areValidCreations(
  { shapes, values }: CreationRows,
  level: number,
  hasValidIds = false,
): boolean {
  const budget: Budget = { chars: STORAGE_LIMITS.commandBytesMax, level };
  const path: string[] = [];
  let count = 0;
  try {
    const chars = shapes.map((shape) => checkShape(shape, level));
    for (let at = 0; at < values.length; count += 1) {
      const position = values[at] as number;
      const shape = Number.isInteger(position) ? shapes[position] : undefined;
      if (shape === undefined) return false;
      budget.chars -= chars[position]!;
      const idsEnd = at + firstValueOf(shape);
      const end = at + widthOf(shape);
      for (at += 1; at < idsEnd; at += 1) {
        if (hasValidIds) budget.chars -= (values[at] as string).length;
        else checkId(values[at], UNNAMED, "id", budget);
      }
      for (; at < end; at += 1) checkValue(values[at], UNNAMED, path, 0, budget);
    }
  } catch (error) {
    if (error instanceof ReplicationError) return false;
    throw error;
  }
  return budget.chars >= 0 && count > 0 && count <= operationsMaxAt(level);
}

const UNNAMED: At = (field) => field;

/** @returns the characters that the names count toward the size of the command, for each entity */
function checkShape({ labels, type, keys }: CreationShape, level: number): number {
  const budget: Budget = { chars: STORAGE_LIMITS.commandBytesMax, level };
  if (type === undefined) checkLabels(labels, UNNAMED, budget);
  else checkName(type, UNNAMED, "type", budget);
  if (new Set(keys).size < keys.length) throw invalid("keys", "must be distinct");
  checkProperties(Object.fromEntries(keys.map((key) => [key, null])), UNNAMED, budget);
  return STORAGE_LIMITS.commandBytesMax - budget.chars;
}

const allows = ({ level }: Budget, feature: LevelFeature): boolean =>
  isFeatureEnabled(feature, level);

function checkOperations(input: unknown, budget: Budget): Operation[] {
  if (!Array.isArray(input)) throw invalid("ops", "must be a list of operations");
  if (input.length === 0) throw invalid("ops", "must hold at least one operation");
  const { operationsMax, decodedOperationsMax } = STORAGE_LIMITS;
  const isLarge = input.length > operationsMax && allows(budget, "largeCommands");
  const lengthMax = isLarge ? decodedOperationsMax : operationsMax;
  if (input.length > lengthMax) throw tooLarge("ops", `holds more than ${lengthMax} operations`);
  for (let i = 0; i < input.length; i += 1) {
    const chars = isPlainMap(input[i]) ? plainCreationChars(input[i]) : NaN;
    if (chars <= budget.chars) budget.chars -= chars;
    else validateOperation(input[i], i, budget);
  }
  return input as Operation[];
}

function validateOperation(input: unknown, position: number, budget: Budget): void {
  const at = (field: string) => `ops[${position}].${field}`;
  if (!isPlainMap(input)) throw invalid(`ops[${position}]`, "must be an object");
  const kind = input.op;
  const isKnown = typeof kind === "string" && Object.hasOwn(OPERATION_FIELDS, kind);
  const op = kind as Operation["op"];
  const feature = isKnown ? OPERATION_FEATURES[op] : undefined;
  if (!isKnown || (feature !== undefined && !allows(budget, feature))) {
    throw invalid(at("op"), `must be one of ${operationsAt(budget.level).join(", ")}`);
  }
  const { needs, may } = OPERATION_FIELDS[op];
  for (const field of Object.keys(input)) {
    if (field === "op" || needs.includes(field)) continue;
    if (may.includes(field) && (op !== "create_schema" || allows(budget, featureOf(field))))
      continue;
    const feature = op.startsWith("delete_") ? "consumption" : "writeIntents";
    if (field !== "intent" || !takesIntent(op) || !allows(budget, feature))
      throw invalid(at(field), `is not a field of ${op}`);
    const { intent } = input;
    if (!isWriteIntent(intent) || (namesDependencies(intent) && !allows(budget, "consumption")))
      throw invalid(at(field), "is not a valid write intent");
  }
  if (op === "create_index" || op === "drop_index") {
    checkName(input.label, at, "label", budget);
    checkName(input.property, at, "property", budget);
    return;
  }
  if (op === "check") {
    checkCheck(input, at, budget);
    return;
  }
  if (op === "note") {
    checkNote(input.text, at, budget);
    return;
  }
  if (op === "create_schema" || op === "drop_schema") {
    checkSchema(input, at, budget);
    return;
  }
  checkId(input.id, at, "id", budget);
  if (input.if !== undefined) checkPrecondition(input.if, at("if"));
  if (op === "put_edge") {
    checkId(input.from, at, "from", budget);
    checkId(input.to, at, "to", budget);
    checkName(input.type, at, "type", budget);
  }
  if (op === "increment_node" || op === "increment_edge") checkIncrement(input, at, budget);
  if (input.detach !== undefined && typeof input.detach !== "boolean") {
    throw invalid(at("detach"), "must be true or false");
  }
  if (input.labels !== undefined) checkLabels(input.labels, at, budget);
  if (input.properties !== undefined) checkProperties(input.properties, at, budget);
  else if (op === "patch_edge") throw invalid(at("properties"), "is missing");
}

/** The feature that an optional field of `create_schema` needs. */
function featureOf(field: string): LevelFeature {
  return SEARCH_FIELDS.includes(field) ? "searchIndexes" : "extendedSchema";
}

/**
 * Lists the operations available at a format level. The order of `OPERATION_FIELDS` must be kept,
 * because the list appears in error messages that are stored and compared between replicas.
 */
function operationsAt(level: number): readonly string[] {
  return Object.keys(OPERATION_FIELDS).filter((op) => {
    const feature = OPERATION_FEATURES[op as Operation["op"]];
    return feature === undefined || isFeatureEnabled(feature, level);
  });
}

type At = (field: string) => string;

function checkNote(text: unknown, at: At, budget: Budget): void {
  if (typeof text !== "string") throw invalid(at("text"), "must be a text");
  const { noteCharsMax } = STORAGE_LIMITS;
  if (text.length > noteCharsMax) {
    throw tooLarge(at("text"), `is longer than ${noteCharsMax} characters`);
  }
  if (/\p{Cs}/u.test(text)) throw invalid(at("text"), "has half a surrogate pair in it");
  budget.chars -= text.length;
  if (budget.chars < 0) throw overBudget(at("text"));
}

function checkId(value: unknown, at: At, field: string, budget: Budget): void {
  checkString(value, at, field, STORAGE_LIMITS.idBytesMax, budget);
}

function checkName(value: unknown, at: At, field: string, budget: Budget): void {
  checkString(value, at, field, STORAGE_LIMITS.nameBytesMax, budget);
}

function checkString(
  value: unknown,
  at: At,
  field: string,
  bytesMax: number,
  budget: Budget,
): void {
  checkIdentifier(value, at, field, bytesMax);
  budget.chars -= value.length;
  if (budget.chars < 0) throw overBudget(at(field));
}

/** @throws ReplicationError `INVALID` | `TOO_LARGE` naming the field */
export function checkIdentifier(
  value: unknown,
  at: At,
  field: string,
  bytesMax: number,
): asserts value is string {
  if (typeof value !== "string" || value === "") {
    throw invalid(at(field), "must be a text that is not empty");
  }
  if (value.length * 3 > bytesMax && Buffer.byteLength(value) > bytesMax) {
    throw tooLarge(at(field), `is longer than ${bytesMax} bytes of UTF-8`);
  }
  if (UNPRINTABLE.test(value)) {
    throw invalid(at(field), "has a control character or half a surrogate pair in it");
  }
}

function checkLabels(value: unknown, at: At, budget: Budget): void {
  if (!Array.isArray(value)) throw invalid(at("labels"), "must be a list of texts");
  if (value.length > STORAGE_LIMITS.labelsMax) {
    throw tooLarge(at("labels"), `holds more than ${STORAGE_LIMITS.labelsMax} labels`);
  }
  for (let i = 0; i < value.length; i += 1) checkName(value[i], at, `labels[${i}]`, budget);
}

function checkIncrement({ property, by }: Fields, at: At, budget: Budget): void {
  checkName(property, at, "property", budget);
  checkKey(property as string, () => at("property"), budget);
  if (!Number.isSafeInteger(by)) throw invalid(at("by"), "must be a whole number up to 2^53 - 1");
}

function checkSchema(input: Fields, at: At, budget: Budget): void {
  const { op, name, type, label, properties } = input;
  checkName(name, at, "name", budget);
  if (op === "drop_schema") return;
  const isExtended = isFeatureEnabled("extendedSchema", budget.level);
  const types: readonly unknown[] = DEFINITION_TYPES.filter(
    (known) => isExtended || known !== "property_type",
  );
  if (!types.includes(type)) throw invalid(at("type"), `must be one of ${types.join(", ")}`);
  const isSearch = isSearchIndexType(input.indexType) && allows(budget, "searchIndexes");
  const problem = extensionProblem(input, isFeatureEnabled("searchIndexes", budget.level));
  if (problem !== undefined) throw invalid(at(problem[0]), problem[1]);
  if (input.indexType === "lookup") return;
  checkName(label, at, "label", budget);
  for (const [i, other] of ((input.otherLabels ?? []) as readonly unknown[]).entries())
    checkName(other, at, `otherLabels[${i}]`, budget);
  const countMax = isSearch ? Infinity : 16;
  if (!Array.isArray(properties) || properties.length === 0 || properties.length > countMax) {
    throw invalid(at("properties"), "must be a list of 1 to 16 names");
  }
  for (let i = 0; i < properties.length; i += 1) {
    checkName(properties[i], at, `properties[${i}]`, budget);
  }
}

function checkCheck(input: Fields, at: At, budget: Budget): void {
  for (const field of ["count", "version"]) {
    if (!isSafeCount(input[field])) throw invalid(at(field), "must be a whole number from 0");
  }
  const { checkedMax } = STORAGE_LIMITS;
  if ((input.count as number) > checkedMax) throw tooLarge(at("count"), `is above ${checkedMax}`);
  const ofEdges = input.node !== undefined;
  const others = ofEdges ? ["label", "property", "value"] : ["direction", "type"];
  for (const field of others) {
    if (input[field] === undefined) continue;
    throw invalid(at(field), `does not go with ${ofEdges ? "node" : "label"}`);
  }
  if (!ofEdges) {
    checkName(input.label, at, "label", budget);
    checkName(input.property, at, "property", budget);
    checkValue(input.value, at, ["value"], 0, budget);
    return;
  }
  checkId(input.node, at, "node", budget);
  if (input.type !== undefined) checkName(input.type, at, "type", budget);
  if (!DIRECTIONS.includes(input.direction as string)) {
    throw invalid(at("direction"), `must be one of ${DIRECTIONS.join(", ")}`);
  }
}

function checkPrecondition(value: unknown, field: string): asserts value is Precondition {
  const keys = isPlainMap(value) ? Object.keys(value) : [];
  const only = isPlainMap(value) && keys.length === 1 ? value : undefined;
  if (isSafeCount(only?.version) || typeof only?.exists === "boolean") return;
  throw invalid(field, 'must be {"version": number} or {"exists": true or false}');
}

function checkProperties(value: unknown, at: At, budget: Budget): asserts value is Properties {
  if (!isPlainMap(value)) throw invalid(at("properties"), "must be an object");
  const path: string[] = ["properties"];
  checkMap(value, at, path, 0, budget);
}

function checkMap(map: Fields, at: At, path: string[], depth: number, budget: Budget): void {
  for (const key of Object.keys(map)) {
    path.push(key);
    if (depth === 0 || isName(key) || !allows(budget, "anyData")) {
      checkName(key, () => at(path.join(".")), key, budget);
      checkKey(key, () => at(path.join(".")), budget);
    } else spendAt(budget, key.length, at, path);
    checkValue(map[key], at, path, depth, budget);
    path.pop();
  }
}

function checkKey(key: string, field: () => string, budget: Budget): void {
  if (key.startsWith("$") && !allows(budget, "dollarKeys")) {
    throw invalid(field(), "keys with $ in front are reserved");
  }
  if (!FORBIDDEN_KEYS.has(key) || (key !== "__proto__" && allows(budget, "anyData"))) return;
  throw invalid(field(), "is a key that is not allowed");
}

/** Whether a map key is valid at every format level. */
function isName(key: string): boolean {
  return (
    key !== "" &&
    (key.length * 3 <= STORAGE_LIMITS.nameBytesMax ||
      Buffer.byteLength(key) <= STORAGE_LIMITS.nameBytesMax) &&
    !UNPRINTABLE.test(key) &&
    !FORBIDDEN_KEYS.has(key)
  );
}

function checkValue(
  value: unknown,
  at: At,
  path: string[],
  depth: number,
  budget: Budget,
): asserts value is JsonValue {
  switch (typeof value) {
    case "string":
      spendAt(budget, value.length, at, path);
      return;
    case "boolean":
      return;
    case "number":
      checkNumber(value, at, path, budget);
      return;
    case "object":
      break;
    default:
      throw invalid(at(path.join(".")), "must be a value that JSON can hold");
  }
  if (value === null) return;
  if (depth >= STORAGE_LIMITS.valueDepthMax) {
    throw invalid(at(path.join(".")), `is nested deeper than ${STORAGE_LIMITS.valueDepthMax}`);
  }
  spendAt(budget, 2, at, path);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i += 1) {
      // An element of a vector needs no path, which would cost more than its check.
      if (budget.chars > 0 && typeof value[i] === "number" && Math.abs(value[i]) < 2 ** 53) {
        budget.chars -= 1;
        continue;
      }
      path.push(String(i));
      spendAt(budget, 1, at, path);
      checkValue(value[i], at, path, depth + 1, budget);
      path.pop();
    }
    return;
  }
  if (!isPlainMap(value)) throw invalid(at(path.join(".")), "must be a plain object");
  checkMap(value, at, path, depth + 1, budget);
}

function checkNumber(value: number, at: At, path: string[], budget: Budget): void {
  if (!Number.isFinite(value)) throw invalid(at(path.join(".")), "must be a finite number");
  const isLarge = Number.isInteger(value) && !Number.isSafeInteger(value);
  if (isLarge && !allows(budget, "anyData")) {
    throw invalid(
      at(path.join(".")),
      "is a whole number beyond 2^53 - 1",
      "send it as a string to avoid rounding",
    );
  }
}

function spendAt(budget: Budget, chars: number, at: At, path: readonly string[]): void {
  budget.chars -= chars;
  if (budget.chars < 0) throw overBudget(at(path.join(".")));
}

function overBudget(field: string): ReplicationError {
  const problem = `makes the command larger than ${STORAGE_LIMITS.commandBytesMax} bytes`;
  const { code, message, details } = tooLarge(field, problem);
  return new CommandSizeError(code, message, details);
}

export function invalid(field: string, problem: string, hint?: string): ReplicationError {
  return new ReplicationError("INVALID", `${field} ${problem}`, { field, hint });
}

export function tooLarge(field: string, problem: string): ReplicationError {
  return new ReplicationError("TOO_LARGE", `${field} ${problem}`, { field });
}
