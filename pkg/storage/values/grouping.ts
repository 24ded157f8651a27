import { Float } from "./numbers.ts";
import { isList, isMap, type Value } from "./value.ts";

/** Keeps encoded values, such as lists, distinct from strings, which are their own keys. */
const KEY_PREFIX = "\u0001";

/**
 * A `Map` or `Set` key that is equal exactly for values that DISTINCT and grouping treat as
 * equivalent (null and null, NaN and NaN, 1 and 1.0). For several columns, pass a list.
 */
export function groupingKey(value: Value): string | number | bigint | boolean | null {
  switch (typeof value) {
    case "string":
      return value.startsWith(KEY_PREFIX) ? `${KEY_PREFIX}s${value}` : value;
    case "bigint":
      return exactNumber(value);
    case "object":
      if (value === null) return null;
      return value instanceof Float ? value.value : KEY_PREFIX + keyText(value);
    default:
      return value;
  }
}

/** A `number` if a double represents it exactly, so that it groups with the equal FLOAT. */
function exactNumber(value: bigint): number | bigint {
  const number = Number(value);
  return BigInt(number) === value ? number : value;
}

const sized = (tag: string, text: string) => `${tag}${text.length}:${text}`;

/** The encoding is self-delimiting, so distinct values never share a key. */
function keyText(value: Value): string {
  if (value === null) return "0";
  if (typeof value === "string") return sized("s", value);
  if (typeof value === "boolean") return value ? "t" : "f";
  if (typeof value === "number") return `n${value === 0 ? 0 : value};`;
  if (typeof value === "bigint") {
    const number = exactNumber(value);
    return typeof number === "bigint" ? `i${number};` : `n${number};`;
  }
  if (value instanceof Float) return keyText(value.value);
  if (isList(value)) return `l${value.length}:${value.map(keyText).join("")}`;
  if (isMap(value)) {
    const keys = [...value.keys()].sort();
    const items = keys.map((key) => sized("", key) + keyText(value.get(key) as Value));
    return `m${keys.length}:${items.join("")}`;
  }
  if (value instanceof Uint8Array) return sized("b", Buffer.from(value).toString("latin1"));
  if (value.kind === "node" || value.kind === "edge") return sized(value.kind, value.id);
  if (value.kind === "path") return `p${keyText(value.nodes)}${keyText(value.edges)}`;
  return sized(value.kind, value.toString());
}
