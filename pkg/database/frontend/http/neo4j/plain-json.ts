import { type JsonObject, type JsonValue, numberLiteral } from "../../../../base/index.ts";
import { withSeconds } from "../../../../storage/values/temporal/instants.ts";
import { pointText } from "./value-text.ts";

/**
 * Serializes a value in the plain JSON format of Neo4j's Query API. An INTEGER keeps all its digits
 * and a FLOAT its decimal point, which `JSON.stringify` cannot do.
 * @param value in this project's tagged JSON, in which a key such as `$node` names the type
 */
export function toPlainText(value: JsonValue): string {
  if (typeof value === "number") return numberLiteral(value);
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(toPlainText).join(",")}]`;
  const map = value as JsonObject;
  const [tag] = Object.keys(map);
  if (tag === undefined || !/^\$[^$]/.test(tag)) return properties(map);
  const content = map[tag] as JsonValue;
  switch (tag) {
    case "$node":
      return node(content as JsonObject);
    case "$edge":
      return edge(content as JsonObject);
    case "$path":
      return path(content as JsonObject);
    case "$int":
      return String(content);
    case "$float":
      return floatText(Number(content));
    case "$point":
      return JSON.stringify(pointText(content as readonly number[]));
    default:
      return JSON.stringify(withSeconds(String(content)));
  }
}

/** JSON has no literal for NaN or an infinity, so Neo4j sends a string. */
function floatText(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`;
  if (Object.is(value, -0)) return "-0.0";
  return Number.isSafeInteger(value) ? `${value}.0` : numberLiteral(value);
}

function properties(map: JsonObject): string {
  const members = Object.entries(map).map(
    ([key, item]) =>
      `${JSON.stringify(key.replace(/^\$\$/, "$"))}:${toPlainText(item as JsonValue)}`,
  );
  return `{${members.join(",")}}`;
}

const entity = (head: object, own: JsonValue | undefined): string =>
  `${JSON.stringify(head).slice(0, -1)},"properties":${properties(own as JsonObject)}}`;

const node = ({ id, labels, properties: own }: JsonObject): string =>
  entity({ elementId: id, labels }, own);

const edge = ({ id, from, to, type, properties: own }: JsonObject): string =>
  entity({ elementId: id, startNodeElementId: from, endNodeElementId: to, type }, own);

/** A path is an array of alternating nodes and relationships. */
function path({ nodes, edges }: JsonObject): string {
  const steps = (edges as readonly JsonObject[]).map(edge);
  const stops = (nodes as readonly JsonObject[]).map(node);
  return `[${stops.flatMap((stop, at) => [stop, ...steps.slice(at, at + 1)]).join(",")}]`;
}
