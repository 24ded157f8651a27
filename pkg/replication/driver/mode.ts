import type { JsonValue, LogIndex, Position } from "../../base/index.js";
import type { LogLevel } from "../../runtime/index.js";
import type { ReplicationError } from "../errors.js";
import type { ContentCheck, Entry } from "../ports/index.js";
import type { Health, ReadLevel, ReplicatorEvent } from "../replicator.js";
import type { Core, CoreView, Input } from "./effects.js";
import type { PaceMinute } from "./pace.js";
import type { TicketBook, Write } from "./tickets.js";

/** Ends a read with the position that it must see. */
export type SettleRead = (outcome: Position | ReplicationError) => void;
export type SettleOrder = (outcome: JsonValue | ReplicationError) => void;

/** What a node lets its mode do. */
export interface ModeHost<State, I> {
  readonly tickets: TicketBook;
  input(input: Input | I): void;
  /** Into this node's core, as far as the disk has room. */
  append(writes: readonly Write[]): void;
  state(): State;
  view(): CoreView;
  applied(): Position;
  health(): Health;
  /** Of the last hour. */
  pace(): readonly PaceMinute[];
  /** The mode has replaced the state; only while no apply is under way. */
  restored(position: Position): void;
  /** Applies what is committed at once, until `work` has ended (DR-13). */
  applyingAtOnce<T>(work: () => Promise<T>): Promise<T>;
  /** Runs `body` between two steps of the core. */
  exclusively(body: () => Promise<void>): Promise<void>;
  /** Tells whoever listens to this node's events. */
  tell(event: ReplicatorEvent): void;
  /** Nothing more is acknowledged; the process must end. */
  fail(error: unknown): void;
}

/** What the health page says beyond what every node knows of itself. */
export type ModeHealth = Pick<Health, "address" | "leaderAddr" | "peers" | "lagMs"> &
  Partial<Pick<Health, "region" | "regions" | "reason" | "healthy" | "catchingUp">>;

/** What an operator asks of a node: an action of the admin API with its arguments. */
export interface Order {
  readonly action: string;
  readonly args: { readonly [name: string]: JsonValue };
}

/**
 * How a mode is bound to the node that runs it. The node calls `bind` once, then feeds
 * `recovered` to the core, then `started` once the core serves. Calls never overlap a step, but for
 * `carryOut`, which comes from inside one.
 */
export interface Mode<State, I, E> {
  readonly core: Core<State, I, E>;
  bind(host: ModeHost<State, I>): void;
  /** The first input: what the disk held. */
  recovered(applied: Position): I;
  /** From here on peers may be talked to. Rejects when the mode cannot serve at all. */
  started(): Promise<void>;
  carryOut(effect: E): void;
  /** Writes of this node's clients, for whichever node leads. */
  propose(writes: readonly Write[]): void;
  /** Adds to a refusal of the core what the core does not know. */
  explain?(refusal: ReplicationError): ReplicationError;
  /** @param key - the one thing that the read looks at, if it is one */
  read(level: ReadLevel, key: string | undefined, settle: SettleRead): void;
  /** Inputs have been handled, and something may have been applied. */
  stepped?(): void;
  /**
   * A marker was applied: state machine and log stand exactly there until the promise resolves.
   * Never rejects but for what must end the node.
   */
  atMarker?(marker: Entry): Promise<void>;
  /** Data on this node's disk is damaged and cannot be put right here; undefined: not any more. */
  damaged?(found: ContentCheck | undefined): void;
  /** A defect of the state machine that verification found; the node is not ready while it has one. */
  defect?(): string | undefined;
  /** The state machine is stalled on this leader: another node should lead. */
  abdicate?(): void;
  order(order: Order, settle: SettleOrder): void;
  describe(note: string): { readonly level: LogLevel; readonly text: string };
  /** The core noted that; after it is in the log of the program. */
  noted?(note: string, reason: string): void;
  health(): ModeHealth;
  /**
   * The log is about to be cut up to the index; what only it held must be kept elsewhere first.
   * @returns how far it may be cut
   */
  beforeCut(upTo: LogIndex): Promise<LogIndex>;
  cut(base: Position): void;
  /** Hands over what can be handed over; called after `stop` was fed to the core. */
  leaving(): Promise<void>;
  /** Peers first. Idempotent. */
  close(): Promise<void>;
}
