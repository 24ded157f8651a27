import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../pkg/base/message-of.ts";
import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { FILES, walDirectory } from "../../../pkg/data-dir/layout.ts";
import { moveFiles } from "../../../pkg/data-dir/move-files.ts";
import { fileCheck } from "../../../pkg/replication/ports/content.ts";
import {
  type ContentCheck,
  damageText,
  isValidContent,
  nameOfKey,
} from "../../../pkg/replication/ports/index.ts";
import {
  listSetAside,
  SET_ASIDE_DIRECTORY,
  unusedName,
} from "../../../pkg/replication/set-aside/inventory.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { systemClock } from "../../../pkg/runtime/node/time.ts";
import { firstIndexOf } from "../../../pkg/wal/index.ts";
import type { StoppedState } from "../../../pkg/wiring/kinds/state-kind.ts";
import { EXIT } from "../../exit-codes.ts";
import type { CommandResult } from "../output.ts";
import { UNCHECKED_VALUES } from "./status.ts";
import { type LockedNode, type StateOptions, withStoppedNode } from "./stopped-state.ts";

const REPAIR = "next: nornicctl damage repair";
const RESTORE = "next: nornicctl snapshot restore --force FILE";
const ACCEPT = `${RESTORE}\nor drop the corrupt records: nornicctl damage repair --accept-loss`;

/** Scans the whole state of a stopped node and lists what is corrupt. */
export function damageList(
  loaded: LoadedConfig,
  options: StateOptions = {},
): Promise<CommandResult> {
  return withStoppedNode(loaded, { ...options, access: "read" }, (node) =>
    withState(node, async (state) => toResult(state, await checkState(state), [], REPAIR)),
  );
}

/** Repairs what is recoverable. `acceptLoss` drops the rest so that the node can start. */
export function damageRepair(
  loaded: LoadedConfig,
  acceptLoss: boolean,
  options: StateOptions = {},
): Promise<CommandResult> {
  return withStoppedNode(loaded, { ...options, access: "write" }, async (node) => {
    const outcome = await withState(node, (state) => repair(node, state, acceptLoss));
    if (outcome.exit === EXIT.ok || !canRebuild(node)) return outcome;
    const kept = node.offline.setAside?.(node, systemClock.wallMs()) ?? (await setStateAside(node));
    const text = `the log is complete: the next start rebuilds the data from it\nthe corrupt data is kept in ${kept}\n`;
    return { exit: EXIT.ok, json: { sound: false, from_log: true, kept }, text };
  });
}

async function repair(
  node: LockedNode,
  state: StoppedState,
  acceptLoss: boolean,
): Promise<CommandResult> {
  let found = await checkState(state);
  if (!isValidContent(found) && (await state.content?.mend?.(found)))
    found = await checkState(state);
  if (isValidContent(found) || canRebuild(node) || !acceptLoss)
    return toResult(state, found, [], state.dropCorrupt ? ACCEPT : RESTORE);
  if (state.dropCorrupt === undefined) {
    const refusal = `--accept-loss cannot drop single records from ${node.kind.description}`;
    return toResult(state, found, [], `${refusal}\n${RESTORE}`);
  }
  const modifiedAt = join(node.replicationDir, FILES.modifiedAt);
  writeFileSync(modifiedAt, String(found.position.index), { flush: true });
  const lost = await state.dropCorrupt(found);
  return toResult(state, await checkState(state), lost, RESTORE);
}

/** The log must be complete, and the files that make way for its replay must be known. */
function canRebuild(node: LockedNode): boolean {
  const first = firstIndexOf({ directory: walDirectory(node), fileSystem: nodeFileSystem() });
  return first === 1 && node.kind.files.length > 0;
}

async function setStateAside(node: LockedNode): Promise<string> {
  const fileSystem = nodeFileSystem();
  const name = unusedName(listSetAside(fileSystem, node), "corrupt", systemClock.wallMs());
  const kept = join(node.dataDir, SET_ASIDE_DIRECTORY, name);
  await moveFiles(fileSystem, node.kind.files, node.dataDir, kept);
  return kept;
}

export async function checkState(state: StoppedState): Promise<ContentCheck> {
  if (state.content?.check) return state.content.check();
  const reader = await state.snapshot();
  try {
    for await (const _ of reader.chunks());
    return fileCheck(reader.position, reader.sizeBytes, []);
  } finally {
    await reader.close();
  }
}

async function withState(
  node: LockedNode,
  use: (state: StoppedState) => Promise<CommandResult>,
): Promise<CommandResult> {
  try {
    return await node.offline.withState(node, use);
  } catch (error) {
    // An application's module may have its own copy of the error class.
    if (Object(error).code !== "STORAGE_DAMAGED") throw error;
    const reason = messageOf(error);
    const text = `the data cannot be read: ${reason}\n${canRebuild(node) ? REPAIR : RESTORE}\n`;
    return { exit: EXIT.problemFound, json: { sound: false, reason }, text };
  }
}

function toResult(
  { content, unit = content?.check ? "records" : "bytes" }: StoppedState,
  found: ContentCheck,
  lost: readonly string[],
  next: string,
): CommandResult {
  const { position, things, damaged, damagedCount, shards, lookUps, other } = found;
  const sound = isValidContent(found);
  const dropped = lost.length === 0 ? "" : `dropped: ${lost.join(", ")}\n`;
  const limit = found.isStructural ? UNCHECKED_VALUES : "";
  const state = sound
    ? `no damage in ${things} ${unit}\n${limit}`
    : `${damageText(found)}\n${next}\n`;
  return {
    exit: sound ? EXIT.ok : EXIT.problemFound,
    json: {
      sound,
      index: position.index,
      things,
      damaged: damaged.map(nameOfKey),
      damaged_count: damagedCount,
      shards: shards.length,
      look_ups: lookUps,
      other,
      lost,
    },
    text: `${dropped}${state}`,
  };
}
