import { existsSync, statSync } from "node:fs";
import { NO_POSITION, type Position } from "../base/index.ts";
import { decodeEnvelope } from "../replication/command-envelope.ts";
import { decodeLevel, type Entry } from "../replication/ports/index.ts";
import { REGION_NOTE } from "./crdt/codec/region-record.ts";
import { STORAGE_LIMITS } from "./limits.ts";
import { readStore } from "./sqlite/connection.ts";
import { openProblem, readState, storedClusterId, storedModel } from "./sqlite/schema.ts";

export interface StoreInfo {
  /** The name of the file's `SqliteModel`, such as `graph` or `region`. */
  readonly model: string;
  readonly clusterId: string | undefined;
  /** Position of the last applied entry. */
  readonly position: Position;
  /** Until its bootstrap, a `region` store holds only graph data. */
  readonly isBootstrapped: boolean;
}

/**
 * Reads a store's metadata without changing the database or its -wal file.
 * @returns undefined if there is no store yet
 * @throws StateMachineError if the file cannot be read
 */
export function inspectStore(path: string): StoreInfo | undefined {
  if (!existsSync(path) || statSync(path).size === 0) return undefined;
  return readStore(path, (connection) => {
    if (connection.prepare("SELECT 1 FROM sqlite_schema").get() === undefined) return undefined;
    const model = String(storedModel(connection));
    const note = "SELECT 1 FROM region_notes WHERE id = ?";
    return {
      model,
      clusterId: storedClusterId(connection),
      position: readState(connection)?.position ?? NO_POSITION,
      isBootstrapped: model === "region" && connection.prepare(note).get(REGION_NOTE) !== undefined,
    };
  });
}

/** The reason why the store cannot be opened with this model, if any. Does not modify it. */
export function storeProblem(
  path: string,
  model: "graph" | "region",
  clusterId: string,
): string | undefined {
  const identity = {
    model,
    clusterId,
    rememberedRequestsMax: STORAGE_LIMITS.rememberedRequestsMax,
  };
  const growsFrom = model === "region" ? "graph" : undefined;
  return readStore(path, (connection) => openProblem(connection, identity, growsFrom));
}

/** Whether any of the log entries holds a command of the given type. */
export function containsCommand(batches: Iterable<readonly Entry[]>, type: number): boolean {
  const matches = ({ kind, payload }: Entry) => {
    // An entry that upgrades the log's format version may also carry a command.
    const command =
      kind === "level" ? decodeLevel(payload)?.command : kind === "command" && payload;
    return command instanceof Uint8Array && decodeEnvelope(command).type === type;
  };
  for (const batch of batches) if (batch.some(matches)) return true;
  return false;
}
