/**
 * HB-41: a property key that begins with `$` is stored with a second `$`, because a single one
 * marks a typed value. NornicDB has no typed values, and sends such keys as they are.
 */

import { CommandType } from "../command.ts";
import { asText, decodeEnvelope, parseObject, replaceCommand } from "../command-envelope.ts";

const WITH_PROPERTIES: readonly unknown[] = [
  CommandType.createNode,
  CommandType.updateNode,
  CommandType.createEdge,
  CommandType.setProperty,
  CommandType.batchWrite,
];

export const escapeKeys = (payload: Uint8Array): Uint8Array =>
  renameKeys(payload, (key) => (key.startsWith("$") ? `$${key}` : key));

export const unescapeKeys = (payload: Uint8Array): Uint8Array =>
  renameKeys(payload, (key) => (key.startsWith("$$") ? key.slice(1) : key));

function renameKeys(payload: Uint8Array, rename: (key: string) => string): Uint8Array {
  const { type, data } = decodeEnvelope(payload);
  if (!WITH_PROPERTIES.includes(type) || !data.includes('"$')) return payload;
  const fields = parseObject(asText(data));
  // Only this product writes `ops`, whose keys are escaped at their origin.
  if (fields === undefined || fields.ops !== undefined) return payload;
  const { key } = fields;
  const isProperty = type === CommandType.setProperty && typeof key === "string";
  const text = JSON.stringify(isProperty ? { ...fields, key: rename(key) } : fields, (_, value) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).map(([name, item]) => [rename(name), item]))
      : value,
  );
  return replaceCommand(payload, { type: type as number, data: Buffer.from(text) });
}
