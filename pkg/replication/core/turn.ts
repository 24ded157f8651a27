import { invariant, type LogIndex, type NodeId } from "../../base/index.js";
import type { Effect, Step } from "../driver/effects.js";
import type { Entry } from "../ports/index.js";
import type { HeldMessage, LogState } from "./state.js";

/** What one mode's core is made of. */
export interface Kind {
  readonly state: LogState;
  readonly message: unknown;
  readonly effect: unknown;
  readonly note: string;
  readonly options: CoreOptions;
  readonly rules: CoreRules;
}

export interface CoreOptions {
  /** Milliseconds of a tick, for what people read; missing: those of the defaults. */
  readonly tickMs?: number;
  readonly limits: {
    /** Messages waiting for the disk; further ones are lost, as on a network. */
    readonly heldMessagesMax: number;
  };
}

export interface CoreRules {
  /** A message that makes or repeats a promise waits until the promise is durable. */
  mustHold(promiseUnderWay: boolean): boolean;
}

/** What one core is created with. */
export type CoreParts<K extends Kind> = Pick<K, "options" | "rules">;

type Draft<State> = { -readonly [Key in keyof State]: State[Key] };

interface Persisting {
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

/** A list that takes this and may take more. */
interface Taker<Item> {
  push(item: Item): unknown;
}

/**
 * One step under way: a private copy of the state, and what the step asks for. Handlers change
 * `s` field by field (never what a field holds) and the step ends with `finishTurn`.
 */
export interface Turn<K extends Kind> extends CoreParts<K> {
  readonly s: Draft<K["state"]>;
  readonly persist: Persisting;
  readonly outbox: Addressed<K["message"]>[];
  readonly effects: K["effect"][];
  readonly notes: Note<K["note"]>[];
}

type SharedEffect = Extract<Effect, { kind: "persist" | "apply" | "answer" | "refuse" }>;
type LogNote = "writes_refused" | "writes_resumed";

/** A step of any mode, as far as its log goes. */
export interface LogTurn {
  readonly s: Draft<LogState>;
  readonly persist: Persisting;
  readonly effects: Taker<SharedEffect | { kind: "read_ready"; ticket: number; index: LogIndex }>;
  readonly notes: Taker<Note<LogNote>>;
}

/** @param s - the step's own copy, or a state that is only looked at */
export function beginTurn<K extends Kind>(parts: CoreParts<K>, s: K["state"]): Turn<K> {
  return {
    options: parts.options,
    rules: parts.rules,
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
  turn: { readonly notes: Taker<Note<Name>> },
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

/** A stretch of time as people read it. */
export function inSeconds({ options }: { readonly options: CoreOptions }, ticks: number): string {
  const seconds = (ticks * (options.tickMs ?? DEFAULT_TICK_MS)) / 1000;
  return `${Number(seconds.toFixed(seconds < 10 ? 1 : 0))} s`;
}

/** What a state holds exactly while its node leads. */
interface Leading<Leadership> {
  readonly s: { lead: Leadership | null };
}

export function leadershipOf<Leadership>(turn: Leading<Leadership>): Leadership {
  invariant(turn.s.lead !== null, "who leads knows its followers");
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

/** Ends the step: persist first, then messages, then the rest, then notes. */
export function finishTurn<K extends Kind>(
  turn: Turn<K>,
): Step<K["state"], SharedEffect | Send<K["message"]> | K["effect"] | Note<K["note"]>> {
  const s: Draft<LogState> = turn.s;
  const persist = takePersist(turn);
  const effects: (SharedEffect | Send<K["message"]> | K["effect"] | Note<K["note"]>)[] =
    persist === undefined ? [] : [persist];
  if (turn.outbox.length > 0) {
    const promise = s.persists.findLast((one) => one.promise);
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
  readonly s: Draft<LogState>;
  readonly persist: Persisting;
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

/** Messages whose promise is durable now. */
export function releaseHeld<Message>(turn: {
  readonly s: { held: readonly HeldMessage<Message>[]; readonly persistedSeq: number };
  readonly effects: Taker<Send<Message>>;
}): void {
  const { s } = turn;
  if (s.held.length === 0) return;
  const ready = s.held.filter((message) => message.seq <= s.persistedSeq);
  if (ready.length === 0) return;
  s.held = s.held.filter((message) => message.seq > s.persistedSeq);
  for (const { to, body } of ready) turn.effects.push({ kind: "send", to, body });
}
