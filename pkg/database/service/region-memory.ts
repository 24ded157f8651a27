/**
 * The memory of a command in an active-active region. The writer holds the history of every entity
 * and field that the command changes, and builds the change for the other regions from it. That
 * takes several times the memory of the other modes, and follows their number, not their size.
 */

import { MEMORY_LIMITS } from "../../admin/memory/limits.js";
import { executionBytes, mib, type RequestMemory } from "../../admin/memory/request-memory.js";
import { NO_POSITION } from "../../base/index.js";
import { ReplicationError } from "../../replication/index.js";
import type { Timers } from "../../runtime/index.js";
import { writtenKey } from "../../storage/graph/command-keys.js";
import { isCreation } from "../../storage/graph/creations.js";
import type { Operation } from "../../storage/index.js";
import { inSlices } from "./change-size.js";
import type { ServiceStorage } from "./service-storage.js";

/** The measured growth of the process, garbage included; see docs/architecture/crdt.md. */
const NEW_ENTITY_BYTES = 3_600;
const STORED_ENTITY_BYTES = 6_200;
const FIELD_BYTES = 600;
/** The part of that growth which comes after the command has been built. */
const WRITER_SHARE = 2 / 3;

/** It is part of the message, because Bolt has no field for a hint. */
const ADVICE =
  "Write in smaller batches, in Cypher with CALL { … } IN TRANSACTIONS, and delete the relationships of a dense node first";

/** What the memory of a command depends on, apart from its size. */
export interface ChangeCounts {
  readonly entities: number;
  /** Those of `entities` that exist already. */
  readonly storedEntities: number;
  /** The labels and properties that it writes, and the properties of the stored entities. */
  readonly fields: number;
}

/** Whether the operation can change any number of entities. */
export const detaches = (operation: Operation): operation is Operation & { op: "delete_node" } =>
  operation.op === "delete_node" && operation.detach === true;

export async function countChanges(
  operations: readonly Operation[],
  storage: Pick<ServiceStorage, "storedCounts">,
  timers: Timers,
): Promise<ChangeCounts> {
  const keys = new Set<string>();
  const detached = new Set<string>();
  let entities = 0;
  let storedEntities = 0;
  let fields = 0;
  for (const operation of operations) {
    const key = writtenKey(operation);
    if (key === undefined) continue;
    if (isCreation(operation)) entities += 1;
    else keys.add(key);
    if (detaches(operation)) detached.add(key);
    fields += writtenFields(operation);
  }
  entities += keys.size;
  for await (const slice of inSlices([...keys], timers)) {
    const withEdges = slice.filter((key) => detached.has(key));
    const stored = await storage.storedCounts?.(slice, withEdges, NO_POSITION);
    if (stored === undefined) break;
    entities += stored.edges;
    storedEntities += stored.entities + stored.edges;
    fields += stored.properties;
  }
  return { entities, storedEntities, fields };
}

function writtenFields(operation: Operation): number {
  if ("property" in operation) return 1;
  const labels = "labels" in operation ? operation.labels : undefined;
  const properties = "properties" in operation ? operation.properties : undefined;
  return (labels?.length ?? 0) + Object.keys(properties ?? {}).length;
}

/**
 * Refuses a command that the region could not apply within the memory budget. The writer applies one
 * command at a time, so nothing is reserved.
 * @param commandBytes - the size of the command as a list of operations
 * @param storedBytes - the memory of the writer's copies of the stored entities
 * @throws ReplicationError `TOO_LARGE` if it can never fit, `OVERLOADED` if it does not now
 */
export async function checkRegionMemory(
  { entities, storedEntities, fields }: ChangeCounts,
  commandBytes: number,
  storedBytes: number,
  memory: RequestMemory,
): Promise<void> {
  const historyBytes =
    NEW_ENTITY_BYTES * (entities - storedEntities) +
    STORED_ENTITY_BYTES * storedEntities +
    FIELD_BYTES * fields;
  if (historyBytes <= MEMORY_LIMITS.mediumBytes) return;
  const needed = historyBytes + executionBytes({ bytes: commandBytes }) + storedBytes;
  const { workBytes, budgetBytes } = memory.plan;
  if (needed > workBytes)
    throw new ReplicationError(
      "TOO_LARGE",
      `the write was not applied: its changes to ${entities} entities need ${mib(needed)} in an active-active region, and a memory budget of ${mib(budgetBytes)} (NORNICDB_MEMORY_BYTES) allows ${mib(workBytes)}. ${ADVICE}`,
    );
  const freeBytes = await memory.makeRoom(needed);
  if (freeBytes < WRITER_SHARE * needed) throw memory.exhausted("the write was not applied");
}
