import type { JsonValue, NodeId } from "../../../base/index.js";
import { messageOf } from "../../../base/message-of.js";
import { envelopeFields } from "../../command-envelope.js";
import type { AdminCommand } from "../../driver/mode.js";
import type { WriteResult } from "../../driver/tickets.js";
import { isTransientCode, ReplicationError } from "../../errors.js";
import type { ForwardedWrite } from "../../forwarding/index.js";
import type { VersionGuards } from "../../ports/index.js";
import { Replay } from "./replay.js";
import type { SalvagedEntry, SalvageFiles, SalvageSummary } from "./salvage-files.js";

export interface SalvageCommandsDeps {
  readonly files: SalvageFiles;
  readonly guards?: VersionGuards | undefined;
  /** The current primary; null if none is known. */
  primary(): NodeId | null;
  /**
   * Submits to the primary the writes that a failover discarded, so that they are applied again.
   * Rejects if there is no response.
   */
  offer(writes: readonly ForwardedWrite[]): Promise<readonly WriteResult[]>;
}

/**
 * Maximum number of writes per page of `salvage show`, the admin command that lists the writes in a
 * salvage file. Such a file keeps the writes that a failover discarded.
 */
const PAGE_WRITES_MAX = 1_000;
/** Size limit of a page of `salvage show`. The write that reaches the limit is the page's last. */
const PAGE_BYTES_MAX = 4 * 1024 * 1024;

type Args = AdminCommand["args"];

/**
 * The `salvage` admin commands: list, show, replay and discard the saved writes that a failover
 * removed from this node's log.
 */
export class SalvageCommands {
  readonly #deps: SalvageCommandsDeps;
  readonly #replaying = new Set<string>();

  constructor(deps: SalvageCommandsDeps) {
    this.#deps = deps;
  }

  /** @returns the command's handler; undefined if the action is not a salvage command */
  work(action: string, args: Args): (() => Promise<JsonValue>) | undefined {
    const id = String(args.id ?? "");
    switch (action) {
      case "list salvage":
        return async () => ({ files: this.#deps.files.list().map(toJson) });
      case "show salvage":
        return async () => this.#show(id, args);
      case "replay salvage":
        return () => this.#replay(id);
      case "discard salvage":
        return async () => {
          await this.#deps.files.discard(id);
          return { id };
        };
      default:
        return undefined;
    }
  }

  /**
   * Returns one page of the writes in salvage file `id`. The result's `after` is the cursor for the
   * next page.
   */
  #show(id: string, args: Args): JsonValue {
    const { files } = this.#deps;
    const after = integer(args, "after", 0, Number.MAX_SAFE_INTEGER) ?? 0;
    const limit = integer(args, "limit", 1, PAGE_WRITES_MAX) ?? PAGE_WRITES_MAX;
    const page: SalvagedEntry[] = [];
    let bytes = 0;
    let more = false;
    for (const entry of files.entries(id)) {
      if (entry.kind !== "command" || entry.index <= after) continue;
      more = page.length >= limit || bytes >= PAGE_BYTES_MAX;
      if (more) break;
      page.push(entry);
      bytes += entry.payload.length;
    }
    const next = more ? (page.at(-1)?.index ?? null) : null;
    return {
      ...(toJson(files.summary(id)) as object),
      entries: page.map((entry) => entryToJson(entry, this.#deps.guards)),
      more,
      after: next,
    };
  }

  /**
   * HB-31: replays each write under its original request id, so a repeated replay is idempotent.
   */
  async #replay(id: string): Promise<JsonValue> {
    const { files, primary, guards } = this.#deps;
    if (primary() === null) {
      throw new ReplicationError("NO_LEADER", "no primary accepts writes now", {
        retryAfterMs: 1_000,
      });
    }
    if (this.#replaying.has(id)) {
      throw new ReplicationError("CONFLICT", `${id} is being replayed`, {
        hint: "wait until `nornicctl salvage list` shows it as replayed",
      });
    }
    const journal = files.openJournal(id);
    this.#replaying.add(id);
    try {
      const replay = new Replay({ journal, guards, offer: (payloads) => this.#submit(payloads) });
      const report = await replay.run(files.entries(id));
      await files.markReplayed(id);
      return { id, ...report };
    } finally {
      this.#replaying.delete(id);
      await journal.close();
    }
  }

  async #submit(payloads: readonly Uint8Array[]): Promise<readonly WriteResult[]> {
    let responses: readonly WriteResult[];
    try {
      responses = await this.#deps.offer(payloads.map((payload) => ({ payload })));
    } catch (error) {
      throw incompleteReplay(messageOf(error));
    }
    if (responses.length < payloads.length) throw incompleteReplay("a response is missing");
    for (const response of responses) {
      if ("refused" in response && isTransient(response.refused.code)) {
        throw incompleteReplay(response.refused.message);
      }
    }
    return responses;
  }
}

/**
 * Returns the integer argument `field`; undefined if it is absent.
 * @throws ReplicationError `INVALID` if it is not an integer from `min` to `max`
 */
function integer(args: Args, field: string, min: number, max: number): number | undefined {
  const given = args[field];
  if (given === undefined) return undefined;
  const value = /^\d{1,16}$/.test(String(given)) ? Number(given) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new ReplicationError("INVALID", `${field}: must be an integer from ${min} to ${max}`, {
    field,
  });
}

/** Transient errors: they do not depend on the write, so the replay can be retried. */
function isTransient(code: string): boolean {
  return isTransientCode(code) || code === "READ_ONLY" || code === "COMMIT_UNKNOWN";
}

function incompleteReplay(reason: string): ReplicationError {
  return new ReplicationError("COMMIT_UNKNOWN", `not all writes were replayed: ${reason}`, {
    hint: "replay the file again: writes that were applied are not repeated",
  });
}

function toJson(file: SalvageSummary): JsonValue {
  const { id, node, first, last, primary, epoch, at, commands, sizeBytes, replayedAt, state } =
    file;
  const numbers = { first, last, commands, size_bytes: sizeBytes };
  return { id, node, ...numbers, primary, epoch, at, replayed_at: replayedAt, state };
}

function entryToJson({ index, term, payload }: SalvagedEntry, guards?: VersionGuards): JsonValue {
  const { Type, Data, Timestamp, RequestID } = envelopeFields(payload) ?? {};
  const header = { index, term, request_id: RequestID, at: Timestamp, type: Type };
  try {
    const operations = JSON.parse(Buffer.from(String(Data ?? ""), "base64").toString("utf8"));
    return { ...header, operations: guards?.expand?.(operations) ?? operations } as JsonValue;
  } catch {
    return { ...header, data: Data } as JsonValue;
  }
}
