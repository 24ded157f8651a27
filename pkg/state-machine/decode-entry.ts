import { decodeEnvelope } from "../replication/command-envelope.ts";
import { decodeLevel } from "../replication/ports/format-level.ts";
import type { Entry } from "../replication/ports/index.ts";

/** The command of a log entry, as it was passed to `Replicator.apply`. */
export interface DecodedEntry {
  readonly type: number;
  readonly data: Buffer;
  /**
   * The command's idempotency key; empty if it has none. A command can be logged twice after a
   * failover, so apply each id only once.
   */
  readonly requestId: string;
  /** @internal See `Envelope.attempt`. */
  readonly attempt?: string | undefined;
  /** Wall clock of the node that accepted the command, in milliseconds; equal on every replica. */
  readonly timestampMs: number;
}

/**
 * Decodes an entry passed to `StateMachine.applyBatch`. Never throws.
 * @returns undefined if the entry holds no well-formed command. Advance the position past it and
 * return no result for it; the caller of a malformed command receives `INVALID`.
 */
export function decodeEntry({ kind, payload }: Entry): DecodedEntry | undefined {
  if (kind !== "command") return undefined;
  const { type, data, requestId, attempt, timestampMs, refusal } = decodeEnvelope(payload);
  if (refusal !== undefined || typeof type !== "number") return undefined;
  return { type, data, requestId, attempt, timestampMs };
}

/** Like `decodeEntry`, but also finds the command inside a standalone log's first entry. */
export function decodeLoggedCommand(entry: Entry): DecodedEntry | undefined {
  const payload = entry.kind === "level" ? decodeLevel(entry.payload)?.command : undefined;
  return decodeEntry(payload === undefined ? entry : { ...entry, kind: "command", payload });
}
