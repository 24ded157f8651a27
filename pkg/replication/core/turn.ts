import { invariant, type LogIndex, type NodeId } from "../../base/index.ts";
import type { Entry } from "../ports/index.ts";
import type { Effect, Step } from "./effects.ts";
import type { HeldMessage, LogState } from "./state.ts";

/**
 * The types that a replication mode (Raft or hot standby) supplies to the functions shared by all
 * cores. A core is a mode's protocol logic without I/O: each step handles one input and returns the
 * new state and a list of effects (I/O actions for the caller to perform).
 */
export interface CoreTypes {
  readonly state: LogState;
  readonly message: unknown;
  readonly effect: unknown;
  readonly note: string;
  readonly options: CoreOptions;
  readonly rules: CoreRules;
}

export interface CoreOptions {
  /**
   * Length of one logical clock tick in milliseconds, used only to format durations in log and
   * error messages. Defaults to `DEFAULT_TICK_MS`.
   */
  readonly tickMs?: number;
  readonly limits: {
    /**
     * Maximum number of outgoing messages held until a change of term or vote is durable. Further
     * ones are dropped, which the protocol tolerates like network loss.
     */
    readonly heldMessagesMax: number;
  };
}

export interface CoreRules {
  /** Whether outgoing messages must wait for a change of term or vote to become durable. */
  mustHold(isHardStatePending: boolean): boolean;
}

export type SharedCoreDeps<K extends CoreTypes> = Pick<K, "options" | "rules">;

type Mutable<State> = { -readonly [Key in keyof State]: State[Key] };

interface PersistRequest {
  entries: readonly Entry[];
  cutFrom: LogIndex | null;
  promise: boolean;
}

interface Addressed<Message> {
  readonly to: NodeId;
  readonly body: Message;
}

type Send<Message> = { readonly kind: "send" } & Addressed<Message>;

interface Note<Name extends string> {
  readonly kind: "note";
  readonly event: Name;
  readonly reason: string;
}

/** Allows only `push`, so that an array with a wider element type is assignable to it. */
interface Sink<Item> {
  push(item: Item): unknown;
}

/**
 * The working state of one step: `s`, a shallow copy of the core's state, and the effects collected
 * so far. Handlers may reassign the fields of `s`, but never mutate the objects in those fields.
 * `finishTurn` ends the step.
 */
export interface Turn<K extends CoreTypes> extends SharedCoreDeps<K> {
  readonly s: Mutable<K["state"]>;
  readonly persist: PersistRequest;
  readonly outbox: Addressed<K["message"]>[];
  readonly effects: K["effect"][];
  readonly notes: Note<K["note"]>[];
}

type SharedEffect = Extract<Effect, { kind: "persist" | "apply" | "answer" | "refuse" }>;
type LogNote = "writes_refused" | "writes_resumed";

/** The part of a `Turn` that the shared log functions use. */
export interface LogTurn {
  readonly s: Mutable<LogState>;
  readonly persist: PersistRequest;
  readonly effects: Sink<SharedEffect | { kind: "read_ready"; ticket: number; index: LogIndex }>;
  readonly notes: Sink<Note<LogNote>>;
}

/**
 * Creates the working state for one step of the core. @param s - a copy of the core's state,
 * because handlers assign its fields. Callers that only compute a read-only view may pass the
 * original.
 */
export function beginTurn<K extends CoreTypes>(deps: SharedCoreDeps<K>, s: K["state"]): Turn<K> {
  return {
    options: deps.options,
    rules: deps.rules,
    s,
    persist: { entries: [], cutFrom: null, promise: false },
    outbox: [],
    effects: [],
    notes: [],
  };
}

export function send<Message>(
  turn: { readonly outbox: Addressed<Message>[] },
  to: NodeId,
  body: NoInfer<Message>,
): void {
  turn.outbox.push({ to, body });
}

export function note<Name extends string>(
  turn: { readonly notes: Sink<Note<Name>> },
  event: NoInfer<Name>,
  reason: string,
): void {
  turn.notes.push({ kind: "note", event, reason });
}

export function refuse(
  turn: Pick<LogTurn, "effects">,
  tickets: readonly number[],
  code: Extract<Effect, { kind: "refuse" }>["code"],
  reason: string,
  hint?: string,
): void {
  if (tickets.length === 0) return;
  turn.effects.push({ kind: "refuse", tickets, code, reason, ...(hint && { hint }) });
}

export const DEFAULT_TICK_MS = 10;

/** Formats a number of ticks as seconds, for messages. */
export function inSeconds({ options }: { readonly options: CoreOptions }, ticks: number): string {
  const seconds = (ticks * (options.tickMs ?? DEFAULT_TICK_MS)) / 1000;
  return `${Number(seconds.toFixed(seconds < 10 ? 1 : 0))} s`;
}

/** The part of a `Turn` that is null except on the leader. */
interface Leading<Leadership> {
  readonly s: { lead: Leadership | null };
}

export function leadershipOf<Leadership>(turn: Leading<Leadership>): Leadership {
  invariant(turn.s.lead !== null, "leader state must exist on the leader");
  return turn.s.lead;
}

export function setLead<Leadership>(
  turn: Leading<Leadership>,
  change: Partial<NoInfer<Leadership>>,
): void {
  turn.s.lead = { ...leadershipOf(turn), ...change };
}

export function setPeer<Peer>(
  turn: Leading<{ readonly peers: ReadonlyMap<NodeId, Peer> }>,
  id: NodeId,
  change: Partial<NoInfer<Peer>>,
): void {
  const lead = leadershipOf(turn);
  const peer = lead.peers.get(id);
  if (peer === undefined) return;
  const peers = new Map<NodeId, Peer>();
  for (const [other, known] of lead.peers)
    peers.set(other, other === id ? { ...peer, ...change } : known);
  turn.s.lead = { ...lead, peers };
}

/**
 * Ends the step and returns the new state and the effects in execution order: the log write,
 * outgoing messages, other effects, then server log events.
 */
export function finishTurn<K extends CoreTypes>(
  turn: Turn<K>,
): Step<K["state"], SharedEffect | Send<K["message"]> | K["effect"] | Note<K["note"]>> {
  const s: Mutable<LogState> = turn.s;
  const persist = takePersist(turn);
  const effects: (SharedEffect | Send<K["message"]> | K["effect"] | Note<K["note"]>)[] =
    persist === undefined ? [] : [persist];
  if (turn.outbox.length > 0) {
    const promise = s.persists.findLast((pending) => pending.promise);
    const hold = turn.rules.mustHold(promise !== undefined);
    for (const { to, body } of turn.outbox) {
      if (!hold || promise === undefined) effects.push({ kind: "send", to, body });
      else if (s.held.length < turn.options.limits.heldMessagesMax) {
        s.held = [...s.held, { seq: promise.seq, to, body }];
      }
    }
  }
  for (const effect of turn.effects) effects.push(effect);
  for (const noted of turn.notes) effects.push(noted);
  return { state: turn.s, effects };
}

function takePersist(turn: {
  readonly s: Mutable<LogState>;
  readonly persist: PersistRequest;
}): SharedEffect | undefined {
  const { s, persist } = turn;
  const { entries, cutFrom, promise } = persist;
  if (entries.length === 0 && cutFrom === null && !promise) return undefined;
  s.persistSeq += 1;
  const seq = s.persistSeq;
  s.persists = [...s.persists, { seq, last: s.log.last, promise, at: s.now }];
  const effect = { kind: "persist" as const, seq, hard: s.hard, entries };
  return cutFrom === null ? effect : { ...effect, truncateFrom: cutFrom };
}

/** Sends the held messages whose term and vote are now durable. */
export function releaseHeld<Message>(turn: {
  readonly s: { held: readonly HeldMessage<Message>[]; readonly persistedSeq: number };
  readonly effects: Sink<Send<Message>>;
}): void {
  const { s } = turn;
  if (s.held.length === 0) return;
  const ready = s.held.filter((message) => message.seq <= s.persistedSeq);
  if (ready.length === 0) return;
  s.held = s.held.filter((message) => message.seq > s.persistedSeq);
  for (const { to, body } of ready) turn.effects.push({ kind: "send", to, body });
}
