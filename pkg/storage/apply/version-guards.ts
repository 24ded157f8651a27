import type { JsonValue } from "../../base/index.ts";
import { CommandType } from "../../replication/command.ts";
import { decodeEnvelope, replaceCommand } from "../../replication/command-envelope.ts";
import type { VersionGuard, VersionGuards } from "../../replication/ports/index.ts";
import { expandCreations, isCreationBatch } from "../graph/creation-batch.ts";
import type { OperationResult } from "../graph/graph.ts";
import { withUserGuards } from "../users/user-guards.ts";
import { joinPacked, splitPacked } from "./packed-command.ts";

/** The fields that carry a version precondition in a graph operation or an SQL row write. */
interface GuardedStep {
  readonly op?: unknown;
  readonly id?: unknown;
  readonly space?: unknown;
  readonly key?: unknown;
  readonly if?: { version?: unknown } | null;
  version?: unknown;
}

/**
 * Rewrites the version preconditions (guards) of graph operations and SQL row writes. After a
 * failover, the former primary's unreplicated commands can be replayed on the new primary, where
 * they get other log indexes. A record's version is a log index, so their preconditions must be
 * adjusted.
 */
export const VERSION_GUARDS: VersionGuards = {
  rewrite(payload, versionOf) {
    const { type, data, refusal } = decodeEnvelope(payload);
    if (type !== CommandType.batchWrite && type !== CommandType.rows) return payload;
    const packed = type === CommandType.batchWrite ? splitPacked(data) : undefined;
    const command = refusal === undefined ? parse(packed?.json ?? data) : undefined;
    const steps = command?.ops ?? command?.rows;
    if (!Array.isArray(steps)) return payload;
    const changed = steps.filter((step) => rewriteStep(step ?? {}, versionOf));
    if (changed.length === 0) return payload;
    const json = Buffer.from(JSON.stringify(command));
    return replaceCommand(payload, { type, data: packed ? joinPacked({ ...packed, json }) : json });
  },

  guard(payload, versionMaxOf) {
    const { type, data } = decodeEnvelope(payload);
    const guarded = type === CommandType.users ? withUserGuards(data, versionMaxOf) : undefined;
    return guarded === undefined
      ? payload
      : replaceCommand(payload, { type: CommandType.users, data: guarded });
  },

  expand(data) {
    const { ops } = Object(data);
    return isCreationBatch(ops) ? ({ ops: expandCreations(ops) } as unknown as JsonValue) : data;
  },

  summarize: (data) => splitPacked(Buffer.from(data))?.json.toString(),

  unchanged(result) {
    const results = (Array.isArray(result) ? result : []) as readonly Partial<OperationResult>[];
    // If several operations touch one record, the last result has the record's final version.
    const last = new Map(results.map((one) => [keyOf(one ?? {}), one]));
    const kept = [...last].filter(([, one]) => one?.outcome === "unchanged" && one.version);
    return Object.fromEntries(kept.map(([key, { version }]) => [key, version as number]));
  },
};

/** Returns undefined for invalid JSON, which the state machine refuses anyway. */
function parse(data: Buffer): { readonly ops?: unknown; readonly rows?: unknown } | undefined {
  try {
    return JSON.parse(data.toString("utf8")) ?? undefined;
  } catch {
    return undefined;
  }
}

/** @returns whether the version changed */
function rewriteStep(step: GuardedStep, versionOf: (guard: VersionGuard) => number): boolean {
  const guard = step.if ?? step;
  const { version } = guard;
  if (typeof version !== "number") return false;
  guard.version = versionOf({ version, key: guard === step ? null : keyOf(step) });
  return guard.version !== version;
}

function keyOf({ op, id, space, key }: GuardedStep): string {
  return op === undefined ? `row ${space} ${key}` : `${String(op).split("_").at(-1)} ${id}`;
}
