/** The text of values, where APOC needs a string or a Cypher literal. */

import {
  EdgeValue,
  isList,
  isMap,
  kindOf,
  NodeValue,
  PathValue,
  scalarToString,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { badArgument, Config } from "./config.ts";
import { propertiesOf } from "./define.ts";
import { quoted } from "./nested-query.ts";
import { endsOf } from "./virtual.ts";

/** As Java's `String.valueOf`. */
export function textOf(value: Value): string {
  if (value instanceof Uint8Array) return textOf([...value]);
  if (isList(value)) return `[${value.map(textOf).join(", ")}]`;
  if (isMap(value))
    return `{${[...value].map(([key, one]) => `${key}=${textOf(one)}`).join(", ")}}`;
  if (value instanceof NodeValue) return `Node[${value.id}]`;
  if (value instanceof EdgeValue) return `Relationship[${value.id}]`;
  if (value instanceof PathValue) return textOf(elementsOf(value));
  return scalarToString(value) ?? "null";
}

export const elementsOf = ({ nodes, edges }: PathValue): (NodeValue | EdgeValue)[] =>
  nodes.flatMap((node, at) => (at === 0 ? [node] : [edges[at - 1] as EdgeValue, node]));

export const byCodeUnits = (left: string, right: string): number =>
  left < right ? -1 : Number(left > right);

export function sortedEntries(map: ValueMap, ignoresCase: boolean): [string, Value][] {
  const fold = (key: string): string => (ignoresCase ? key.toLowerCase() : key);
  return [...map].sort(([left], [right]) => byCodeUnits(fold(left), fold(right)));
}

export function localeOf(tag: string): string {
  try {
    return Intl.getCanonicalLocales(tag.trim().replaceAll("_", "-") || "en")[0] as string;
  } catch {
    throw badArgument(`${JSON.stringify(tag)} is not a language tag such as en or de-CH`);
  }
}

const name = (text: string): string => (/^[\p{L}_][\p{L}\d_]*$/u.test(text) ? text : quoted(text));

const VARIABLES = ["node", "start", "end", "relationship"] as const;

/** `apoc.text.toCypher`. Unlike APOC, it escapes strings and keeps temporal values and points. */
export function toCypher(root: Value, given: Value, run: ExecutionState): Value {
  const config = new Config(given, [
    ...VARIABLES,
    "keepKeys",
    "skipKeys",
    "keepValues",
    "skipValues",
  ]);
  const [node, start, end, relationship] = VARIABLES.map((key) => config.string(key)).map(
    (text) => text && name(text),
  );
  const isKept = (option: "Keys" | "Values", value: Value): boolean =>
    (config.get(`keep${option}`) === null || config.includes(`keep${option}`, value)) &&
    !config.includes(`skip${option}`, value);
  function properties(owner: Value): string {
    const entries = sortedEntries(propertiesOf(owner, run) as ValueMap, false)
      .map(([key, value]) => [key, literal(value)] as const)
      .filter(([key, text]) => text !== null && isKept("Keys", key));
    return `{${entries.map(([key, text]) => `${name(key)}:${text}`).join(",")}}`;
  }
  function literal(value: Value): string | null {
    if (value instanceof NodeValue) {
      const labels = run.graph.living(value).labels.map((label) => `:${name(label)}`);
      return `(${node}${labels.join("")} ${properties(value)})`;
    }
    if (value instanceof EdgeValue) {
      const [from, to] = endsOf(value, run);
      const arrow = `-[${relationship}:${name(value.type)} ${properties(value)}]->`;
      return `${start ? `(${start})` : literal(from)}${arrow}${end ? `(${end})` : literal(to)}`;
    }
    if (isMap(value)) return properties(value);
    if (value instanceof PathValue) return literal(elementsOf(value));
    if (isList(value) || value instanceof Uint8Array) {
      const items = [...value].map(literal).filter((text) => text !== null);
      return `[${items.join(",")}]`;
    }
    return isKept("Values", value) ? scalarLiteral(value) : null;
  }
  return literal(root);
}

function scalarLiteral(value: Value): string {
  if (typeof value === "string") return `'${value.replace(/['\\]/g, "\\$&")}'`;
  const kind = kindOf(value);
  const isTemporal = /^(local)?(date|time)|duration/.test(kind);
  return isTemporal ? `${kind}('${textOf(value)}')` : textOf(value);
}
