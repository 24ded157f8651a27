import { type JsonValue, type NodeId, toLogIndex } from "../../base/index.ts";
import type { WriteResult } from "../../replication/mode/tickets.ts";
import type {
  GatedWrite,
  GateHost,
  WriteGate,
  WriterGateDeps,
} from "../../replication/mode/write-gate.ts";
import type { Entry } from "../../replication/ports/index.ts";
import type { Evidence } from "../../replication/verification/core/review.ts";
import type { Cancel } from "../../runtime/index.ts";
import { packEntries, unpackEntries } from "../../state-machine/packed-entries.ts";
import { connectCalls, type Remote } from "../../threads/thread-calls.ts";
import { type GateRequest, type Grant, notLeading } from "../format/gate-protocol.ts";
import { StatementCounter } from "../statement-counter.ts";
import type { GateHandlers } from "../writer/gate-handlers.ts";
import { GATE_RULES, type GateRules } from "./core/rules.ts";
import { toleratesStall } from "./core/stall.ts";
import {
  type GateEffect,
  type GateInput,
  type GateOptions,
  type GateStep,
  initialState,
  isIdle,
  type TimerName,
} from "./core/state.ts";
import { stepGate } from "./core/step.ts";

type EffectOf<Kind> = Extract<GateEffect, { readonly kind: Kind }>;

/**
 * Has the leader's writer execute each write before it is logged. The core decides; this class
 * connects it to the writer thread, the log and the timers.
 */
export class ExecutionGate implements WriteGate {
  readonly #host: GateHost;
  readonly #deps: WriterGateDeps;
  readonly #options: GateOptions;
  readonly #writer: Remote<GateHandlers>;
  readonly #state = initialState();
  /** An effect can cause an input, which waits here until the effects of that step have run. */
  readonly #inputs: GateInput[] = [];
  readonly #responses = new Map<number, PromiseWithResolvers<JsonValue>>();
  readonly #handovers = new Map<number, () => Promise<void>>();
  readonly #timers = new Map<TimerName, Cancel>();
  readonly #stopped = Promise.withResolvers<void>();
  #statements: StatementCounter | undefined;
  #lastTicket = 0;
  #appendToLog: (writes: readonly GatedWrite[]) => void = () => {};

  constructor(host: GateHost, deps: WriterGateDeps, rules: GateRules = GATE_RULES) {
    const { commitTimeoutMs, applyTimeoutMs } = deps;
    this.#host = host;
    this.#deps = deps;
    this.#options = { isReplicated: host.isReplicated, commitTimeoutMs, applyTimeoutMs, rules };
    this.#writer = connectCalls(deps.port);
    this.#writer.call("statementCounter", []).then(
      (memory) => {
        this.#statements = new StatementCounter(memory);
      },
      // The next write reports a failed writer.
      () => {},
    );
  }

  get groupEnd(): number | undefined {
    return this.#state.flights.at(-1)?.lastIndex;
  }

  get stall(): string | undefined {
    return this.#state.stall;
  }

  get isStallAbandoned(): boolean {
    return this.#state.abandoned?.isStalled === true;
  }

  get toleratesStall(): boolean {
    return toleratesStall(this.#newStep());
  }

  admit<W extends GatedWrite>(writes: readonly W[], append: (writes: readonly W[]) => void): void {
    this.#appendToLog = append as (writes: readonly GatedWrite[]) => void;
    this.#input({ kind: "admit", writes });
  }

  async handle(given: JsonValue, isRemote: boolean, from?: NodeId): Promise<JsonValue> {
    const response = Promise.withResolvers<JsonValue>();
    const request = Object(given) as GateRequest;
    this.#lastTicket += 1;
    this.#responses.set(this.#lastTicket, response);
    this.#input({ kind: "request", ticket: this.#lastTicket, request, isRemote, from });
    return response.promise;
  }

  beforeHandover(handOver: () => Promise<void>): void {
    this.#lastTicket += 1;
    this.#handovers.set(this.#lastTicket, handOver);
    this.#input({ kind: "handover", ticket: this.#lastTicket });
  }

  stepped(): void {
    if (!isIdle(this.#state) || this.#state.flights.length > 0) this.#input({ kind: "stepped" });
  }

  tick(): void {
    this.#deps.inner.tick();
    this.#input({ kind: "tick" });
  }

  health(): { readonly clockSkewMs: number } {
    return this.#deps.inner.health?.() ?? { clockSkewMs: 0 };
  }

  drain(timeoutMs: number): Promise<void> {
    this.#input({ kind: "drain", timeoutMs });
    return this.#stopped.promise;
  }

  #input(first: GateInput): void {
    if (this.#inputs.push(first) > 1) return;
    try {
      for (const input of this.#inputs) {
        const step = this.#newStep();
        stepGate(step, input);
        for (const effect of step.effects) this.#perform(effect);
      }
    } finally {
      this.#inputs.length = 0;
    }
  }

  #newStep(): GateStep {
    const view = this.#host.view();
    return {
      options: this.#options,
      nowMs: this.#deps.clock.monotonicMs(),
      view,
      lastIndex: view.lastIndex ?? this.#host.log.last.index,
      appliedIndex: this.#host.appliedIndex(),
      runningStatement: this.#statements?.running,
      statements: this.#statements,
      isConnected: this.#host.isConnected,
      state: this.#state,
      effects: [],
    };
  }

  #perform(effect: GateEffect): void {
    switch (effect.kind) {
      case "settle":
        effect.write.onResult(effect.result);
        break;
      case "execute":
        this.#execute(effect);
        break;
      case "append":
        this.#append(effect);
        break;
      case "serve":
        this.#serve(effect);
        break;
      case "respond":
        this.#respond(effect);
        break;
      case "hand_over":
        void this.#handOver(effect);
        break;
      case "discard":
        this.#writer.tell("discard", [effect.transaction]);
        break;
      case "grant":
        this.#grant(effect);
        break;
      case "timer": {
        const { name, ms } = effect;
        const expire = (): void => this.#input({ kind: "timer", name });
        this.#timers.get(name)?.();
        this.#timers.set(name, this.#deps.timers.after(ms, expire));
        break;
      }
      case "stalled": {
        const hint =
          "if it is endless, restart this node with SIGKILL; no entry needs to be skipped";
        this.#deps.logger.log("error", "apply_stalled", `[sqlite] ${this.stall}`, { hint });
        break;
      }
      case "stopped":
        for (const cancel of this.#timers.values()) cancel();
        this.#stopped.resolve();
    }
  }

  /** Timestamps are assigned here, in log order, because a commit overtakes waiting writes. */
  #execute({ group, base, transaction }: EffectOf<"execute">): void {
    const { term } = this.#state;
    const onResult = (): void => {};
    const writes = group.map(({ write }) => ({ payload: write.payload, onResult }));
    let entries: Entry[] = [];
    this.#deps.inner.admit(writes, (stamped) => {
      entries = stamped.map(({ payload }, at) => {
        return { index: toLogIndex(base + 1 + at), term, kind: "command", payload };
      });
    });
    if (entries.length === 0) {
      this.#onWriterError(notLeading());
      return;
    }
    const packed = packEntries(entries);
    this.#writer
      .call("execute", [packed, transaction], [packed.bytes.buffer as ArrayBuffer])
      .then(({ entries: logged, parts, isLocked, mayBeStale }) => {
        const payloads = unpackEntries(logged).map(({ payload }) => payload);
        this.#input({ kind: "executed", executed: { payloads, parts, isLocked, mayBeStale } });
      }, this.#onWriterError);
  }

  /** It begins in a microtask, because this step may run inside one of the protocol's core. */
  async #handOver({ ticket }: EffectOf<"hand_over">): Promise<void> {
    const handOver = this.#handovers.get(ticket);
    this.#handovers.delete(ticket);
    await Promise.resolve().then(handOver);
    this.#input({ kind: "handover_ended", ticket });
  }

  #grant({ ticket, isRemote }: EffectOf<"grant">): void {
    const { level, clock } = this.#deps;
    const { engine = "" } = level.current as Pick<Evidence, "engine">;
    const { index, term } = this.#host.log.last;
    const response: Grant = { granted: { index, term }, engine, wallMs: clock.wallMs(), isRemote };
    this.#respond({ kind: "respond", ticket, response });
  }

  #serve({ request }: EffectOf<"serve">): void {
    const call: Promise<JsonValue> =
      request.kind === "begin"
        ? this.#writer.call("begin", [request])
        : this.#writer.call("statement", [request]);
    call.then((response) => this.#input({ kind: "served", response }), this.#onWriterError);
  }

  readonly #onWriterError = (error: Error): void => this.#input({ kind: "writer_failed", error });

  #append({ flight, payloads, needsTimestamps }: EffectOf<"append">): void {
    const writes = payloads.map((payload, at) => ({
      ...flight.members[at]?.write,
      payload,
      onResult: (result: WriteResult) => this.#input({ kind: "result", flight, at, result }),
    }));
    if (needsTimestamps) this.#deps.inner.admit(writes, this.#appendToLog);
    else this.#appendToLog(writes);
  }

  #respond({ ticket, response }: EffectOf<"respond">): void {
    const pending = this.#responses.get(ticket);
    this.#responses.delete(ticket);
    if (response instanceof Error) pending?.reject(response);
    else pending?.resolve(response);
  }
}
