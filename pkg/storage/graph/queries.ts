import {
  belongsToHistory,
  isLost,
  type LogIndex,
  NO_POSITION,
  type Position,
  recordedTermAt,
  toLogIndex,
  toTerm,
} from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { AppliedRow, EngineState } from "../apply/state-engine.ts";
import { canonicalText } from "../canonical.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import type { Change, EdgeQuery, Effect, GraphReader, NodeQuery, Page, PageSize } from "./graph.ts";
import type { EdgeRecord, NodeRecord } from "./records.ts";

/** @throws ReplicationError `INVALID` unless `limit` is an integer from 1 to `pageMax` */
export function checkLimit(limit: number): void {
  if (Number.isInteger(limit) && limit >= 1 && limit <= STORAGE_LIMITS.pageMax) return;
  throw new ReplicationError("INVALID", `limit must be from 1 to ${STORAGE_LIMITS.pageMax}`, {
    field: "limit",
  });
}

/** The JSON of an entity besides its id and properties. */
const ENTITY_CHARS = 48;

/** @throws ReplicationError `TOO_LARGE` if a read needs more memory than its caller has reserved */
export function checkChars(chars: number, charsMax = Infinity): void {
  if (chars > charsMax)
    throw new ReplicationError("TOO_LARGE", `the result exceeds ${charsMax} characters`);
}

/** @throws ReplicationError `INVALID` if a caller has omitted the position, or not awaited it */
export function checkPosition(atLeast: Position): void {
  if (typeof atLeast?.index === "number") return;
  throw new ReplicationError("INVALID", "a read of the storage needs a log position", {
    field: "atLeast",
    hint: "pass await replicator.read(), as in storage.getNode(id, await replicator.read())",
  });
}

/** @throws ReplicationError `LAGGING` if `atLeast` has not been applied yet */
export function checkApplied(applied: Position, atLeast: Position): void {
  checkPosition(atLeast);
  if (applied.index >= atLeast.index) return;
  throw new ReplicationError(
    "LAGGING",
    `the read requires entry ${atLeast.index}, but only entry ${applied.index} is applied`,
  );
}

/**
 * Converts a disk-full error to a retryable `LAGGING` error. A read must first commit the applied
 * entries, which fails on a full disk: they are safe in the log, but not readable yet. Returns any
 * other error unchanged.
 */
export function toLaggingError(error: unknown, atLeast: Position): unknown {
  if (!(error instanceof StateMachineError && error.code === "STORAGE_FULL")) return error;
  return new ReplicationError(
    "LAGGING",
    `entry ${atLeast.index} is in the log, but cannot be read while the disk is full`,
    { retryAfterMs: 1_000, hint: "free disk space, or read with consistency=ONE and no bookmark" },
    { cause: error },
  );
}

/** Decodes a cursor to the last id of the previous page; empty for the first page. */
export function decodeCursor(cursor: string | undefined): string {
  if (cursor === undefined || cursor === "") return "";
  const id = Buffer.from(cursor, "base64url").toString("utf8");
  if (encodeCursor(id) === cursor) return id;
  throw invalidCursor();
}

export function invalidCursor(): ReplicationError {
  return new ReplicationError("INVALID", "the cursor does not belong to this query", {
    field: "cursor",
    hint: "start again without a cursor",
  });
}

function encodeCursor(id: string): string {
  return Buffer.from(id).toString("base64url");
}

/** @param found - up to `limit + 1` items in order; the extra item indicates another page */
export function toPage<T>(found: readonly Identified<T>[], limit: number): Page<T> {
  const items = found.slice(0, limit).map(({ item }) => item);
  const last = found.length > limit ? found[limit - 1] : undefined;
  return last === undefined ? { items } : { items, cursor: encodeCursor(last.id) };
}

export interface Identified<T> {
  readonly id: string;
  readonly item: T;
}

/**
 * Builds one page of results. The page ends early at `pageCharsMax` characters, because callers
 * cannot know the item sizes when they choose a limit.
 * @param found - the matching records in order; consumed only as far as the page needs
 */
export function takePage<R extends { readonly id: string; readonly properties: string }, T>(
  found: Iterable<R>,
  { limit, charsMax }: PageSize,
  toItem: (record: R) => T,
): Page<T> {
  const taken: R[] = [];
  let chars = 0;
  let otherChars = 0;
  for (const record of found) {
    const last = taken.at(-1);
    chars += record.properties.length;
    if (last !== undefined && (taken.length === limit || chars > STORAGE_LIMITS.pageCharsMax)) {
      return { items: taken.map(toItem), cursor: encodeCursor(last.id) };
    }
    otherChars += record.id.length + ENTITY_CHARS;
    checkChars(chars + otherChars, charsMax);
    taken.push(record);
  }
  return { items: taken.map(toItem) };
}

/** Compiles the query's `where` conditions to a predicate. */
export function matcherOf(query: NodeQuery): (node: NodeRecord) => boolean {
  const wanted = (query.where ?? []).map(({ property, value, or = value }) => {
    return [property, canonicalText(value), canonicalText(or)] as const;
  });
  if (wanted.length === 0) return () => true;
  return (node) => {
    const properties = JSON.parse(node.properties);
    return wanted.every(([property, ...texts]) => {
      if (!Object.hasOwn(properties, property)) return false;
      return texts.includes(canonicalText(properties[property]));
    });
  };
}

export function matchesEdge(edge: EdgeRecord, query: EdgeQuery): boolean {
  if (query.type !== undefined && edge.type !== query.type) return false;
  if (query.direction === "out") return edge.from === query.nodeId;
  if (query.direction === "in") return edge.to === query.nodeId;
  return edge.from === query.nodeId || edge.to === query.nodeId;
}

/**
 * Returns the log index at or below which the change stream is no longer retained. The index
 * depends only on the log, so all replicas agree on it.
 */
export function changesFloor(
  { position, changesFrom }: Pick<ChangesState, "position" | "changesFrom">,
  window: number,
): number {
  return Math.max(changesFrom, position.index - window, 0);
}

/**
 * Checks that a bookmark belongs to this store's timeline.
 * @param after - the client's bookmark
 * @param at - the position of the read
 * @throws ReplicationError `INVALID` for a bookmark from another history
 */
export async function checkBookmark(
  storage: Pick<GraphReader, "histories" | "forks">,
  after: Position | undefined,
  at: Position,
): Promise<void> {
  // A restore always starts a new term, so a bookmark from the current term is in this history.
  if (after === undefined || after.index === 0 || after.term === at.term) return;
  await checkNotLost(storage, after, at);
  if (belongsToHistory(after, (await storage.histories?.(at)) ?? [])) return;
  throw invalidBookmark(after, "from before this store was restored");
}

/**
 * Checks that the entry named by a client's bookmark survived every failover. Reads also call this
 * before waiting for the entry, because a lost one may lie beyond the end of the log.
 * @throws ReplicationError `INVALID` if the bookmarked entry was lost in a failover
 */
export async function checkNotLost(
  storage: Pick<GraphReader, "forks">,
  after: Position | undefined,
  at: Position = NO_POSITION,
): Promise<void> {
  if (after === undefined || !isLost(after, (await storage.forks?.(at)) ?? [])) return;
  throw invalidBookmark(after, "which was lost in a failover");
}

function invalidBookmark({ index }: Position, reason: string): ReplicationError {
  const message = `after: the bookmark refers to entry ${index}, ${reason}`;
  const hint = "read without the bookmark, and continue with the one in that response";
  return new ReplicationError("INVALID", message, { field: "after", hint });
}

/**
 * Passes a read barrier, and checks the client's bookmark against this store's history.
 * @throws ReplicationError `INVALID` for a bookmark that is lost or from another history
 */
export async function readAtBookmark<Level, Options extends { after?: Position | undefined }>(
  replicator: { mode(): string; read(level: Level, options: Options): Promise<Position> },
  storage: Pick<GraphReader, "histories" | "forks">,
  level: Level,
  options: Options,
): Promise<Position> {
  const { after } = options;
  // Only a pair loses entries while it runs. Other modes save this read of the store.
  if (replicator.mode() === "ha_standby") await checkNotLost(storage, after);
  let at: Position;
  try {
    at = await replicator.read(level, options);
  } catch (error) {
    if (error instanceof ReplicationError && error.code === "LAGGING")
      await checkNotLost(storage, after);
    throw error;
  }
  await checkBookmark(storage, after, at);
  return at;
}

/** The state machine metadata that a change stream read needs. */
export type ChangesState = Pick<EngineState, "position" | "changesFrom" | "histories" | "forks">;

/**
 * Validates the start position of a change stream read.
 * @param after - the position to resume after. An index without a term is valid only in a store
 * that was never restored.
 * @returns the index of `after`
 * @throws ReplicationError `COMPACTED` if `after` predates a restore, was lost in a failover or is
 * no longer retained
 */
export function checkAfter(
  after: LogIndex | Position,
  state: ChangesState | undefined,
  window: number,
): LogIndex {
  const at = typeof after === "number" ? { ...NO_POSITION, index: after } : after;
  const { position = NO_POSITION, changesFrom = 0, histories = [], forks = [] } = state ?? {};
  if (at.index > 0 && !belongsToHistory(at, histories)) throw otherHistoryError(at);
  if (isLost(after, forks)) throw lostInFailoverError(at);
  checkRetained(at.index, changesFloor({ position, changesFrom }, window));
  return at.index;
}

function otherHistoryError({ index, term }: Position): ReplicationError {
  const what = term === 0 ? `index ${index} may be` : `entry ${index} of term ${term} is`;
  return new ReplicationError(
    "COMPACTED",
    `after: ${what} from before this store was restored, so changes cannot resume there`,
    {
      field: "after",
      hint: "read the whole graph again and resume from that read's bookmark; then pass the bookmark of the last change, not its index",
    },
  );
}

function lostInFailoverError({ index }: Position): ReplicationError {
  return new ReplicationError(
    "COMPACTED",
    `after: entry ${index} was lost in a failover, so changes that were already delivered are undone`,
    { field: "after", hint: "read the whole graph again and resume from that read's bookmark" },
  );
}

function checkRetained(after: LogIndex, floor: number): void {
  if (after >= floor) return;
  throw new ReplicationError(
    "COMPACTED",
    `changes after ${after} are no longer retained; the oldest available follow entry ${floor}`,
    { hint: "read the whole graph again and resume from that read's bookmark" },
  );
}

/** @param rows - stored rows with changes above log index `after`, oldest first */
export function toChanges<E = Effect>(
  rows: Iterable<AppliedRow>,
  after: number,
  limit: number,
  { histories = [], forks = [] }: Pick<ChangesState, "histories" | "forks"> = {},
  charsMax = Infinity,
): Change<E>[] {
  const batchCharsMax = Math.min(charsMax, STORAGE_LIMITS.pageCharsMax);
  const termAt = (index: number) =>
    toTerm(
      recordedTermAt(index, forks) ??
        histories.findLast(({ first }) => first <= index)?.term ??
        NO_POSITION.term,
    );
  const changes: Change<E>[] = [];
  let chars = 0;
  for (const row of rows) {
    chars += row.effects.length;
    if (changes.length > 0 && chars > batchCharsMax) return changes;
    checkChars(row.effects.length, charsMax);
    const requests: (number | string)[] = JSON.parse(row.requests);
    const effects: (readonly E[])[] = JSON.parse(row.effects);
    for (let i = 0; i < effects.length; i += 1) {
      const index = requests[i * 3] as number;
      const list = effects[i] as readonly E[];
      if (index <= after || list.length === 0) continue;
      changes.push({
        index: toLogIndex(index),
        term: termAt(index),
        requestId: requests[i * 3 + 2] as string,
        effects: list,
      });
      if (changes.length === limit) return changes;
    }
    // The next row may be large too, so it is not read only to find that it does not fit.
    if (changes.length > 0 && chars > batchCharsMax) return changes;
  }
  return changes;
}
