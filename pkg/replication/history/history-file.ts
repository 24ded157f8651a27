import { crc32 } from "node:zlib";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import type { HistoryConflict } from "../health-types.ts";
import type { PeerPayload } from "../ports/index.ts";
import { PayloadFields } from "../wire/index.ts";
import { decodeFence, decodeHistory, encodeFence, encodeHistory } from "./codec.ts";
import { EMPTY_HISTORY, type History } from "./history.ts";
import { historyOfLog, type KnownHistories, type LogShape } from "./log-history.ts";

export const HISTORY_FILE = "history.json";
const FORMAT = 1;
const BYTES_MAX = 4 * 1024 * 1024;
const CONFLICTS_MAX = 1_024;

export interface HistoryLocation {
  readonly fileSystem: FileSystem;
  /** The replication directory. */
  readonly directory: string;
}

export interface HistoryFile extends KnownHistories {
  /** The conflicts that the node last knew of, for commands that run while it is stopped. */
  readonly conflicts: readonly HistoryConflict[];
  /** The last recovered history that fenced the node. It has no effect once the log contains it. */
  readonly fence?: History | undefined;
  /** HI-16: the survivors' logs that an operator has given up for a recovery that has not yet run. */
  readonly abandoned?: readonly History[] | undefined;
}

export const NO_HISTORY_FILE: HistoryFile = { own: EMPTY_HISTORY, followed: null, conflicts: [] };

/** @returns undefined if the file is corrupt */
export function readHistoryFile({
  fileSystem,
  directory,
}: HistoryLocation): HistoryFile | undefined {
  const path = `${directory}/${HISTORY_FILE}`;
  if (!fileSystem.exists(path)) return NO_HISTORY_FILE;
  return decodeFile(readFile(fileSystem, path, BYTES_MAX).toString());
}

function decodeFile(text: string): HistoryFile | undefined {
  try {
    const { crc, ...content } = JSON.parse(text);
    if (content.format !== FORMAT || crc !== crc32(JSON.stringify(content))) return undefined;
    const fields = new PayloadFields(content, HISTORY_FILE);
    return {
      own: decodeHistory(content.own),
      followed: content.followed === null ? null : decodeHistory(content.followed),
      conflicts: fields.list("conflicts", CONFLICTS_MAX).map(decodeConflict),
      ...decodeFence(fields),
      ...(content.abandoned !== undefined && {
        abandoned: fields.list("abandoned", CONFLICTS_MAX).map(decodeHistory),
      }),
    };
  } catch {
    return undefined;
  }
}

function decodeConflict(value: PeerPayload): HistoryConflict {
  const fields = new PayloadFields(value, "conflict");
  return {
    peer: fields.nodeId("peer"),
    relation: fields.oneOf("relation", ["forked", "foreign"] as const),
    commonIndex: fields.count("common_index"),
    ownIndex: fields.count("own_index"),
    peerIndex: fields.count("peer_index"),
    peerLeads: fields.flag("peer_leads"),
    ...(fields.value("superseded") !== undefined && {
      superseded: fields.oneOf("superseded", ["own", "peer", "both"] as const),
    }),
  };
}

/** Replaces the file atomically. Durable on return. */
export function writeHistoryFile(
  { fileSystem, directory }: HistoryLocation,
  { own, followed, conflicts, fence, abandoned = [] }: HistoryFile,
): Promise<void> {
  const content = {
    format: FORMAT,
    own: encodeHistory(own),
    followed: followed && encodeHistory(followed),
    conflicts: conflicts.slice(0, CONFLICTS_MAX).map((conflict) => ({
      peer: conflict.peer,
      relation: conflict.relation,
      common_index: conflict.commonIndex,
      own_index: conflict.ownIndex,
      peer_index: conflict.peerIndex,
      peer_leads: conflict.peerLeads,
      superseded: conflict.superseded,
    })),
    ...encodeFence(fence),
    ...(abandoned.length > 0 && { abandoned: abandoned.map(encodeHistory) }),
  };
  const text = JSON.stringify({ ...content, crc: crc32(JSON.stringify(content)) });
  return replaceFile(fileSystem, `${directory}/${HISTORY_FILE}`, `${text}\n`);
}

/** Reads the history of a stopped node. */
export function readStoredHistory(location: HistoryLocation & { readonly log: LogShape }): {
  readonly history: History;
  readonly conflicts: readonly HistoryConflict[];
} {
  const stored = readHistoryFile(location) ?? NO_HISTORY_FILE;
  return { history: historyOfLog(location.log, stored), conflicts: stored.conflicts };
}

/**
 * Whether a stopped node's last entry belongs to the leader that it followed. A node forgets that
 * leader when it begins a timeline of its own, so this is false after any standalone start.
 */
export function endsInLeaderEntry(location: HistoryLocation, last: LogShape["last"]): boolean {
  const timelines = readHistoryFile(location)?.followed?.timelines;
  return timelines?.findLast(({ first }) => first <= last.index)?.term === last.term;
}

/** Records the history of the data that was restored into a directory. */
export function writeStoredHistory(location: HistoryLocation, history: History): Promise<void> {
  return writeHistoryFile(location, { ...NO_HISTORY_FILE, own: history });
}
