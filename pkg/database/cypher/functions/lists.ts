import {
  equals,
  type Integer,
  integer,
  isList,
  isMap,
  kindOf,
  type Value,
} from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import type { ExecutionState } from "../executor/state.ts";
import { CYPHER_LIMITS } from "../limits.ts";
import { ANY, BOOLEAN, INTEGER, LIST, listOf, STRING } from "../types.ts";
import { charactersOf, countCharacters } from "./characters.ts";
import type { FunctionDefinition } from "./definition.ts";

const list = { name: "list", kinds: ["list"] } as const;

function range(values: readonly Value[], run: ExecutionState): Value {
  for (const value of values) {
    if (typeof value === "bigint" || kindOf(value) === "integer") continue;
    const message = `range() takes integers, not ${kindOf(value)}`;
    throw runtimeError("ArgumentError", "InvalidArgumentType", message);
  }
  const [start, end, step = 1] = values as [Integer, Integer, Integer?];
  if (step === 0) {
    const message = "The step of range() cannot be zero";
    throw runtimeError("ArgumentError", "NumberOutOfRange", message);
  }
  if (step > 0 ? end < start : end > start) return [];
  const length = Number((BigInt(end) - BigInt(start)) / BigInt(step)) + 1;
  if (length > CYPHER_LIMITS.listItemsMax) {
    const message = `range() would have ${length} items; the limit is ${CYPHER_LIMITS.listItemsMax}`;
    throw runtimeError("ArgumentError", "NumberOutOfRange", message);
  }
  run.memory.checkList(length);
  const [first, stride] = [Number(start), Number(step)];
  return [first, Number(end), Number(end) - first].every(Number.isSafeInteger)
    ? Array.from({ length }, (_, at) => first + at * stride)
    : Array.from({ length }, (_, at) => integer(BigInt(start) + BigInt(at) * BigInt(step)));
}

function sizeOf(value: Value): Value {
  if (typeof value === "string") return countCharacters(value);
  return isList(value) ? value.length : (value as ReadonlyMap<string, Value>).size;
}

export const LIST_FUNCTIONS: readonly FunctionDefinition[] = [
  {
    name: "range",
    category: "List",
    description: "Integers from a start to an end, both included.",
    parameters: [{ name: "start" }, { name: "end" }, { name: "step", optional: true }],
    returns: listOf(INTEGER),
    call: range,
  },
  {
    name: "size",
    category: "Scalar",
    description: "The number of items in a list or characters in a string.",
    parameters: [{ name: "value", kinds: ["list", "string"] }],
    returns: INTEGER,
    call: ([value]) => sizeOf(value as Value),
  },
  {
    name: "isEmpty",
    category: "Predicate",
    description: "Whether a list, map or string is empty.",
    parameters: [{ name: "value", kinds: ["list", "string", "map"] }],
    returns: BOOLEAN,
    call: ([value]) => sizeOf(value as Value) === 0,
  },
  {
    name: "head",
    category: "Scalar",
    description: "The first item of a list.",
    parameters: [list],
    returns: ANY,
    call: ([value]) => (value as readonly Value[])[0] ?? null,
  },
  {
    name: "last",
    category: "Scalar",
    description: "The last item of a list.",
    parameters: [list],
    returns: ANY,
    call: ([value]) => (value as readonly Value[]).at(-1) ?? null,
  },
  {
    name: "tail",
    category: "List",
    description: "All but the first item of a list.",
    parameters: [list],
    returns: LIST,
    call: ([value]) => (value as readonly Value[]).slice(1),
  },
  {
    name: "reverse",
    category: "List",
    description: "A list or string in reverse order.",
    parameters: [{ name: "value", kinds: ["list", "string"] }],
    returns: ANY,
    call: ([value], run) =>
      typeof value === "string"
        ? charactersOf(value, run).reverse().join("")
        : [...(value as readonly Value[])].reverse(),
  },
  {
    name: "coalesce",
    category: "Scalar",
    description: "The first value that is not null.",
    parameters: [{ name: "value" }, { name: "more", rest: true }],
    returns: ANY,
    takesNull: true,
    call: (values) => values.find((value) => value !== null) ?? null,
  },
  {
    name: "nullIf",
    category: "Scalar",
    description: "Null if both values are equal, else the first.",
    parameters: [{ name: "value" }, { name: "other" }],
    returns: ANY,
    takesNull: true,
    call: ([value = null, other = null]) => (equals(value, other) === true ? null : value),
  },
  {
    name: "valueType",
    category: "Scalar",
    description: "The name of a value's type.",
    parameters: [{ name: "value" }],
    returns: STRING,
    takesNull: true,
    call: ([value = null]) => typeText(value),
  },
];

const TYPE_TEXTS: Readonly<Record<string, string>> = {
  edge: "RELATIONSHIP",
  time: "ZONED TIME",
  localtime: "LOCAL TIME",
  datetime: "ZONED DATETIME",
  localdatetime: "LOCAL DATETIME",
};

function typeText(value: Value): string {
  if (value === null) return "NULL";
  if (isMap(value)) return "MAP NOT NULL";
  if (!isList(value)) {
    const kind = kindOf(value);
    return `${TYPE_TEXTS[kind] ?? kind.toUpperCase()} NOT NULL`;
  }
  const items = [...new Set(value.map(typeText))].sort();
  return `LIST<${items.length === 0 ? "NOTHING" : items.join(" | ")}> NOT NULL`;
}
