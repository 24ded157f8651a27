/**
 * The memory of a write, estimated from its built command. The constants are fitted to the measured
 * growth of the process, garbage included; see docs/architecture/crdt.md.
 */

import { isAscii, isUtf8 } from "node:buffer";
import { MEMORY_LIMITS } from "../../admin/memory/limits.ts";
import { type CommitMemory, executionBytes, mib } from "../../admin/memory/request-memory.ts";
import { type MemoryPlan, NO_POSITION } from "../../base/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { Timers } from "../../runtime/index.ts";
import { writtenKey } from "../../storage/graph/command-keys.ts";
import { isCreation } from "../../storage/graph/creations.ts";
import type { Operation } from "../../storage/index.ts";
import { STORAGE_LIMITS } from "../../storage/limits.ts";
import { inSlices } from "./change-size.ts";
import type { ServiceStorage } from "./service-storage.ts";

/** The copies of a command's values as UTF-8, and as strings of one or two bytes per character. */
const ENCODED_COPIES = 12;
const STRING_COPIES = 2;
/** The copies of a list of operations that are made after it has been built. */
const COMMIT_COPIES = 7;

/** In an active-active region, the writer holds the history of every changed entity and field. */
const NEW_ENTITY_BYTES = 3_600;
const STORED_ENTITY_BYTES = 6_200;
const FIELD_BYTES = 600;
/** The strings that build and send the change for other regions, until V8 collects them. */
const CHANGE_COPIES = 10;
const UNCOLLECTED_CHARS_MAX = 32 * 1024 * 1024;

/** The parts of the growth that come after the command has been built. */
const SHARE_OF_HISTORY = 2 / 3;
const SHARE_OF_VALUES = 1 / 2;

/** It is part of the message, because Bolt has no field for a hint. */
const ADVICE = "Write in smaller batches, in Cypher with CALL { … } IN TRANSACTIONS";
const DETACH_ADVICE = ", and delete the relationships of a dense node first";

/** What the history of a command in an active-active region depends on. */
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

/** A built command, with what is known about its effect. */
export interface SizedCommand {
  readonly data: Uint8Array;
  /** The size of a creation batch as a list of operations. */
  readonly listBytes?: number | undefined;
  /** The memory of the writer's copies of the stored entities. */
  readonly storedBytes?: number | undefined;
  /** Counted only in an active-active region, and unless the command changes one entity. */
  readonly changes?: ChangeCounts | undefined;
}

export const listBytesOf = ({ listBytes, data }: SizedCommand): number =>
  listBytes ?? data.byteLength;

function historyBytesOf({ changes }: SizedCommand): number {
  if (changes === undefined) return 0;
  const { entities, storedEntities, fields } = changes;
  return (
    NEW_ENTITY_BYTES * (entities - storedEntities) +
    STORED_ENTITY_BYTES * storedEntities +
    FIELD_BYTES * fields
  );
}

/** Whether even a small command needs much memory, because of the entities that it changes. */
export function changesMuch(command: SizedCommand): boolean {
  if (command.changes === undefined && !command.storedBytes) return false;
  return historyBytesOf(command) + (command.storedBytes ?? 0) > MEMORY_LIMITS.mediumBytes;
}

/**
 * Estimates the memory of a write. The result depends only on the command and the budget, so a write
 * that an idle node cannot hold is never reported as a temporary overload.
 * @throws ReplicationError `TOO_LARGE`
 */
export function planWrite(
  command: SizedCommand,
  isRegion: boolean,
  plan: MemoryPlan,
): CommitMemory {
  const { data, storedBytes = 0 } = command;
  const listBytes = listBytesOf(command);
  const { chars, charBytes } = measureText(data);
  const valueBytes = Math.max(
    executionBytes({ bytes: listBytes }),
    ENCODED_COPIES * data.byteLength + STRING_COPIES * charBytes * chars,
  );
  const historyBytes = historyBytesOf(command);
  const changeBytes = isRegion
    ? charBytes * Math.min(CHANGE_COPIES * chars, UNCOLLECTED_CHARS_MAX)
    : 0;
  // The writer collects the garbage of the change while it builds a large history.
  const totalBytes = valueBytes + storedBytes + Math.max(historyBytes, changeBytes);
  // A creation batch beyond the size of a command expands like a request of that size.
  const isExpanding = listBytes > STORAGE_LIMITS.commandBytesMax && valueBytes > plan.requestsBytes;
  const allowedBytes = isExpanding ? plan.requestsBytes : plan.workBytes;
  const isMostlyHistory = historyBytes > changeBytes;
  if (totalBytes > allowedBytes) {
    const subject = isMostlyHistory
      ? `its changes to ${command.changes?.entities} entities need`
      : `its ${mib(listBytes)} of changes need`;
    const where = isRegion ? " in an active-active region" : "";
    throw new ReplicationError(
      "TOO_LARGE",
      `the write was not applied: ${subject} ${mib(totalBytes)}${where}, and a memory budget of ${mib(plan.budgetBytes)} (NORNICDB_MEMORY_BYTES) allows ${mib(allowedBytes)}. ${ADVICE}${isMostlyHistory ? DETACH_ADVICE : ""}`,
    );
  }
  const share = isMostlyHistory ? SHARE_OF_HISTORY : SHARE_OF_VALUES;
  const growthBytes = Math.max(COMMIT_COPIES * listBytes, Math.ceil(share * totalBytes));
  return { totalBytes, growthBytes };
}

const CONTINUATION_MASK = 0xc0;
const CONTINUATION = 0x80;
/** The first byte of U+0100. */
const BEYOND_LATIN1 = 0xc4;

/** One character beyond Latin-1 makes V8 store a whole string with two bytes per character. */
function measureText(data: Uint8Array): { readonly chars: number; readonly charBytes: 1 | 2 } {
  // A command with packed vectors is not text.
  if (isAscii(data) || !isUtf8(data)) return { chars: data.byteLength, charBytes: 1 };
  let chars = 0;
  let isWide = false;
  for (let at = 0; at < data.length; at += 1) {
    const byte = data[at] as number;
    if ((byte & CONTINUATION_MASK) !== CONTINUATION) chars += 1;
    if (byte >= BEYOND_LATIN1) isWide = true;
  }
  return { chars, charBytes: isWide ? 2 : 1 };
}
