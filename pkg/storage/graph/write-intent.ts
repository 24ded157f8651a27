import type { JsonValue } from "../../base/index.ts";

/**
 * What a statement wrote to an entity, beyond the difference that its operation makes. Regions merge
 * concurrent writes by it. A put with an intent replaces nothing unless `replaces` is set.
 */
export interface WriteIntent {
  /** Properties that were assigned the value they had, or removed while absent. */
  readonly assigned?: readonly string[] | undefined;
  /** The labels that were set or removed. The entity's other labels were not written. */
  readonly labels?: readonly string[] | undefined;
  /** Properties that were only incremented, with the initial value if ON CREATE assigned one. */
  readonly increments?: readonly (readonly [name: string, initial?: JsonValue])[] | undefined;
  /** Properties of a new entity whose values may depend on its not having existed. */
  readonly computed?: readonly string[] | undefined;
  /** All properties were replaced, as by `SET n = map`. */
  readonly replaces?: true | undefined;
  /** MERGE would have accepted the new relationship in either direction. */
  readonly undirected?: true | undefined;
  /** The properties and `:labels` that ON CREATE wrote, if ON CREATE and ON MATCH differ. */
  readonly onCreate?: readonly string[] | undefined;
  /** Creating the entity twice differs from creating it and then matching it. */
  readonly once?: true | undefined;
  /** Each incremented `property:NAME` and written `label:NAME` that the statement also reads. */
  readonly tested?: readonly string[] | undefined;
  /** The deletion depends on the other entities that the command deletes. */
  readonly joint?: true | undefined;
}

const isNames = (value: unknown): boolean =>
  Array.isArray(value) && value.every((name) => typeof name === "string");
const isTrue = (value: unknown): boolean => value === true;
const isIncrement = (item: unknown): boolean =>
  Array.isArray(item) &&
  typeof item[0] === "string" &&
  (item.length === 1 || (item.length === 2 && wholeNumberOf(item[1]) !== undefined));

const CHECKS: Readonly<Record<keyof WriteIntent, (value: unknown) => boolean>> = {
  assigned: isNames,
  labels: isNames,
  increments: (value) => Array.isArray(value) && value.every(isIncrement),
  computed: isNames,
  replaces: isTrue,
  undirected: isTrue,
  onCreate: isNames,
  once: isTrue,
  tested: isNames,
  joint: isTrue,
};

export const takesIntent = (op: string): boolean => /^(put|patch|touch|delete)_/.test(op);

export const namesDependencies = (intent: WriteIntent): boolean =>
  "tested" in intent || "joint" in intent;

export function isWriteIntent(input: unknown): input is WriteIntent {
  if (typeof input !== "object" || input === null || Array.isArray(input)) return false;
  return Object.entries(input).every(
    ([field, value]) =>
      Object.hasOwn(CHECKS, field) &&
      (value === undefined || CHECKS[field as keyof WriteIntent](value)),
  );
}

/** The value of a stored integer or whole-valued float of magnitude below 2^53. */
export function wholeNumberOf(stored: unknown): number | undefined {
  const isTagged = typeof stored === "object" && stored !== null && "$float" in stored;
  const number = isTagged && Object.keys(stored).length === 1 ? stored.$float : stored;
  return Number.isSafeInteger(number) ? (number as number) : undefined;
}
