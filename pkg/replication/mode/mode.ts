import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.ts";
import type { Core, CoreView, Input } from "../core/effects.ts";
import type { Acknowledgeable } from "../core/state.ts";
import { ReplicationError } from "../errors.ts";
import type { Divergence, Health } from "../health-types.ts";
import type { TimelineCause } from "../history/index.ts";
import type { ConflictEvent } from "../ports/conflict-events.ts";
import type { ContentCheck, Entry } from "../ports/index.ts";
import type { HealthProblem } from "../problem.ts";
import type { Mode as ModeName, ReadLevel, ReplicatorEvent } from "../replicator.ts";
import type { RequestName, RequestsWith } from "../requests.ts";
import type { EventTexts } from "./events.ts";
import type { LatencyMinute } from "./latency-history.ts";
import type { LogHold } from "./log-retention.ts";
import type { TicketBook, Write } from "./tickets.ts";
import type { WriteCondition, WriteQueue } from "./write-queue.ts";

/**
 * Completes a read with the log position that must be applied before the read runs, or with an
 * error.
 */
export type SettleRead = (outcome: Position | ReplicationError) => void;
export type AdminResult = JsonValue | ReplicationError;
export type SettleAdminCommand = (outcome: AdminResult) => void;

/** How long the caller of an admin command waits for its result. */
export interface AdminTimeout {
  readonly ms: number;
  /** False if the caller has chosen the timeout. */
  readonly isDefault: boolean;
}

/** The services that a node provides to its replication mode, such as Raft or hot standby. */
export interface ModeHost<State, I> {
  readonly mode: ModeName;
  readonly handlers: Handlers<RequestsWith<{ servedBy: "node" }>>;
  readonly tickets: TicketBook;
  input(input: Input | I): void;
  readonly queue: Pick<WriteQueue, "admit" | "advance">;
  /** Proposes writes to this node's core. They bypass the mode's conditions, but not the node's. */
  append(writes: readonly Write[]): void;
  state(): State;
  view(): CoreView;
  applied(): Position;
  /** How much longer writes may be delayed by large entries ahead of them. */
  graceMs(): number;
  /** Free disk space above the reserve; negative below it. */
  spareBytes(): number;
  health(): Health;
  /** Why this node could not serve clients as leader, as of the last housekeeping. */
  unready(): string | undefined;
  /** Per-minute latencies of the last hour. */
  latencyHistory(): readonly LatencyMinute[];
  /** The response to `log history`. */
  logHistory(): JsonValue;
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
  coordinate(request: JsonValue, from: NodeId): Promise<AdminResult>;
  /** See `WriteGate.beforeHandover`. Without such a gate, `handOver` is called at once. */
  beforeHandover(handOver: () => Promise<void>): void;
  /** Passes another member's request to this node's client. */
  serveMember(request: MemberRequest): Promise<JsonValue>;
  /** HI-9: returns a peer that is known to have committed entries which this node lacks. */
  peerAhead(): NodeId | undefined;
  /** HI-15: why a conflict of histories forbids this node to confirm another node's read. */
  isolation(): ReplicationError | undefined;
  /** The last other node that has written entries of this node's log. */
  otherWriter(): NodeId | undefined;
  emit(event: ReplicatorEvent | ConflictEvent): void;
  /** Fails the node: nothing more is acknowledged, and the process must exit. */
  fail(error: unknown): void;
}

/** What a mode provides for aborting a command that threw. */
export interface AbortHost {
  view(): CoreView;
  /** Proposes to this node's core, without forwarding. */
  append(write: Write): void;
  /** Applies the entries that were delayed to form a batch. */
  applyNow(): void;
  /** The other members. */
  members(): readonly NodeId[];
  request(to: NodeId, command: AdminCommand, timeoutMs: number): Promise<AdminResult>;
  /** Transfers leadership, although this node has not applied its log. */
  handOver(to: NodeId): void;
  /** Whether a received snapshot waits for the batches in flight to return. */
  isSnapshotWaiting(): boolean;
}

/** The mode-specific part of the health report. */
export type ModeHealth = Pick<Health, "address" | "leaderAddr" | "peers" | "lagMs"> &
  Partial<
    Pick<
      Health,
      "region" | "primaryRegion" | "regions" | "catchingUp" | "faultTolerance" | "taskLeaseMs"
    >
  > & {
    /** Those that `reportProblems` cannot derive from the other fields. */
    readonly problems: readonly HealthProblem[];
  };

/** A request about state that is not replicated, from another member. */
export type MemberRequest = { readonly topic: string; readonly body: string };

/** A request to a node, with its arguments. */
export interface AdminCommand {
  readonly action: RequestName;
  readonly args: { readonly [name: string]: JsonValue };
}

/** Validates the arguments of a request and executes it. It may return or throw its error. */
export type Handler = (
  args: AdminCommand["args"],
  isFromClient: boolean,
) => AdminResult | Promise<AdminResult>;
export type Handlers<Names extends RequestName> = Readonly<Record<Names, Handler>>;

/**
 * Connects a replication mode to the node that runs it. The node calls `bind` once, passes the
 * result of `recovered` to the core, and calls `started` when the core is ready. The methods for
 * client requests are called between inputs. The defaults suit a node without peers.
 */
export abstract class Mode<State, I, E> {
  abstract readonly core: Core<State, I, E>;
  abstract readonly events: EventTexts;
  #host: ModeHost<State, I> | undefined;

  bind(host: ModeHost<State, I>): void {
    this.#host = host;
  }

  protected get host(): ModeHost<State, I> {
    if (this.#host === undefined) throw new ReplicationError("NO_LEADER", "the node is starting");
    return this.#host;
  }

  /** Builds the core's first input, which carries the state recovered from disk at startup. */
  abstract recovered(applied: Position): I;
  /** Starts communicating with peers. Rejects if the mode cannot serve. */
  abstract started(): Promise<void>;
  /** Performs the I/O that the core requests while it handles an input. */
  abstract execute(effect: E): void;
  /** Routes writes from this node's clients to the leader. */
  abstract propose(writes: readonly Write[]): void;
  /** What the writes in the node's queue wait for, in order. Called once. */
  abstract conditions(): readonly WriteCondition[];
  /**
   * Determines the log position that must be applied before a read at this consistency level may
   * run, and passes it to `settle`.
   * @param key - the key that is read, for a single-key read
   */
  abstract read(level: ReadLevel, key: string | undefined, settle: SettleRead): void;
  /** Dispatches a request of this node's client. Never rejects. */
  abstract administer(command: AdminCommand, timeout: AdminTimeout): Promise<AdminResult>;
  abstract health(): ModeHealth;

  abortHost(): AbortHost {
    return {
      view: () => this.host.view(),
      append: (write) => this.host.append([write]),
      applyNow: () => void this.host.withImmediateApply(async () => {}),
      members: () => [],
      request: async (to) => new ReplicationError("NOT_FOUND", `${to} is not a member`),
      handOver: (to) => this.stepDown(to),
      isSnapshotWaiting: () => false,
    };
  }

  /** The node has failed, and settles no further write. */
  failed(_error: Error): void {}

  /**
   * The pending writes that are acknowledged as soon as this node has applied them, given that the
   * entries up to `upTo` are committed and about to be applied.
   */
  acknowledgedOnApply(_upTo: LogIndex): Acknowledgeable | undefined {
    return undefined;
  }

  /** True in a new deployment, until its leader has chosen the format level. */
  isLevelUndecided(): boolean {
    return false;
  }

  /** Adds details that only the mode knows to an error from the core. */
  explain(refusal: ReplicationError): ReplicationError {
    return refusal;
  }

  /** True if this node may serve reads at `LEADER` under a lease for at least `durationMs`. */
  isReadable(_durationMs: number): boolean {
    return false;
  }

  /** DR-18: true if a read at `ONE` needs only the applied position. */
  isLocallyReadable(): boolean {
    return true;
  }

  /** Called after the core has handled inputs. The applied log index may have advanced. */
  stepped(): void {}

  /**
   * Called when a verification marker was applied. Later entries wait until the promise resolves.
   * A rejection is fatal to the node.
   */
  async atMarker(_marker: Entry): Promise<void> {}

  /** Reports corruption that this node cannot repair locally, or undefined once it is gone. */
  setCorruption(_found: ContentCheck | undefined): void {}

  /**
   * Describes what keeps replica verification from repairing this node, such as nondeterministic
   * apply. The node is not ready meanwhile.
   */
  defect(): string | undefined {
    return undefined;
  }

  divergence(): Divergence | undefined {
    return undefined;
  }

  /** Why this node became the leader that appends `first`. */
  timelineCause(_first: Entry): TimelineCause {
    return "election";
  }

  /** HI-10: gives up a side of a fork that holds no write. Only a pair can. */
  yieldTo(_peer: NodeId): void {}

  /** HI-14: leaves a Raft group that a recovery has replaced, or ends that state. */
  setFenced(_isFenced: boolean): void {}

  /** Requests a leadership transfer because this leader's state machine is stalled. */
  stepDown(_to?: NodeId): void {}

  /** DR-20: the sync in flight is overdue. The core's next `persisted` input ends that. */
  syncOverdue(): void {}

  /** A sync of the log has completed after this many milliseconds. */
  synced(_ms: number): void {}

  /**
   * Sends a request to the write gate of the leader.
   * @returns undefined if this node is the leader, or no leader is known
   */
  coordinate(_request: JsonValue, _timeoutMs: number): Promise<AdminResult> | undefined {
    return undefined;
  }

  /** Whether this node's connection to another member is open. */
  isConnected(_node: NodeId): boolean {
    return false;
  }

  /** Refuses the writes of these calls that wait for an attempt. */
  expire(_calls: ReadonlySet<number>): void {}

  /** Called for each protocol event, after it is logged. */
  onEvent(_event: string, _reason: string): void {}

  /** The entries that compaction should keep for this mode. */
  logHolds(): readonly LogHold[] {
    return [];
  }

  /**
   * Called before compaction up to `upTo`, to save state that only the log holds.
   * @returns the index up to which the log may be compacted
   */
  async beforeCompaction(upTo: LogIndex): Promise<LogIndex> {
    return upTo;
  }

  compacted(_base: Position): void {}

  /** Waits for the leadership transfer, if any, that the core's `stop` input has begun. */
  async leaving(): Promise<void> {}

  /** Closes the mode, starting with its peer connections. Idempotent. */
  async close(): Promise<void> {}
}
