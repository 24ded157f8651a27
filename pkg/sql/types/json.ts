import { invalidInput } from "./numbers.js";

/** @throws SqlError `22P02` if the string is not valid JSON */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw invalidInput(text.slice(0, 100), "json");
  }
}

/**
 * Formats `jsonb` as PostgreSQL does: shorter keys first, and a space after each colon and comma.
 */
export function jsonbText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(jsonbText).join(", ")}]`;
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  const keys = Object.keys(value).sort(byLength);
  const map = value as Readonly<Record<string, unknown>>;
  return `{${keys.map((key) => `${JSON.stringify(key)}: ${jsonbText(map[key])}`).join(", ")}}`;
}

function byLength(a: string, b: string): number {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length - right.length || Buffer.compare(left, right);
}
