import { isUtf8 } from "node:buffer";
import type { JsonObject, JsonValue, NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { sh } from "../../base/shell.ts";
import { problem } from "../catalogue.ts";
import { envelopeFields } from "../command-envelope.ts";
import { isTransientCode, ReplicationError } from "../errors.ts";
import type { ForwardedWrite } from "../forwarding/index.ts";
import type { AdminCommand, Handler } from "../mode/mode.ts";
import type { WriteResult } from "../mode/tickets.ts";
import type { HealthProblem } from "../problem.ts";
import { Replay } from "./replay.ts";
import type { SalvagedEntry, SalvageFiles, SalvageSummary } from "./salvage-files.ts";
import type { SalvageRules } from "./salvage-rules.ts";

export interface SalvageCommandsDeps {
  readonly files: SalvageFiles;
  readonly rules: SalvageRules;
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

  readonly handlers = {
    "list salvage": () => ({
      files: this.#deps.files.list().map((file) => toJson(file, this.#deps.rules)),
    }),
    "show salvage": (args) => this.#show(String(args.id ?? ""), args),
    "replay salvage": (args) => this.#replay(String(args.id ?? ""), args),
    "discard salvage": async (args) => {
      const id = String(args.id ?? "");
      await this.#deps.files.discard(id);
      return { id };
    },
  } satisfies Record<string, Handler>;

  /** LW-6: one problem for each file with writes that an operator has yet to recover or discard. */
  problems(): HealthProblem[] {
    const { files, rules } = this.#deps;
    const pending = files.cachedList().filter((file) => isPending(file, rules));
    return pending.map(({ id }) => {
      const text = `review them with ${sh`nornicctl salvage show ${id}`}, then recover or discard them`;
      const cause = `a failover has left writes in the salvage file ${id}`;
      return problem("writes_left_behind", cause, { subject: id, remedy: { text } });
    });
  }

  /**
   * Returns one page of the writes in salvage file `id`. The result's `after` is the cursor for the
   * next page.
   */
  #show(id: string, args: Args): JsonValue {
    const { files, rules } = this.#deps;
    const after = integer(args, "after", 0, Number.MAX_SAFE_INTEGER) ?? 0;
    const limit = integer(args, "limit", 1, PAGE_WRITES_MAX) ?? PAGE_WRITES_MAX;
    const page: JsonObject[] = [];
    let bytes = 0;
    let more = false;
    for (const entry of files.entries(id)) {
      if (entry.kind !== "command" || entry.index <= after) continue;
      more = page.length >= limit || bytes >= PAGE_BYTES_MAX;
      if (more) break;
      const shown = entryToJson(entry, rules, () => files.entries(id));
      page.push(shown);
      bytes += entry.payload.length + String(shown.sql ?? "").length;
    }
    const next = more ? (page.at(-1)?.index ?? null) : null;
    const file = toJson(files.summary(id), rules);
    return { ...file, refused: files.refusals(id), entries: page, more, after: next };
  }

  /**
   * HB-31: replays each write under its original request id, so a repeated replay is idempotent.
   */
  async #replay(id: string, { force = false }: Args): Promise<JsonValue> {
    const { files, primary, rules } = this.#deps;
    const { guards } = rules;
    checkReplay(files.summary(id), rules, force);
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
      let batches = 0;
      const offer = (payloads: readonly Uint8Array[]) => this.#submit(payloads, batches++ === 0);
      const replay = new Replay({ journal, guards, offer });
      const report = await replay.run(files.entries(id));
      await files.markReplayed(id, report.refused_count, report.refused);
      return { id, ...report };
    } finally {
      this.#replaying.delete(id);
      await journal.close();
    }
  }

  /** A first batch that no leader has accepted fails as such, so that the command is retried. */
  async #submit(
    payloads: readonly Uint8Array[],
    isFirst: boolean,
  ): Promise<readonly WriteResult[]> {
    let responses: readonly WriteResult[];
    try {
      responses = await this.#deps.offer(payloads.map((payload) => ({ payload })));
    } catch (error) {
      throw isFirst && lacksLeader(error) ? error : incompleteReplay(messageOf(error));
    }
    if (responses.length < payloads.length) throw incompleteReplay("a response is missing");
    const refusals = responses.map((response) => ("refused" in response ? response.refused : null));
    if (isFirst && refusals.every(lacksLeader)) throw refusals[0];
    const transient = refusals.find((refusal) => refusal !== null && isTransient(refusal.code));
    if (transient) throw incompleteReplay(transient.message);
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

function lacksLeader(error: unknown): boolean {
  return error instanceof ReplicationError && ["NO_LEADER", "NOT_LEADER"].includes(error.code);
}

function incompleteReplay(reason: string): ReplicationError {
  return new ReplicationError("COMMIT_UNKNOWN", `not all writes were replayed: ${reason}`, {
    hint: "replay the file again: writes that were applied are not repeated",
  });
}

/** LW-5: refuses a replay that can give a wrong result, unless the operator has ruled that out. */
function checkReplay({ id }: SalvageSummary, rules: SalvageRules, force: JsonValue): void {
  if (typeof force !== "boolean")
    throw new ReplicationError("INVALID", "force: must be true or false", { field: "force" });
  const recovery = recoveryOf(rules);
  if (recovery === "replay" || (recovery === "forced_replay" && force)) return;
  const hint =
    recovery === "script"
      ? sh`nornicctl salvage script ${id} > salvaged.sql`
      : `review ${sh`nornicctl salvage show ${id}`}; if every command is right for the current data, add --force, or in a program { force: true }`;
  throw new ReplicationError("CONFLICT", `nothing was replayed: ${rules.replayHazard}`, { hint });
}

function recoveryOf({ toSql, replayHazard }: SalvageRules): "replay" | "forced_replay" | "script" {
  if (toSql !== undefined) return "script";
  return replayHazard === undefined ? "replay" : "forced_replay";
}

/** Whether the file may hold a write that the primary lacks. */
function isPending(file: SalvageSummary, { toSql }: SalvageRules): boolean {
  const { commands, replayedAt, refused, state, compacted } = file;
  // Releases up to 0.6.0 marked SQL as replayed although they refused its transactions.
  const isRecovered = replayedAt !== null && refused === 0 && toSql === undefined;
  return state !== null || compacted > 0 || (commands > 0 && !isRecovered);
}

function toJson(file: SalvageSummary, rules: SalvageRules): JsonObject {
  const { id, node, first, last, primary, epoch, at, commands, sizeBytes, state } = file;
  const gap = file.compacted > 0 && { compacted: file.compacted };
  const numbers = { first, last, commands, size_bytes: sizeBytes, ...gap };
  const progress = {
    replayed_at: file.replayedAt,
    refused_count: file.refused,
    pending: isPending(file, rules),
    recovery: recoveryOf(rules),
  };
  return { id, node, ...numbers, primary, epoch, at, ...progress, state };
}

function entryToJson(
  entry: SalvagedEntry,
  { guards, toSql }: SalvageRules,
  tail: () => Iterable<SalvagedEntry>,
): JsonObject {
  const { index, term, payload } = entry;
  const { Type, Data, Timestamp, RequestID } = envelopeFields(payload) ?? {};
  const { sql, isRejected, isIncomplete } = toSql?.(entry, tail) ?? {};
  const header = {
    index,
    term,
    request_id: RequestID,
    at: Timestamp,
    type: Type,
    ...((entry.isRejected || isRejected) && { rejected: true }),
    ...(isIncomplete && { incomplete: true }),
  };
  if (sql !== undefined) return { ...header, data: Data, sql } as JsonObject;
  const data = Buffer.from(String(Data ?? ""), "base64");
  try {
    const operations = JSON.parse(data.toString("utf8"));
    return { ...header, operations: guards?.expand?.(operations) ?? operations } as JsonObject;
  } catch {
    const text = guards?.summarize?.(data) || (isUtf8(data) && data.toString());
    return { ...header, data: Data, ...(text && { text }) } as JsonObject;
  }
}
