import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.js";
import type { LogLevel } from "../../runtime/index.js";
import type { Acknowledgeable } from "../core/state.js";
import type { ReplicationError } from "../errors.js";
import type { TimelineCause } from "../history/index.js";
import type { ContentCheck, Entry } from "../ports/index.js";
import type { Divergence, Health, ReadLevel, ReplicatorEvent } from "../replicator.js";
import type { Core, CoreView, Input } from "./effects.js";
import type { LatencyMinute } from "./latency-history.js";
import type { TicketBook, Write } from "./tickets.js";

/**
 * Completes a read with the log position that must be applied before the read runs, or with an
 * error.
 */
export type SettleRead = (outcome: Position | ReplicationError) => void;
export type SettleAdminCommand = (outcome: JsonValue | ReplicationError) => void;

/** The services that a node provides to its replication mode, such as Raft or hot standby. */
export interface ModeHost<State, I> {
  readonly tickets: TicketBook;
  input(input: Input | I): void;
  /**
   * Proposes writes to this node's core, subject to the check for free disk space. The core is the
   * mode's protocol logic: it performs no I/O and handles one input (a message, timer tick or
   * request) at a time.
   */
  append(writes: readonly Write[]): void;
  state(): State;
  view(): CoreView;
  applied(): Position;
  /** How much longer writes may be delayed by large entries ahead of them. */
  graceMs(): number;
  health(): Health;
  /** Per-minute latencies of the last hour. */
  latencyHistory(): readonly LatencyMinute[];
  /** Reports that the mode restored a snapshot. Call only with no apply in flight. */
  restored(position: Position): void;
  /**
   * Runs `work`. Until it ends, committed entries are applied at once, although a non-leader
   * normally delays them to form larger batches (DR-13).
   */
  withImmediateApply<T>(work: () => Promise<T>): Promise<T>;
  /** Runs `body` with the core paused: the core handles no input until `body` has finished. */
  exclusively(body: () => Promise<void>): Promise<void>;
  /** Passes another node's request to this node's write gate. */
  coordinate(request: JsonValue): Promise<JsonValue | ReplicationError>;
  /** Passes another member's request to this node's client. */
  serveMember(request: MemberRequest): Promise<JsonValue>;
  /** HI-9: returns a peer that is known to have committed entries which this node lacks. */
  peerAhead(): NodeId | undefined;
  /** Emits an event to this node's listeners. */
  emit(event: ReplicatorEvent): void;
  /** Fails the node: nothing more is acknowledged, and the process must exit. */
  fail(error: unknown): void;
}

/** The mode-specific part of the health report. */
export type ModeHealth = Pick<Health, "address" | "leaderAddr" | "peers" | "lagMs"> &
  Partial<Pick<Health, "region" | "regions" | "state" | "reason" | "healthy" | "catchingUp">>;

/** A request about state that is not replicated, from another member. */
export type MemberRequest = { readonly topic: string; readonly body: string };

/** An action of the admin API with its arguments. */
export interface AdminCommand {
  readonly action: string;
  readonly args: { readonly [name: string]: JsonValue };
}

/**
 * Connects a replication mode to the node that runs it. The node calls `bind` once, passes the
 * result of `recovered` to the core, and calls `started` when the core is ready. `carryOut`
 * performs the I/O that the core requests while it handles an input. The methods for client
 * requests are called between inputs.
 */
export interface Mode<State, I, E> {
  readonly core: Core<State, I, E>;
  bind(host: ModeHost<State, I>): void;
  /** Builds the core's first input, which carries the state recovered from disk at startup. */
  recovered(applied: Position): I;
  /** Starts communicating with peers. Rejects if the mode cannot serve. */
  started(): Promise<void>;
  /** The node has failed, and settles no further write. */
  failed?(error: Error): void;
  carryOut(effect: E): void;
  /** Routes writes from this node's clients to the leader. */
  propose(writes: readonly Write[]): void;
  /**
   * The pending writes that are acknowledged as soon as this node has applied them, given that the
   * entries up to `upTo` are committed and about to be applied.
   */
  acknowledgedOnApply?(upTo: LogIndex): Acknowledgeable | undefined;
  /** Adds details that only the mode knows to an error from the core. */
  explain?(refusal: ReplicationError): ReplicationError;
  /**
   * Determines the log position that must be applied before a read at this consistency level may
   * run, and passes it to `settle`.
   * @param key - the key that is read, for a single-key read
   */
  read(level: ReadLevel, key: string | undefined, settle: SettleRead): void;
  /**
   * True if this node may serve reads at `LEADER` under its lease for at least `durationMs`.
   * Only Raft has such a lease.
   */
  isReadable?(durationMs: number): boolean;
  /**
   * Called after the core has handled one or more inputs. The applied log index may have advanced.
   */
  stepped?(): void;
  /**
   * Called when a verification marker (a log entry at which replicas are compared) was applied.
   * Later entries wait until the promise resolves. A rejection is fatal to the node.
   */
  atMarker?(marker: Entry): Promise<void>;
  /**
   * Called with the result of an integrity check when this node has corruption that it cannot
   * repair locally, and with undefined once the corruption is gone.
   */
  damaged?(found: ContentCheck | undefined): void;
  /**
   * Describes a state machine bug that replica verification found, such as nondeterministic apply.
   * The node is not ready while one is reported.
   */
  defect?(): string | undefined;
  divergence?(): Divergence | undefined;
  /** Why this node became the leader that appends `first`. Defaults to `election`. */
  timelineCause?(first: Entry): TimelineCause;
  /** HI-10: gives up a side of a fork that holds no write. Only a pair can. */
  yieldTo?(peer: NodeId): void;
  /** Requests a leadership transfer because this leader's state machine is stalled. */
  abdicate?(): void;
  order(command: AdminCommand, settle: SettleAdminCommand): void;
  /**
   * Sends a request to the write gate of the leader.
   * @returns undefined if this node is the leader, or no leader is known
   */
  coordinate?(
    request: JsonValue,
    timeoutMs: number,
  ): Promise<JsonValue | ReplicationError> | undefined;
  describe(note: string): { readonly level: LogLevel; readonly text: string };
  /** Called for each protocol event that the core reports, after the event is logged. */
  noted?(note: string, reason: string): void;
  health(): ModeHealth;
  /**
   * Called before compaction up to `upTo`, to save state that only the log holds.
   * @returns the index up to which the log may be compacted
   */
  beforeCompaction(upTo: LogIndex): Promise<LogIndex>;
  cut(base: Position): void;
  /**
   * Waits for the leadership transfer of a stopping node, if any. Called after the core has
   * received the `stop` input.
   */
  leaving(): Promise<void>;
  /** Closes the mode, starting with its peer connections. Idempotent. */
  close(): Promise<void>;
}
