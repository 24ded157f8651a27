import type { RegionId, RequestId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { RegionLog } from "../ports/index.ts";
import type {
  ChangesMessage,
  ChangesResponse,
  Proposed,
  RegionCore,
  RegionEffect,
  RegionInput,
  RegionLag,
  RegionNote,
  RegionProposal,
  RegionState,
} from "./core/index.ts";

export interface RegionStreamerDeps {
  readonly core: RegionCore;
  readonly log: Pick<RegionLog, "changes">;
  /** Sends changes to the region and returns its response. Rejects if no response arrives. */
  send(region: RegionId, message: ChangesMessage): Promise<ChangesResponse>;
  retarget(region: RegionId, leader: string | null): void;
  propose(operation: RegionProposal, done: (outcome: Proposed) => void): void;
  release(request: RequestId, reached: boolean): void;
  note(event: RegionNote, region: RegionId, reason: string): void;
  /** Stops the node because retained changes cannot be read. */
  fail(error: unknown): void;
}

type EffectOf<Kind extends RegionEffect["kind"]> = Extract<RegionEffect, { readonly kind: Kind }>;

/**
 * Streams this region's changes to every other region and appends theirs to the local log. A pure
 * state machine in `core/` decides stream positions, batching, flow control and the relaying of
 * other regions' changes. This class feeds it inputs and performs the I/O that it requests: storage
 * reads, network requests and Raft proposals.
 */
export class RegionStreamer {
  readonly #deps: RegionStreamerDeps;
  readonly #inbox: RegionInput[] = [];
  readonly #calls = new Map<number, (answer: ChangesResponse) => void>();
  #state: RegionState;
  #lastCall = 0;
  #running = false;
  #closed = false;

  constructor(deps: RegionStreamerDeps) {
    this.#deps = deps;
    this.#state = deps.core.initial;
  }

  get isLeading(): boolean {
    return this.#state.leading;
  }

  lag(): ReadonlyMap<RegionId, RegionLag> {
    return this.#deps.core.lag(this.#state);
  }

  /** The effects of the step have been performed or started when the call returns. */
  input(input: RegionInput): void {
    if (this.#closed) return;
    this.#inbox.push(input);
    if (this.#running) return;
    this.#running = true;
    try {
      for (let next = this.#inbox.shift(); next !== undefined; next = this.#inbox.shift()) {
        const { core } = this.#deps;
        const { state, effects } = core.step(this.#state, next);
        core.assertInvariants(state);
        this.#state = state;
        for (const effect of effects) this.#execute(effect);
      }
    } finally {
      this.#running = false;
    }
  }

  /** Handles another region's request. */
  request(message: ChangesMessage): Promise<ChangesResponse> {
    if (this.#closed) return Promise.resolve({ kind: "failed" });
    this.#lastCall += 1;
    const call = this.#lastCall;
    return new Promise((resolve) => {
      this.#calls.set(call, resolve);
      this.input({ kind: "request", call, message });
    });
  }

  close(): void {
    this.#closed = true;
    for (const answer of this.#calls.values()) answer({ kind: "failed" });
    this.#calls.clear();
  }

  #execute(effect: RegionEffect): void {
    const deps = this.#deps;
    switch (effect.kind) {
      case "load":
        void this.#load(effect);
        return;
      case "send":
        void this.#send(effect);
        return;
      case "retarget":
        deps.retarget(effect.region, effect.leader);
        return;
      case "propose": {
        const { ticket, operation } = effect;
        deps.propose(operation, (outcome) => this.input({ kind: "proposed", ticket, outcome }));
        return;
      }
      case "answer":
        this.#calls.get(effect.call)?.(effect.answer);
        this.#calls.delete(effect.call);
        return;
      case "release":
        deps.release(effect.request, effect.reached);
        return;
      default:
        deps.note(effect.event, effect.region, effect.reason);
    }
  }

  async #load(effect: EffectOf<"load">): Promise<void> {
    const { region, ticket, origin, after, charsMax } = effect;
    // The changes are sent with this node's version vector, and storage may be ahead of that
    // vector. Limit the read so that no change beyond the vector is sent.
    const known = (this.#state.view.have.get(origin) ?? 0) - after;
    const countMax = Math.max(1, Math.min(effect.countMax, known));
    try {
      const kept = await this.#deps.log.changes(origin, after, { countMax, charsMax });
      this.input({ kind: "loaded", region, ticket, run: { origin, ...kept } });
    } catch (error) {
      if (this.#closed) return;
      if (error instanceof ReplicationError && error.code === "COMPACTED") {
        this.input({ kind: "not_kept", region, ticket });
      } else this.#deps.fail(error);
    }
  }

  async #send({ region, ticket, message }: EffectOf<"send">): Promise<void> {
    let answer: ChangesResponse;
    try {
      answer = await this.#deps.send(region, message);
    } catch {
      this.input({ kind: "unreachable", region, ticket });
      return;
    }
    this.input({ kind: "reply", region, ticket, answer });
  }
}
