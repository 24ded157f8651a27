import {
  beginsHistory,
  type ForkedTerm,
  invariant,
  type JsonValue,
  type NewHistory,
  NO_POSITION,
  type Position,
  recordTerm,
  toLogIndex,
  toTerm,
} from "../../base/index.ts";
import { decodeEnvelope, type Envelope, type Refusal } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import {
  type ApplyResult,
  decodeLevel,
  type Entry,
  type FormatInfo,
  StateMachineError,
} from "../../replication/ports/index.ts";
import {
  ARCHIVED,
  Deduplicator,
  type RetryRules,
  settle,
} from "../../state-machine/deduplicate.ts";
import { IdempotencyCache } from "../../state-machine/idempotency-cache.ts";
import { RequestArchive } from "../../state-machine/request-archive.ts";
import { quoted } from "../canonical.ts";
import { DigestSums } from "../integrity/digest-sums.ts";
import {
  BYTES_PER_STEP,
  SHORT_COST_MAX,
  SHORT_ENTRIES_MAX,
  SLICED_BYTES_MAX,
  SLICED_COST_MAX,
} from "./command-cost.ts";
import { isFeatureEnabled, LEVEL_FIRST, LEVEL_NEWEST } from "./format-level.ts";
import { expandedBytes } from "./packed-command.ts";
import { requestChecksum } from "./request-checksum.ts";
import type { Slices } from "./slices.ts";

/**
 * One row of the `applied` table: the request ids, results and effects (changed records) of a range
 * of applied entries. Retried requests and the change stream are served from these rows.
 */
export interface AppliedRow {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Flat JSON array with three items per command: index, leader timestamp in ms, key. */
  readonly requests: string;
  /** JSON array with one result per command. */
  readonly results: string;
  /** JSON array with one `Effect[]` per command. */
  readonly effects: string;
}

/** The number of stored records of each kind, such as nodes and edges. */
export type Counts = Readonly<Record<string, number>>;

/** Engine metadata, committed atomically with the data that it describes. */
export interface EngineState {
  readonly position: Position;
  readonly counts: Counts;
  readonly horizonMs: number;
  readonly digest: Uint8Array;
  /** The change stream serves nothing up to this log index, even from retained rows. */
  readonly changesFrom: number;
  /** The format level. Default: `LEVEL_FIRST`. */
  readonly level?: number | undefined;
  /** The log position at which each timeline began, oldest first. Omitted if empty. */
  readonly histories?: readonly NewHistory[] | undefined;
  /**
   * The first log index of each leader term, oldest first. Recording starts at the first failover
   * that may have lost entries. The list is used to detect that a log position sent by a client
   * refers to a lost entry. Omitted if empty.
   */
  readonly forks?: readonly ForkedTerm[] | undefined;
  /** The last log index in the `applied` table, which reveals lost rows. Older releases omit it. */
  readonly lastRow?: number | undefined;
}

export type Outcome =
  { readonly ok: true; readonly value: JsonValue } | ({ readonly ok: false } & Refusal);

/** The cached outcome of a request, and the log index of its command. */
export type CachedRequest = Outcome & {
  readonly index: number;
  /** Set if only the id remains. Until this time, the outcome is that of a retry. */
  readonly archivedUntilMs?: number;
};

type StoredOutcome = Outcome & {
  /** Checksum of the request, to detect a different request under the same id. */
  readonly request?: number;
  /** The command succeeded, but its result is no longer retained. */
  readonly applied?: true;
};

/** An evaluated command that has not modified the store, and so needs no rollback. */
export interface Prepared {
  readonly outcome: Outcome;
  /** JSON array of the changed records, for the change stream; `[]` if the command was rejected. */
  readonly effects: string;
  /** Replaces `effects`, and is serialized only when its row is written or extended. */
  readonly lazyEffects?: LazyEffects;
  /** The result of a successful command as JSON, if it has already been serialized. */
  readonly valueText?: string;
  /** Writes the changes to the store, and updates the record counts and the digest. */
  commit(digest: DigestSums): void;
}

export interface LazyEffects {
  /** An estimate of the length of `text`. */
  readonly length: number;
  /** Reads nothing from the store. */
  text(): string;
}

export interface PreparedSlices extends Omit<Prepared, "commit"> {
  commit(digest: DigestSums): Slices;
}

/** A long-running command that is evaluated and written in slices. */
interface SlicedCommand {
  readonly cost: number;
  prepare(index: number): Slices<PreparedSlices>;
}

/** A decoded command that has not been evaluated yet. */
export interface ParsedCommand {
  /** Estimates the number of records that the command touches. */
  cost(): number;
  /**
   * Evaluates the command without modifying the store.
   * @param index - the command's log index, used as the version of the records it writes
   */
  prepare(index: number): Prepared;
  /** Undefined if the command must run uninterrupted. */
  sliced?(): SlicedCommand | undefined;
}

/**
 * The command semantics of one state machine. They must be deterministic: only the command and the
 * store may be read, never a clock, randomness or the environment.
 */
export interface StateRules {
  counts: Counts;
  /** The current format level, set by the engine. Omitted if the rules are not versioned. */
  level?: number;
  /** Decodes a command and evaluates it like `ParsedCommand.prepare`. */
  prepare(envelope: Envelope, index: number): Prepared;
  /**
   * Decodes a command so that its cost can be estimated. Without this method the cost is unknown,
   * so `applyIfShort` never applies a batch that contains a command.
   */
  read?(envelope: Envelope): ParsedCommand;
  /** Adds any deferred updates to the digest before it is read. */
  settle?(digest: DigestSums): void;
}

/** Storage for the request ids, results and effects of applied commands. */
export interface AppliedRows {
  appendApplied(row: AppliedRow): void;
  /** Returns the row of the `applied` table whose range contains the log index, if any. */
  appliedRow(index: number): AppliedRow | undefined;
}

interface ParsedEntry<Command = Pick<ParsedCommand, "prepare">> {
  readonly envelope: Envelope;
  readonly command: Command;
}

/** Returns a prepared command that changes nothing and whose outcome is the given error. */
export function refusedCommand(refusal: Refusal): Prepared {
  return { outcome: { ok: false, ...refusal }, effects: "[]", commit: () => {} };
}

/** The same for a `ReplicationError`. Any other error is rethrown. */
export function refusedBy(error: unknown): Prepared {
  if (!(error instanceof ReplicationError)) throw error;
  return refusedCommand({ code: error.code, message: error.message });
}

/**
 * Maximum number of timelines that a store records. A log position that a client sends from an
 * older, evicted timeline is accepted without validation.
 */
const HISTORIES_MAX = 16;
/** Small batches share one applied row, up to this many commands or the next commit. */
const ROW_COMMANDS_MIN = 16;
/** Buffered effects of more characters are written in the middle of a batch. */
const ROW_CHARS_MAX = 4 * 1024 * 1024;
/** From this size, garbage is collected between the stages of a command. */
export const LARGE_COMMAND_BYTES = 4 * 1024 * 1024;

/**
 * The apply loop shared by all state machines. It enforces log order, deduplicates requests,
 * records results and effects, and maintains the digest.
 */
export class StateEngine<Rules extends StateRules = StateRules> {
  readonly #rules: Rules;
  readonly #rows: AppliedRows;
  readonly #requests: IdempotencyCache;
  readonly #retries: RetryRules<number, Envelope> = {
    expired: EXPIRED,
    isRefusal: (firstIndex) => {
      const first = this.#cachedOutcome(firstIndex);
      return !first.ok && !first.applied;
    },
    replay: (firstIndex, index, envelope) => {
      const { request, ...first } = this.#cachedOutcome(firstIndex);
      const isReused = request !== undefined && request !== (requestChecksum(envelope) ?? request);
      return isReused ? "reused" : { index, replayed: true, ...first };
    },
  };
  readonly #duplicates: Deduplicator<number, Envelope>;
  readonly #digest = new DigestSums();
  #position: Position = NO_POSITION;
  #changesFrom = 0;
  #histories: readonly NewHistory[] = [];
  #forks: readonly ForkedTerm[] = [];
  #pending = new RowBuilder();
  /** Called between the stages of a large command, each of which leaves copies of it as garbage. */
  onLargeStage: ((bytes: number) => void) | undefined;

  /** @param seed - hash seed of the idempotency cache */
  constructor(rules: Rules, rows: AppliedRows, rememberedRequestsMax: number, seed?: number) {
    this.#rules = rules;
    this.#rows = rows;
    this.#requests = new IdempotencyCache({
      window: rememberedRequestsMax,
      idAt: (index) => this.#findApplied(index)?.requestId,
      seed,
    });
    this.#duplicates = new Deduplicator(this.#requests, this.#retries, new RequestArchive());
  }

  /** Its owner stores it together with `state`. */
  get archive(): RequestArchive {
    return this.#duplicates.archive;
  }

  get position(): Position {
    return this.#position;
  }

  /** The size of the effects that `flushRow` would write, in characters. */
  get bufferedChars(): number {
    return this.#pending.chars;
  }

  get counts(): Counts {
    return this.#rules.counts;
  }

  /** The current and the highest supported format level; undefined if the rules have no levels. */
  get format(): FormatInfo | undefined {
    const { level } = this.#rules;
    return level === undefined ? undefined : { level, newest: LEVEL_NEWEST };
  }

  shards(): readonly number[] {
    this.#rules.settle?.(this.#digest);
    return this.#digest.toShards();
  }

  state(): EngineState {
    this.flushRow();
    this.#rules.settle?.(this.#digest);
    const { level = LEVEL_FIRST } = this.#rules;
    return {
      ...(level === LEVEL_FIRST ? {} : { level }),
      ...(this.#histories.length === 0 ? {} : { histories: this.#histories }),
      ...(this.#forks.length === 0 ? {} : { forks: this.#forks }),
      position: this.#position,
      counts: this.counts,
      horizonMs: this.#requests.horizonMs,
      digest: this.#digest.encode(),
      changesFrom: this.#changesFrom,
    };
  }

  load(
    state: EngineState | undefined,
    rows: Iterable<AppliedRow>,
    archived?: Iterable<Uint8Array>,
  ): void {
    this.#duplicates.archive = new RequestArchive(archived);
    this.#pending = new RowBuilder();
    this.#position = state?.position ?? NO_POSITION;
    this.#rules.counts = state?.counts ?? {};
    this.#changesFrom = state?.changesFrom ?? 0;
    this.#histories = state?.histories ?? [];
    this.#forks = state?.forks ?? [];
    if (this.#rules.level !== undefined) this.#rules.level = state?.level ?? LEVEL_FIRST;
    if (state === undefined) this.#digest.clear();
    else this.#digest.load(state.digest);
    this.#requests.reload(state?.horizonMs ?? 0, requestsOf(rows));
  }

  /**
   * Variant of `apply` for a thread that also runs replication and must not block for long.
   * @returns the results if the batch is within `SHORT_COST_MAX` and `SHORT_ENTRIES_MAX`. Otherwise
   * nothing has been applied,
   * and the result is the batch's slices, or undefined if it cannot be sliced.
   */
  applyIfShort(entries: readonly Entry[]): ApplyResult[] | Slices<ApplyResult[]> | undefined {
    const parsed = this.#readAhead(entries);
    if (parsed === undefined) return undefined;
    let next = 0;
    const open = () => parsed[next++] as ParsedEntry;
    if (isShort(parsed))
      return entries.length <= SHORT_ENTRIES_MAX
        ? this.apply(entries, open)
        : this.#applyInParts(entries, open);
    const sliced = entries.some(({ kind }) => kind === "level") ? undefined : toSliced(parsed);
    return sliced && this.#applyInSlices(entries, sliced);
  }

  *#applyInParts(entries: readonly Entry[], open: () => ParsedEntry): Slices<ApplyResult[]> {
    const results: ApplyResult[] = [];
    for (let at = 0; at < entries.length; at += SHORT_ENTRIES_MAX) {
      if (at > 0) yield;
      results.push(...this.apply(entries.slice(at, at + SHORT_ENTRIES_MAX), open));
    }
    return results;
  }

  /** Decodes each command at the format level that it will be applied at, and changes nothing. */
  #readAhead(entries: readonly Entry[]): ParsedEntry<ParsedCommand>[] | undefined {
    const { level } = this.#rules;
    const parsed: ParsedEntry<ParsedCommand>[] = [];
    try {
      for (const given of entries) {
        const entry = given.kind === "level" ? this.#applyLevel(given) : given;
        if (entry?.kind !== "command") continue;
        const envelope = decodeEnvelope(entry.payload);
        // Even with one record, such a command takes about 40 ms for each MiB.
        if (envelope.data.length > SLICED_BYTES_MAX) return undefined;
        const command = this.#rules.read?.(envelope);
        if (command === undefined) return undefined;
        parsed.push({ envelope, command });
      }
      return parsed;
    } finally {
      if (level !== undefined && this.#rules.level !== level) this.#rules.level = level;
    }
  }

  /**
   * Applies a batch, yielding the thread between slices. A command may be partly applied at a
   * yield, so the state must not be read or committed until the generator ends.
   */
  *#applyInSlices(
    entries: readonly Entry[],
    sliced: ParsedEntry<SlicedCommand>[],
  ): Slices<ApplyResult[]> {
    const results: ApplyResult[] = [];
    for (const entry of entries) {
      if (entry.kind !== "command") {
        this.apply([entry]);
        continue;
      }
      const { envelope, command } = sliced.shift() as ParsedEntry<SlicedCommand>;
      const prepared = yield* command.prepare(entry.index);
      yield;
      // Capture the write so that it can run in steps below. A rejected or duplicate request never
      // reaches the commit callback, so it writes nothing.
      let changes: Iterable<void> = [];
      const commit = (digest: DigestSums) => {
        changes = prepared.commit(digest);
      };
      const ready = { envelope, command: { prepare: () => ({ ...prepared, commit }) } };
      results.push(...this.apply([entry], () => ready));
      yield* changes;
    }
    return results;
  }

  apply(
    entries: readonly Entry[],
    open = (entry: Entry): ParsedEntry => this.#parse(entry),
  ): ApplyResult[] {
    const results: ApplyResult[] = [];
    for (const entry of entries) {
      invariant(entry.index === this.#position.index + 1, "entries are applied in order");
      const command = entry.kind === "level" ? this.#applyLevel(entry) : entry;
      if (command?.kind === "command") results.push(this.#applyCommand(command, open(command)));
      else this.#requests.advance(entry.index, 0);
      if (beginsHistory(entry, this.#position)) this.#beginHistory(entry);
      this.#forks = recordTerm(this.#forks, entry, this.#position);
      this.#position = { index: entry.index, term: entry.term };
    }
    if (this.#pending.count >= ROW_COMMANDS_MIN) this.flushRow();
    return results;
  }

  /** A write that bypasses the log. Its records get the applied index as their version. */
  write(prepare: (rules: Rules, version: number) => Prepared): Outcome {
    const prepared = prepare(this.#rules, this.#position.index);
    if (prepared.outcome.ok) prepared.commit(this.#digest);
    return prepared.outcome;
  }

  setPosition(position: Position): void {
    this.#position = position;
    this.#changesFrom = position.index;
  }

  /** Replaces the digest and counts with values recomputed from the data. */
  recount(shards: readonly number[], counts: Counts): void {
    this.#digest.setShards(shards);
    this.#rules.counts = counts;
  }

  /** Records that the effects up to this index are no longer stored. */
  discardChanges(upTo: number): void {
    this.#changesFrom = Math.max(this.#changesFrom, upTo);
  }

  /** Discards the idempotency cache and the change stream up to the current position. */
  discardHistory(): void {
    this.#changesFrom = this.#position.index;
    this.#requests.clear();
  }

  #beginHistory({ index, term }: Position): void {
    this.#histories = [...this.#histories, { first: index, term }].slice(-HISTORIES_MAX);
  }

  /**
   * Applies an entry that raises the format level. A level at or below the current one is ignored.
   * @returns the command embedded in the entry, if any
   */
  #applyLevel(entry: Entry): Entry | undefined {
    const raised = decodeLevel(entry.payload);
    if (raised === undefined) return undefined;
    const { level } = this.#rules;
    if (level !== undefined && raised.level > level) {
      if (raised.level > LEVEL_NEWEST) {
        throw new StateMachineError(
          "STORAGE_FAILED",
          `entry ${entry.index} raises the format to level ${raised.level}, this program applies up to level ${LEVEL_NEWEST}; start the newer version`,
        );
      }
      this.#rules.level = raised.level;
    }
    return raised.command && { ...entry, kind: "command", payload: raised.command };
  }

  #parse({ payload }: Entry): ParsedEntry {
    const envelope = decodeEnvelope(payload);
    return { envelope, command: { prepare: (index) => this.#rules.prepare(envelope, index) } };
  }

  #applyCommand({ index }: Entry, { envelope, command }: ParsedEntry): ApplyResult {
    const { level = 0 } = this.#rules;
    const verdict = this.#duplicates.check(index, envelope, level);
    if (verdict !== undefined && "ok" in verdict) {
      this.#requests.advance(index, 0);
      return verdict;
    }
    const { requestId, timestampMs, refusal = verdict?.refusal, data } = envelope;
    this.#endStage(data.length);
    const prepared = refusal === undefined ? command.prepare(index) : refusedCommand(refusal);
    const { outcome } = prepared;
    const effects = prepared.lazyEffects ?? prepared.effects;
    // Flush the buffer first if it would grow too large: one command's JSON alone can approach
    // JavaScript's maximum string length.
    if (this.#pending.chars + effects.length > ROW_CHARS_MAX) this.flushRow();
    const key = verdict ? settle(verdict, outcome.ok) : requestId;
    const hasChecksum = outcome.ok && requestId !== "" && isFeatureEnabled("requestSums", level);
    const request = hasChecksum ? requestChecksum(envelope) : undefined;
    this.#pending.add(index, timestampMs, key, storedOutcomeJson(prepared, request), effects);
    this.#endStage(effects.length);
    if (outcome.ok) prepared.commit(this.#digest);
    this.#endStage(effects.length);
    if (this.#pending.chars > ROW_CHARS_MAX) {
      this.flushRow();
      this.#endStage(effects.length);
    }
    this.#requests.advance(index, timestampMs);
    if (key !== "") this.#requests.add(key, index);
    if (outcome.ok) return { index, replayed: false, ok: true, value: outcome.value };
    return { index, replayed: false, ok: false, code: outcome.code, message: outcome.message };
  }

  #endStage(bytes: number): void {
    if (bytes >= LARGE_COMMAND_BYTES) this.onLargeStage?.(bytes);
  }

  /** Looks a request id up in the idempotency cache, as the next log entry would. */
  findRequest(requestId: string): CachedRequest | undefined {
    const index = this.#requests.find(requestId, this.position.index + 1);
    if (index !== undefined) return { ...this.#cachedOutcome(index), index };
    const archivedUntilMs = this.archive.expiryOf(requestId);
    if (archivedUntilMs === undefined) return undefined;
    return { ok: false, ...ARCHIVED, index: this.position.index, archivedUntilMs };
  }

  #cachedOutcome(index: number): StoredOutcome {
    const found = this.#findApplied(index);
    invariant(found !== undefined, "a cached request has an applied row");
    return found.outcome();
  }

  /** @returns undefined if the entry is not a command, or its result is no longer retained */
  #findApplied(
    index: number,
  ): { readonly requestId: string; outcome(): StoredOutcome } | undefined {
    if (this.#pending.firstIndex <= index) this.flushRow();
    const row = this.#rows.appliedRow(index);
    if (row === undefined) return undefined;
    const requests: (number | string)[] = JSON.parse(row.requests);
    let at = 0;
    while (at * 3 < requests.length && requests[at * 3] !== index) at += 1;
    if (at * 3 >= requests.length) return undefined;
    return {
      requestId: requests[at * 3 + 2] as string,
      outcome: () => (JSON.parse(row.results) as StoredOutcome[])[at] as StoredOutcome,
    };
  }

  /** Writes the buffered results of small batches as one row of the `applied` table. */
  flushRow(): void {
    const row = this.#pending.take();
    if (row !== undefined) this.#rows.appendApplied(row);
  }
}

/** @returns undefined if a command cannot yield, or the batch is too large for slices */
function toSliced(
  parsed: readonly ParsedEntry<ParsedCommand>[],
): ParsedEntry<SlicedCommand>[] | undefined {
  const sliced: ParsedEntry<SlicedCommand>[] = [];
  let [steps, bytes] = [0, 0];
  for (const { envelope, command: unsliced } of parsed) {
    const command = unsliced.sliced?.();
    if (command === undefined) return undefined;
    steps += command.cost;
    bytes += envelope.data.length + expandedBytes(envelope.data);
    sliced.push({ envelope, command });
  }
  return steps <= SLICED_COST_MAX && bytes <= SLICED_BYTES_MAX ? sliced : undefined;
}

function isShort(parsed: readonly ParsedEntry<ParsedCommand>[]): boolean {
  let steps = 0;
  for (const { envelope, command } of parsed) {
    steps += command.cost() + expandedBytes(envelope.data) / BYTES_PER_STEP;
    if (steps > SHORT_COST_MAX) return false;
  }
  return true;
}

const EXPIRED: Refusal = {
  code: "CONFLICT",
  message:
    "request id expired: it was made before the oldest request that is remembered, so whether it was applied is not known; look before you write again with a new id",
};

/** Serializes a command's outcome and request checksum as JSON, for the `applied` table. */
function storedOutcomeJson({ outcome, valueText }: Prepared, request: number | undefined): string {
  const end = request === undefined ? "}" : `,"request":${request}}`;
  if (valueText !== undefined) return `{"ok":true,"value":${valueText}${end}`;
  return `${JSON.stringify(outcome).slice(0, -1)}${end}`;
}

/** Accumulates a batch's commands as JSON, so that one insert stores them all. */
class RowBuilder {
  #requests = "";
  #results = "";
  #effects = "";
  /** Those of the last command, which follow `#effects`. */
  #lazyEffects: LazyEffects | undefined;
  count = 0;
  firstIndex = Number.POSITIVE_INFINITY;
  #lastIndex = 0;
  chars = 0;

  add(
    index: number,
    timestampMs: number,
    key: string,
    outcome: string,
    effects: string | LazyEffects,
  ): void {
    if (this.count === 0) this.firstIndex = index;
    this.#lastIndex = index;
    const before = this.count === 0 ? "[" : ",";
    this.#requests += `${before}${index},${timestampMs},${quoted(key)}`;
    this.#results += before + outcome;
    this.#effects += (this.#lazyEffects?.text() ?? "") + before;
    this.#lazyEffects = undefined;
    if (typeof effects === "string") this.#effects += effects;
    else this.#lazyEffects = effects;
    this.count += 1;
    this.chars += effects.length;
  }

  take(): AppliedRow | undefined {
    if (this.count === 0) return undefined;
    const row = {
      firstIndex: this.firstIndex,
      lastIndex: this.#lastIndex,
      requests: `${this.#requests}]`,
      results: `${this.#results}]`,
      effects: `${this.#effects}${this.#lazyEffects?.text() ?? ""}]`,
    };
    this.#requests = "";
    this.#results = "";
    this.#effects = "";
    this.#lazyEffects = undefined;
    this.firstIndex = Number.POSITIVE_INFINITY;
    this.count = 0;
    this.chars = 0;
    return row;
  }
}

function* requestsOf(rows: Iterable<AppliedRow>) {
  for (const row of rows) {
    const flat: (number | string)[] = JSON.parse(row.requests);
    for (let i = 0; i + 2 < flat.length; i += 3) {
      yield {
        index: flat[i] as number,
        timestampMs: flat[i + 1] as number,
        requestId: flat[i + 2] as string,
      };
    }
  }
}

export function toPosition(index: number, term: number): Position {
  return { index: toLogIndex(index), term: toTerm(term) };
}
