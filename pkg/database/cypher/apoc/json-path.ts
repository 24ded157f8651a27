/** JSONPath without filters and functions, with the results of the Jayway library that APOC uses. */

import { isList, isMap, type Value } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { badArgument } from "./config.ts";
import type { List } from "./define.ts";

const DEFAULT_OPTIONS = ["DEFAULT_PATH_LEAF_TO_NULL", "SUPPRESS_EXCEPTIONS"];
const OPTIONS = ["ALWAYS_RETURN_LIST", ...DEFAULT_OPTIONS];

const SEGMENT = /(\.\.|\.|)(?:\[((?:'[^']*'|"[^"]*"|[^\]'"])*)\]|([^.[\]()\s]+))/gy;
const NAME = /'([^']*)'|"([^"]*)"/g;

interface Selector {
  /** It selects at most one value. */
  readonly isSingular: boolean;
  /** @param fillsMissing - a missing key yields null */
  select(value: Value, fillsMissing: boolean): List;
}

const childrenOf = (value: Value): List =>
  isList(value) ? value : isMap(value) ? [...value.values()] : [];

const descendantsOf = (value: Value): List => [value, ...childrenOf(value).flatMap(descendantsOf)];

/** Several keys at the end of a path select one map with those keys. */
function byKeys(keys: readonly string[], isLeaf: boolean): Selector {
  return {
    isSingular: keys.length === 1 || isLeaf,
    select(value, fillsMissing) {
      if (!isMap(value)) return [];
      const entries = keys
        .filter((key) => fillsMissing || value.has(key))
        .map((key) => [key, value.get(key) ?? null] as const);
      return keys.length > 1 && isLeaf ? [new Map(entries)] : entries.map(([, item]) => item);
    },
  };
}

function parseSelector(
  bracketed: string | undefined,
  name: string | undefined,
  isLeaf: boolean,
): Selector | undefined {
  if ((bracketed ?? name) === "*") return { isSingular: false, select: childrenOf };
  if (bracketed === undefined) return byKeys([name as string], isLeaf);
  const items = bracketed.replace(NAME, "k").replace(/\s/g, "");
  if (/^k(,k)*$/.test(items) && /^['"]/.test(bracketed))
    return byKeys(
      [...bracketed.matchAll(NAME)].map(([, single, double]) => (single ?? double) as string),
      isLeaf,
    );
  if (/^-?\d+(,-?\d+)*$/.test(items)) {
    const indexes = items.split(",").map(Number);
    const select = (value: Value): List =>
      isList(value) ? indexes.map((at) => value.at(at)).filter((item) => item !== undefined) : [];
    return { isSingular: indexes.length === 1, select };
  }
  const [slice, from = 0, to = Infinity] = /^(-?\d+)?:(-?\d+)?$/.exec(items) ?? [];
  if (slice === undefined) return undefined;
  return {
    isSingular: false,
    select: (value) => (isList(value) ? value.slice(Number(from), Number(to)) : []),
  };
}

/** A path that can select several values yields a list. */
export function selectPath(
  document: Value,
  path: string,
  given: readonly string[] | null,
  run: ExecutionState,
): Value {
  const options = given ?? DEFAULT_OPTIONS;
  const unknown = options.find((option) => !OPTIONS.includes(option));
  if (unknown !== undefined)
    throw badArgument(`The path option ${unknown} is not supported: use ${OPTIONS.join(", ")}`);
  const text = path.trim().replace(/^[$@]|^(?=[^.[])/, (root) => (root ? "" : "."));
  const segments = [...text.matchAll(SEGMENT)];
  const unsupported = (): Error =>
    badArgument(
      `The JSON path ${path} is not supported: it may have keys, indexes, slices, * and .., but no filters or functions`,
    );
  if (segments.map(([segment]) => segment).join("") !== text) throw unsupported();
  let found: List = [document];
  let isSingular = true;
  for (const [at, [, dots, bracketed, name]] of segments.entries()) {
    const isLeaf = at === segments.length - 1;
    const selector = parseSelector(bracketed?.trim(), name, isLeaf);
    if (selector === undefined) throw unsupported();
    const fillsMissing = isLeaf && options.includes("DEFAULT_PATH_LEAF_TO_NULL");
    let count = 0;
    found = found.flatMap((outer) => {
      const selected = (dots === ".." ? descendantsOf(outer) : [outer]).flatMap((value) =>
        selector.select(value, fillsMissing),
      );
      count += selected.length;
      run.step();
      run.memory.checkList(count);
      return selected;
    });
    isSingular &&= selector.isSingular && dots !== "..";
    if (isSingular && found.length === 0 && !options.includes("SUPPRESS_EXCEPTIONS"))
      throw badArgument(`The JSON path ${path} selects nothing`);
  }
  return isSingular && !options.includes("ALWAYS_RETURN_LIST") ? (found[0] ?? null) : found;
}
