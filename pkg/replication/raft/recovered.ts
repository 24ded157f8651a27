import type { LogIndex, Position } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { LogStore } from "../ports/index.ts";
import type { RaftInput } from "./core/effects.ts";
import { type ConfigEntry, decodeMembership } from "./core/membership.ts";

/**
 * Builds the startup input of the Raft state machine from the log and from the stored cluster
 * configurations that were compacted out of it.
 * @throws ReplicationError `STORAGE_FAILED` if a configuration entry cannot be decoded
 */
export function recoveredInput(
  log: LogStore,
  storedConfigs: readonly ConfigEntry[],
  applied: Position,
): RaftInput {
  const { terms, configs } = log.outline();
  const inLog = configs.map((index) => configAt(log, index));
  const { base } = log;
  const before = storedConfigs.filter(({ index }) => index <= base.index).slice(-1);
  return {
    kind: "recovered",
    hard: log.hardState,
    base,
    last: log.last,
    applied,
    terms,
    configs: [...before, ...inLog],
  };
}

function configAt(log: LogStore, index: LogIndex): ConfigEntry {
  const [entry] = log.read(index, index, 1);
  const membership = entry === undefined ? undefined : decodeMembership(entry.payload);
  if (membership === undefined) {
    throw new ReplicationError("STORAGE_FAILED", `log entry ${index} is not a valid membership`);
  }
  return { index, membership };
}
