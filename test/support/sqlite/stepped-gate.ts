import { envelopeHead, envelopeTail } from "../../../pkg/replication/command-envelope.ts";
import type { CoreView } from "../../../pkg/replication/core/effects.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import type { WriteResult } from "../../../pkg/replication/mode/tickets.ts";
import type { GatedWrite } from "../../../pkg/replication/mode/write-gate.ts";
import { encodeMarker } from "../../../pkg/replication/verification/wire.ts";
import { STALE } from "../../../pkg/sqlite/format/execution.ts";
import type { GateRequest, WriteClaim } from "../../../pkg/sqlite/format/gate-protocol.ts";
import { GATE_RULES } from "../../../pkg/sqlite/gate/core/rules.ts";
import { toleratesStall } from "../../../pkg/sqlite/gate/core/stall.ts";
import {
  type ExecutedGroup,
  type Flight,
  type GateEffect,
  type GateInput,
  type GateOptions,
  type GateStep,
  initialState,
  type Queued,
  type TimerName,
} from "../../../pkg/sqlite/gate/core/state.ts";
import { stepGate } from "../../../pkg/sqlite/gate/core/step.ts";

type Marker = Parameters<typeof encodeMarker>[0];
type NamedWrite = GatedWrite & { readonly name: string };

export const COMMIT_TIMEOUT_MS = 5_000;
export const APPLY_TIMEOUT_MS = 10_000;

/** A command whose request id is its name. */
export function command(name: string, claim?: WriteClaim): NamedWrite {
  const tail = envelopeTail("2026-01-01T00:00:00Z", JSON.stringify(name));
  return { name, claim, payload: Buffer.from(`${envelopeHead(1)}""${tail}`), onResult() {} };
}

export function marker(content: Marker = { id: "1", action: "compare" }): NamedWrite {
  return { name: "marker", kind: "marker", payload: encodeMarker(content), onResult() {} };
}

export const APPLIED = { result: { ok: true } } as WriteResult;
export const STALE_ENTRY = { result: { ok: false, ...STALE } } as WriteResult;

export function refusal(code: ReplicationError["code"]): { refused: ReplicationError } {
  return { refused: new ReplicationError(code, "refused") };
}

const nameOf = (one: Pick<Queued, "write"> | undefined): string =>
  one === undefined ? "part" : (one.write as NamedWrite).name;

/**
 * Drives the core of a leader's write gate one input at a time; the test plays the writer and the
 * log. Each input returns its effects as text, such as `execute a,b` or `a: NO_LEADER`.
 */
export class SteppedGate {
  nowMs = 0;
  lastIndex = 0;
  appliedIndex = 0;
  readonly view = {
    term: 1,
    isLeader: true,
    role: "leader",
    state: "ready",
    appliedIndex: 0,
    commitIndex: 0,
  };
  /** The timers that were set, in order. They are not among the returned effects. */
  readonly timers: TimerName[] = [];
  readonly log: Uint8Array[] = [];
  /** The nodes to which the leader has an open connection. Remote requests come from `b`. */
  readonly connected = new Set(["b"]);
  lastResponse: unknown;
  runningStatement: number | undefined;
  readonly statements = { isAbandoned: false, isServing: false };
  readonly #options: GateOptions;
  readonly #state = initialState();
  readonly #requestIds: string[] = [];
  readonly #unanswered: { flight: Flight; at: number }[] = [];
  #group: readonly Queued[] = [];

  constructor(options: Partial<GateOptions> = {}) {
    this.#options = {
      isReplicated: true,
      commitTimeoutMs: COMMIT_TIMEOUT_MS,
      applyTimeoutMs: APPLY_TIMEOUT_MS,
      rules: GATE_RULES,
      ...options,
    };
  }

  get toleratesStall(): boolean {
    return toleratesStall(this.#newStep());
  }

  input(input: GateInput): string[] {
    const step = this.#newStep();
    stepGate(step, input);
    return step.effects.flatMap((effect) => this.#perform(effect) ?? []);
  }

  admit(...given: (string | NamedWrite)[]): string[] {
    const writes = given.map((one) => (typeof one === "string" ? command(one) : one));
    return this.input({ kind: "admit", writes });
  }

  /** The writer responds to the last group, by default with one entry for each write. */
  executed(changes: Partial<ExecutedGroup> = {}): string[] {
    const payloads = this.#group.map(({ write }) => write.payload);
    const executed = { payloads, parts: 0, isLocked: false, mayBeStale: false, ...changes };
    return this.input({ kind: "executed", executed });
  }

  served(): string[] {
    return this.input({ kind: "served", response: "ok" });
  }

  /** Applies the whole log, and delivers the given results to the oldest entries without one. */
  apply(...results: WriteResult[]): string[] {
    this.appliedIndex = this.lastIndex;
    if (results.length === 0) return this.input({ kind: "stepped" });
    return results.flatMap((result) =>
      this.input({ kind: "result", ...this.#unanswered.shift()!, result }),
    );
  }

  request(kind: GateRequest["kind"], id = "", fields: object = {}, isRemote = true): string[] {
    const ticket = this.#requestIds.push(id) - 1;
    const request = { kind, id, ...fields } as GateRequest;
    return this.input({
      kind: "request",
      ticket,
      request,
      isRemote,
      from: isRemote ? "b" : undefined,
    });
  }

  begin(id: string, { waitMs = 100_000, isRemote = true, ...flags } = {}): string[] {
    return this.request("begin", id, { waitMs, timeoutMs: 0, ...flags }, isRemote);
  }

  statement(id: string): string[] {
    return this.request("statement", id, { sql: "SELECT 1" });
  }

  status(): unknown {
    this.request("status");
    return this.lastResponse;
  }

  /** Advances the clock, and then delivers a tick or the expiry of a timer. */
  after(ms: number, name: TimerName | "tick"): string[] {
    this.nowMs += ms;
    return this.input(name === "tick" ? { kind: name } : { kind: "timer", name });
  }

  changeView(changes: Partial<CoreView>): string[] {
    Object.assign(this.view, changes);
    return this.input({ kind: "stepped" });
  }

  #newStep(): GateStep {
    const { nowMs, lastIndex, appliedIndex } = this;
    const { runningStatement } = this;
    const node = {
      nowMs,
      lastIndex,
      appliedIndex,
      runningStatement,
      statements: this.statements,
      view: this.view as CoreView,
    };
    const isConnected = (id: string) => this.connected.has(id);
    return { ...node, isConnected, options: this.#options, state: this.#state, effects: [] };
  }

  #perform(effect: GateEffect): string | undefined {
    switch (effect.kind) {
      case "execute":
        this.#group = effect.group;
        return `execute ${effect.group.map(nameOf)}`;
      case "append": {
        const { flight, payloads, needsTimestamps } = effect;
        this.lastIndex = flight.lastIndex;
        this.log.push(...payloads);
        this.#unanswered.push(...payloads.map((_, at) => ({ flight, at })));
        return `append ${needsTimestamps ? "unexecuted " : ""}${flight.members.map(nameOf)}`;
      }
      case "settle":
        return `${nameOf(effect)}: ${"refused" in effect.result ? effect.result.refused.code : "applied"}`;
      case "serve":
        return `${effect.request.kind} ${effect.request.id}`;
      case "respond": {
        const { ticket, response } = effect;
        this.lastResponse = response;
        return `${this.#requestIds[ticket]}: ${response instanceof ReplicationError ? response.code : response}`;
      }
      case "timer":
        this.timers.push(effect.name);
        return undefined;
      default:
        return effect.kind;
    }
  }
}

/** A gate whose writer is executing these writes. */
export function executing(...writes: (string | NamedWrite)[]): SteppedGate {
  const gate = new SteppedGate();
  gate.admit(...writes);
  return gate;
}

/** A gate that has executed and appended these writes. */
export function inFlight(...writes: (string | NamedWrite)[]): SteppedGate {
  const gate = executing(...writes);
  gate.executed();
  return gate;
}

/** A gate whose write lock the idle transaction `tx` holds. */
export function locked({ isRemote = true } = {}): SteppedGate {
  const gate = new SteppedGate();
  gate.begin("tx", { isRemote });
  gate.served();
  return gate;
}
