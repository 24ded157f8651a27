import type { JsonValue, NodeId } from "../../base/index.js";
import type { CoreView } from "../driver/effects.js";
import { ReplicationError } from "../errors.js";
import type { HaEffect, HaStep } from "./core/effects.js";
import type { HaState } from "./core/state.js";
import type { HaPeers, PeerAddress } from "./peers.js";

export interface NamesParts {
  readonly named: boolean;
  readonly own: PeerAddress;
  readonly peers: readonly PeerAddress[];
  of(): HaPeers;
  primary(): NodeId | null;
}

type Told = Extract<HaEffect, { kind: "note" | "refuse" }>;
const isTold = (effect: HaEffect): effect is Told =>
  effect.kind === "note" || effect.kind === "refuse";

/**
 * Translates the core's node ids, which may be addresses, into the node names shown to operators.
 */
export class Names {
  readonly #parts: NamesParts;
  #seen: { readonly view: CoreView; readonly leader: NodeId; readonly named: CoreView } | undefined;

  constructor(parts: NamesParts) {
    this.#parts = parts;
  }

  /** The id of the node with this name; undefined if it is not a member. */
  idOf(name: NodeId): NodeId | undefined {
    const { own, peers, of } = this.#parts;
    return [own, ...peers].find(({ id }) => id === name || of().nameOf(id) === name)?.id;
  }

  view(view: CoreView): CoreView {
    if (this.#parts.named || !view.leaderId) return view;
    const leader = this.#parts.of().nameOf(view.leaderId);
    if (this.#seen?.view !== view || this.#seen.leader !== leader) {
      this.#seen = { view, leader, named: { ...view, leaderId: leader } };
    }
    return this.#seen.named;
  }

  /** Replaces node ids with names in the log messages and errors of a step. */
  told(step: HaStep<HaState>): HaStep<HaState> {
    if (this.#parts.named || !step.effects.some(isTold)) return step;
    const effects = step.effects.map((effect) => {
      if (!isTold(effect)) return effect;
      const reason = this.#inText(effect.reason);
      if (effect.kind === "note" || effect.hint === undefined) return { ...effect, reason };
      return { ...effect, reason, hint: this.#inText(effect.hint) };
    });
    return { ...step, effects };
  }

  #inText(text: string): string {
    const { own, peers, of } = this.#parts;
    // Longest first: one address may be a prefix of another.
    const ids = [own, ...peers].map(({ id }) => id).sort((a, b) => b.length - a.length);
    return ids.reduce((said, id) => said.replaceAll(id, of().nameOf(id)), text);
  }

  /** Re-keys a per-node result from node ids to node names. */
  byName(told: JsonValue): JsonValue {
    if (this.#parts.named) return told;
    const entries = Object.entries(told as { readonly [id: string]: JsonValue });
    return Object.fromEntries(
      entries.map(([id, of]) => [this.#parts.of().nameOf(id as NodeId), of]),
    );
  }

  /** HB-21: adds the primary's name and address to a `NOT_LEADER` error. */
  toLeader(error: ReplicationError): ReplicationError {
    const primary = this.#parts.primary();
    const address = primary === null ? undefined : this.#parts.of().addressOf(primary);
    if (error.code !== "NOT_LEADER" || primary === null || address === undefined) return error;
    const leader = { id: this.#parts.of().nameOf(primary), address };
    return new ReplicationError("NOT_LEADER", error.message, { ...error.details, leader });
  }
}
