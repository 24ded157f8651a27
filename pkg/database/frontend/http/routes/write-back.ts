/**
 * Below format level 14, replicas do not keep the types of values that are written back. This node
 * does it instead, for operations that name the version that their client read.
 */

import type { JsonObject } from "../../../../base/index.js";
import { type Service, withTypesOf } from "../../../service/index.js";
import { type Fields, isMap } from "../plain-data.js";

interface WriteBack {
  readonly id: string;
  readonly properties: JsonObject;
  /** The version of the entity that the client read. */
  readonly version: unknown;
}

interface StoredOperations {
  readonly operations: unknown;
  /**
   * True if converting the request's operations to their stored form read an entity's current
   * properties. A retry of the same request may then produce different operations.
   */
  readonly depends: boolean;
}

/** @param operations - in stored form, without type tags */
export async function withStoredTypes(
  service: Service,
  operations: unknown,
): Promise<StoredOperations> {
  if (!Array.isArray(operations)) return { operations, depends: false };
  const stored: unknown[] = [...operations];
  let depends = false;
  for (const [at, operation] of operations.entries()) {
    const put = asWriteBack(operation);
    const before = put && (await propertiesOf(service, operation, put));
    if (!put || !before || !/"\$(?!\$)/.test(JSON.stringify(before))) continue;
    stored[at] = { ...operation, properties: withTypesOf(before, put.properties) };
    depends = true;
  }
  return { operations: stored, depends };
}

function asWriteBack(operation: unknown): WriteBack | undefined {
  if (!isMap(operation) || !/^(put|patch)_/.test(String(operation.op))) return undefined;
  const { id, properties, if: guard } = operation;
  const version = isMap(guard) ? guard.version : operation.version;
  if (version === undefined || typeof id !== "string" || !isMap(properties)) return undefined;
  return { id, properties: properties as JsonObject, version };
}

/**
 * Returns the stored properties of the entity being written back. Reads the local replica if that
 * has the version that the client saw, and otherwise reads at `QUORUM`.
 */
async function propertiesOf(
  service: Service,
  { op }: Fields,
  { id, version }: WriteBack,
): Promise<JsonObject | undefined> {
  const read = op === "put_edge" || op === "patch_edge" ? "getEdge" : "getNode";
  const local = await service[read](id, { level: "ONE", maxLagEntries: Number.MAX_SAFE_INTEGER });
  const seen =
    local.value?.version === version ? local : await service[read](id, { level: "QUORUM" });
  return seen.value?.properties as JsonObject | undefined;
}
