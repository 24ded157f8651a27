import { isList, type Value } from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import { isLarge } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import { INTEGER, listOf, STRING, type StaticType } from "../types.ts";
import { charactersOf, countCharacters } from "./characters.ts";
import type { FunctionDefinition, FunctionParameter } from "./definition.ts";

const text: FunctionParameter = { name: "text", kinds: ["string"] };
const count = (name: string): FunctionParameter => ({ name, kinds: ["integer"] });

function define(
  name: string,
  description: string,
  parameters: readonly FunctionParameter[],
  call: FunctionDefinition["call"],
  returns: StaticType = STRING,
): FunctionDefinition {
  return { name, category: "String", description, parameters, returns, call };
}

const onText = (change: (value: string) => string) => (values: readonly Value[]) =>
  change(values[0] as string);

function nonNegative(value: Value | undefined, what: string): number {
  const number = Number(value);
  if (number >= 0) return number;
  const message = `${what} cannot be negative, but is ${number}`;
  throw runtimeError("ArgumentError", "NegativeIntegerArgument", message);
}

function substring([value, start, length]: readonly Value[], run: ExecutionState): Value {
  const characters = charactersOf(value as string, run);
  const from = nonNegative(start, "The start of substring()");
  const end =
    length === undefined ? undefined : from + nonNegative(length, "The length of substring()");
  return characters.slice(from, end).join("");
}

function split([value, separators]: readonly Value[], run: ExecutionState): Value {
  const all = (isList(separators as Value) ? separators : [separators]) as readonly string[];
  if (all.includes("")) return charactersOf(value as string, run);
  const escaped = all.map((one) => one.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  const separator = new RegExp(escaped.join("|"), "g");
  if (isLarge(value as string)) {
    let parts = 1;
    while (separator.test(value as string) && separator.lastIndex > 0) parts += 1;
    run.memory.check(PART_BYTES * parts);
  }
  return (value as string).split(separator);
}

/** A substring and its position in a list. */
const PART_BYTES = 40;

function replace(values: readonly Value[], run: ExecutionState): Value {
  const [value, search, by] = values as [string, string, string];
  if (search === "") return value;
  if (isLarge(value) || isLarge(by)) {
    let count = 0;
    for (let at = value.indexOf(search); at >= 0; at = value.indexOf(search, at + search.length))
      count += 1;
    run.memory.check(2 * value.length + count * (PART_BYTES + 2 * by.length));
  }
  return value.split(search).join(by);
}

/** Trims the characters of a set, whitespace by default, from one or both ends. */
function trim(start: boolean, end: boolean) {
  return ([value, set]: readonly Value[], run: ExecutionState): Value => {
    const characters = charactersOf(value as string, run);
    const isCut = (character: string | undefined) =>
      character !== undefined &&
      (set === undefined ? /\s/.test(character) : (set as string).includes(character));
    let from = 0;
    let to = characters.length;
    while (start && from < to && isCut(characters[from])) from += 1;
    while (end && to > from && isCut(characters[to - 1])) to -= 1;
    return characters.slice(from, to).join("");
  };
}

const NORMAL_FORMS: readonly Value[] = ["NFC", "NFD", "NFKC", "NFKD"];

function normalize([value, form = "NFC"]: readonly Value[]): Value {
  if (NORMAL_FORMS.includes(form)) return (value as string).normalize(form as string);
  const message = `Unknown normal form '${(form as string).slice(0, 40)}': use NFC, NFD, NFKC or NFKD`;
  throw runtimeError("ArgumentError", "InvalidArgumentValue", message);
}

const cut: FunctionParameter = { name: "characters", kinds: ["string"], optional: true };

const upper = onText((value) => value.toUpperCase());
const lower = onText((value) => value.toLowerCase());
const length = ([value]: readonly Value[]) => countCharacters(value as string);

export const STRING_FUNCTIONS: readonly FunctionDefinition[] = [
  define("toUpper", "A string in upper case.", [text], upper),
  define("upper", "A string in upper case.", [text], upper),
  define("toLower", "A string in lower case.", [text], lower),
  define("lower", "A string in lower case.", [text], lower),
  define(
    "trim",
    "A string without leading and trailing whitespace.",
    [text, cut],
    trim(true, true),
  ),
  define(
    "btrim",
    "A string without leading and trailing whitespace.",
    [text, cut],
    trim(true, true),
  ),
  define("ltrim", "A string without leading whitespace.", [text, cut], trim(true, false)),
  define("rtrim", "A string without trailing whitespace.", [text, cut], trim(false, true)),
  define(
    "replace",
    "A string with every occurrence of a substring replaced.",
    [text, { name: "search", kinds: ["string"] }, { name: "replacement", kinds: ["string"] }],
    replace,
  ),
  define(
    "substring",
    "A substring; positions count from 0.",
    [text, count("start"), { ...count("length"), optional: true }],
    substring,
  ),
  define(
    "left",
    "The first characters of a string.",
    [text, count("length")],
    ([value, size], run) =>
      charactersOf(value as string, run)
        .slice(0, nonNegative(size, "The length of left()"))
        .join(""),
  ),
  define(
    "right",
    "The last characters of a string.",
    [text, count("length")],
    ([value, size], run) => {
      const characters = charactersOf(value as string, run);
      const wanted = nonNegative(size, "The length of right()");
      return characters.slice(Math.max(0, characters.length - wanted)).join("");
    },
  ),
  define(
    "split",
    "Splits a string at separators.",
    [text, { name: "separator", kinds: ["string", "list"] }],
    split,
    listOf(STRING),
  ),
  define(
    "normalize",
    "A string in a Unicode normal form, NFC by default.",
    [text, { name: "form", kinds: ["string"], optional: true }],
    normalize,
  ),
  define("char_length", "The number of characters in a string.", [text], length, INTEGER),
  define("character_length", "The number of characters in a string.", [text], length, INTEGER),
];
