import { isSafeCount, type JsonObject } from "../base/index.ts";
import {
  decodeHistory,
  encodeHistory,
  type History as LogHistory,
} from "../replication/history/index.ts";

/** The state of a backup's ownership, which each timeline inherits from the one it succeeds. */
export interface Tenure {
  /** Increases whenever a history becomes current without continuing the current one. */
  readonly generation: number;
  /** The last generation that a running writer must not reclaim the backup from. */
  readonly settled: number;
  /** When a restore or a command last replaced the current history; 0 if none has. */
  readonly replacedAtMs: number;
  /** The end of the history that a restore replaced, if its writer had no identity. */
  readonly provisionalAtMs: number | null;
  /** The ids of the restores and forced promotions that the backup has seen, oldest first. */
  readonly restores: readonly string[];
}

export const FIRST_TENURE: Tenure = {
  generation: 0,
  settled: 0,
  replacedAtMs: 0,
  provisionalAtMs: null,
  restores: [],
};

/** The first object of a timeline. It is never encrypted, so that a changed key keeps the owner. */
export interface Identity {
  readonly clusterId: string;
  /** The history of the writer's log. Its last timeline is the writer's own, and may be empty. */
  readonly history: LogHistory;
  readonly retentionMs: number;
  readonly tenure: Tenure;
  /** The disk id of a writer that reserves its timelines, and so can be fenced. */
  readonly claimant?: string | undefined;
}

/** The data that a node's directory was restored from. */
export interface RestoredFrom {
  /** A random id of the restore. */
  readonly id: string;
  readonly clusterId: string;
  readonly history: LogHistory;
}

export function encodeIdentity(identity: Identity): JsonObject {
  const { clusterId, history, retentionMs, tenure, claimant } = identity;
  const { generation, settled, replacedAtMs, provisionalAtMs, restores } = tenure;
  return {
    clusterId,
    history: encodeHistory(history),
    retentionMs,
    generation,
    settled,
    replacedAtMs,
    provisionalAtMs,
    restores: [...restores],
    ...(claimant !== undefined && { claimant }),
  };
}

/** @returns undefined if a field is invalid */
export function decodeIdentity(metadata: JsonObject): Identity | undefined {
  const { clusterId, history, retentionMs, restores, claimant } = Object(metadata);
  const { generation, settled, replacedAtMs, provisionalAtMs } = Object(metadata);
  const counts = [retentionMs, generation, settled, replacedAtMs, provisionalAtMs ?? 0];
  if (typeof clusterId !== "string" || !counts.every(isSafeCount) || !Array.isArray(restores))
    return undefined;
  const tenure = { generation, settled, replacedAtMs, provisionalAtMs, restores };
  try {
    return {
      clusterId,
      history: decodeHistory(history),
      retentionMs,
      tenure,
      ...(typeof claimant === "string" && { claimant }),
    };
  } catch {
    return undefined;
  }
}
