import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { plainName } from "../../../storage/values/stored.ts";
import { shown, TransferError } from "../errors.ts";
import type { EntityLine } from "../jsonl.ts";

/** The input of the writers, which may read it several times. Nodes come first. */
export interface GraphData {
  entities(): Iterable<EntityLine>;
  /** The Cypher statements that create the indexes and constraints. */
  readonly schema: readonly string[];
}

/** A writer yields an empty string for each entity of a pass that writes nothing. */
export type Output = Generator<string>;

/** The properties by their plain names. Only the lossless format distinguishes null from absent. */
export const propertiesOf = (properties: JsonObject): (readonly [string, JsonValue])[] =>
  Object.entries(properties).flatMap(([key, value]) =>
    value === null ? [] : [[plainName(key), value] as const],
  );

export const unsupported = ({ type, id }: EntityLine, what: string) =>
  new TransferError("INVALID", `${type} ${shown(id)} has ${what}`, "export to a .jsonl file");

/** The tag and content of a value that JSON cannot represent. */
export function tagOf(value: JsonObject): readonly [tag: string, content: JsonValue] | undefined {
  const [only, other] = Object.entries(value);
  return only !== undefined && other === undefined && /^\$[^$]/.test(only[0]) ? only : undefined;
}
