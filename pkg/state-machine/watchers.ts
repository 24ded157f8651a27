import type { JsonValue, Position } from "../base/index.ts";
import { IdleStreams } from "../replication/client/idle-streams.ts";
import type { AnyReplicator } from "../replication/client/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import { READ_RULES } from "../replication/options/call-options.ts";
import { OptionChecker } from "../replication/options/checker.ts";
import { FUNCTION } from "../replication/options/rules.ts";
import type { Entry } from "../replication/ports/entry.ts";
import { decodeLevel } from "../replication/ports/format-level.ts";
import type { AnyBookmark, Replicator } from "../replication/replicator.ts";
import type { Logger, Timers } from "../runtime/index.ts";
import type { CommandFeed } from "./command-feed.ts";
import { type DecodedEntry, decodeLoggedCommand } from "./decode-entry.ts";

/** A place in the log. Receipts and watch events have these fields. */
interface Cursor {
  readonly index: number;
  readonly term: number;
  readonly timeline?: string | undefined;
}

export interface WatchOptions<State, View> {
  /** Resumes after this event or bookmark. Default: the stream begins at the current state. */
  readonly after?: AnyBookmark | undefined;
  /**
   * Computes the `state` of reset events, at exactly their position. With it, a stream without
   * `after` begins with a reset. It must be synchronous, and must copy what it returns.
   */
  readonly read?: ((state: State) => View) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * `start`: the stream begins. `snapshot`: a snapshot replaced the state. `behind`: the commands
 * after the last event are no longer retained. `history`: that event was lost in a failover or
 * restore. `migration`: a new version changed the state; only streams with `read` get it.
 */
type ResetReason = "start" | "snapshot" | "behind" | "history" | "migration";

export type WatchEvent<Command, Result, View = undefined> = Cursor &
  (
    | {
        readonly kind: "command";
        readonly timestampMs: number;
        readonly requestId: string;
        readonly command: Command;
        readonly result: Result;
      }
    /** Commands were missed: discard what was derived from earlier events. */
    | { readonly kind: "reset"; readonly reason: ResetReason; readonly state: View }
  );

/** Converts a state machine's entries and results to what its users see. */
export interface WatchCodec<State, Command, Result> {
  /** Runs `read` on the state. A state that another thread writes may be ahead of the feed. */
  read<View>(read: (state: State) => View): { readonly view: View; readonly position?: Position };
  /** Defined while the state cannot be read. */
  unavailable?(): Promise<void> | undefined;
  /** @returns undefined for a command that watchers do not see */
  command(entry: DecodedEntry, value: JsonValue | undefined): Command | undefined;
  /** Further fields of the command's event. */
  fields?: ((command: Command) => object) | undefined;
  result(value: JsonValue, command: Command): Result;
}

type CheckedOptions<State, View> = WatchOptions<State, View> & { readonly after?: Cursor };

export const WATCH_OPTIONS = new OptionChecker<WatchOptions<never, unknown>>({
  after: READ_RULES.after,
  read: FUNCTION,
  signal: READ_RULES.signal,
});

/** SM-22: the `watch` streams of one node. */
export class Watchers {
  readonly replicator: Replicator;
  readonly feed: CommandFeed;
  readonly idle: IdleStreams;
  failure: ReplicationError | undefined;
  readonly #logger: Logger;

  constructor(replicator: AnyReplicator, feed: CommandFeed, logger: Logger, timers: Timers) {
    this.#logger = logger;
    this.idle = new IdleStreams(replicator, timers, replicator.readLevel);
    this.replicator = replicator;
    this.feed = feed;
    replicator.onEvent((event) => {
      if (event.kind !== "state") return;
      if (event.state === "stopping") this.idle.close();
      if (event.state !== "failed") return;
      this.failure = new ReplicationError("STORAGE_FAILED", `the node stopped: ${event.reason}`);
      feed.close();
    });
  }

  open<State, Command, Result, View>(
    options: WatchOptions<State, View>,
    codec: WatchCodec<State, Command, Result>,
  ): AsyncIterableIterator<WatchEvent<Command, Result, View>> {
    const checked = WATCH_OPTIONS.check(options, this.#logger) as CheckedOptions<State, View>;
    return new Watcher(this, checked, codec);
  }
}

class Watcher<State, Command, Result, View>
  implements AsyncIterableIterator<WatchEvent<Command, Result, View>>
{
  readonly #node: Watchers;
  readonly #options: CheckedOptions<State, View>;
  readonly #codec: WatchCodec<State, Command, Result>;
  #cursor: Cursor;
  /** The feed's generation at the last event; undefined until the stream has found its start. */
  #generation: number | undefined;
  #isEnded = false;

  constructor(
    node: Watchers,
    options: CheckedOptions<State, View>,
    codec: WatchCodec<State, Command, Result>,
  ) {
    this.#node = node;
    this.#options = options;
    this.#codec = codec;
    this.#cursor = options.after ?? node.feed.position;
    if (!options.after && !options.read) this.#generation = node.feed.generation;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<WatchEvent<Command, Result, View>>> {
    const { feed } = this.#node;
    while (!this.#isEnded && !this.#options.signal?.aborted) {
      while (this.#codec.unavailable?.()) await this.#codec.unavailable();
      if (this.#node.failure !== undefined) throw this.#node.failure;
      const reason = this.#resetReason();
      if (reason !== undefined && feed.isClosed) break;
      const value = reason === undefined ? this.#nextCommand() : this.#reset(reason);
      if (value !== undefined) return { done: false, value };
      if (feed.isClosed) break;
      await this.#changed();
    }
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorReturnResult<undefined>> {
    this.#isEnded = true;
    for (const wake of this.#node.feed.listeners) wake();
    return { done: true, value: undefined };
  }

  #resetReason(): ResetReason | undefined {
    const { generation, completeAfter, position } = this.#node.feed;
    if (this.#generation === undefined && this.#options.after === undefined) return "start";
    if ((this.#generation ?? generation) !== generation) return "snapshot";
    if (this.#cursor.index < completeAfter) return "behind";
    if (this.#generation !== undefined) return undefined;
    if (this.#isOtherHistory()) return "history";
    if (this.#cursor.index <= position.index) this.#generation = generation;
    return undefined;
  }

  #isOtherHistory(): boolean {
    const { feed, replicator } = this.#node;
    const { index, term, timeline } = this.#cursor;
    if (index > feed.position.index) {
      // A follower may be lagging. A leader has every committed entry.
      return (term > 0 && term < feed.position.term) || replicator.isLeader();
    }
    const own = replicator.timelineOf?.({ index, term: 0 } as Position);
    if (timeline !== undefined && own !== undefined) return own !== timeline;
    // A log index alone cannot be checked.
    if (term === 0) return false;
    if (index < feed.base.index) return term > feed.base.term;
    return term !== (index === feed.base.index ? feed.base : feed.at(index).entry).term;
  }

  #reset(reason: ResetReason): WatchEvent<Command, Result, View> {
    const { feed } = this.#node;
    const read = this.#options.read && this.#codec.read(this.#options.read);
    const position = read?.position ?? feed.position;
    const state = read?.view as View;
    this.#cursor = position;
    this.#generation = feed.generation;
    return { kind: "reset", ...this.#toCursor(position), reason, state };
  }

  #nextCommand(): WatchEvent<Command, Result, View> | undefined {
    const { feed } = this.#node;
    if (this.#cursor.index < feed.base.index) this.#cursor = { ...feed.base };
    while (this.#cursor.index < feed.position.index) {
      const { entry, isApplied, value } = feed.at(this.#cursor.index + 1);
      this.#cursor = entry;
      if (this.#options.read && isMigration(entry)) {
        this.#isEnded = feed.isClosed;
        return feed.isClosed ? undefined : this.#reset("migration");
      }
      if (!isApplied) continue;
      const decoded = decodeLoggedCommand(entry) as DecodedEntry;
      const command = this.#codec.command(decoded, value);
      if (command === undefined) continue;
      const { timestampMs, requestId } = decoded;
      const result =
        value === undefined ? (undefined as Result) : this.#codec.result(value, command);
      return {
        kind: "command",
        ...this.#toCursor(entry),
        timestampMs,
        requestId,
        ...this.#codec.fields?.(command),
        command,
        result,
      };
    }
    return undefined;
  }

  #toCursor({ index, term }: Position): Cursor {
    const timeline = this.#node.replicator.timelineOf?.({ index, term });
    return timeline === undefined ? { index, term } : { index, term, timeline };
  }

  #changed(): Promise<void> {
    const { listeners } = this.#node.feed;
    const { signal } = this.#options;
    return new Promise((resolve, reject) => {
      const wake = (): void => {
        listeners.delete(wake);
        signal?.removeEventListener("abort", wake);
        endIdle();
        resolve();
      };
      const endIdle = this.#node.idle.add((error) => {
        this.#isEnded = true;
        reject(error);
        wake();
      });
      listeners.add(wake);
      signal?.addEventListener("abort", wake);
    });
  }
}

function isMigration({ kind, payload }: Entry): boolean {
  const raised = kind === "level" ? decodeLevel(payload) : undefined;
  return (raised?.version ?? 1) > 1;
}
