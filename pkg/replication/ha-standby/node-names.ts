import type { JsonValue, NodeId } from "../../base/index.js";
import type { CoreView } from "../driver/effects.js";
import { ReplicationError } from "../errors.js";
import type { HaEffect, HaStep } from "./core/effects.js";
import type { HaState } from "./core/state.js";
import type { HaPeers, PeerAddress } from "./peers.js";

export interface NodeNamesDeps {
  readonly named: boolean;
  readonly own: PeerAddress;
  readonly peers: readonly PeerAddress[];
  of(): HaPeers;
  primary(): NodeId | null;
}

type TextEffect = Extract<HaEffect, { kind: "note" | "refuse" }>;
const hasText = (effect: HaEffect): effect is TextEffect =>
  effect.kind === "note" || effect.kind === "refuse";

/** Translates internal node ids, which may be addresses, into the node names shown to operators. */
export class NodeNames {
  readonly #deps: NodeNamesDeps;
  #seen: { readonly view: CoreView; readonly leader: NodeId; readonly named: CoreView } | undefined;

  constructor(deps: NodeNamesDeps) {
    this.#deps = deps;
  }

  /** The id of the node with this name; undefined if it is not a member. */
  idOf(name: NodeId): NodeId | undefined {
    const { own, peers, of } = this.#deps;
    return [own, ...peers].find(({ id }) => id === name || of().nameOf(id) === name)?.id;
  }

  view(view: CoreView): CoreView {
    if (this.#deps.named) return view;
    if (!view.leaderId) {
      return view.reason === null ? view : { ...view, reason: this.#replaceIds(view.reason) };
    }
    const leader = this.#deps.of().nameOf(view.leaderId);
    if (this.#seen?.view !== view || this.#seen.leader !== leader) {
      this.#seen = { view, leader, named: { ...view, leaderId: leader } };
    }
    return this.#seen.named;
  }

  /**
   * Returns the output of a protocol step, with node ids replaced by node names in its log messages
   * and errors.
   */
  translate(step: HaStep<HaState>): HaStep<HaState> {
    if (this.#deps.named || !step.effects.some(hasText)) return step;
    const effects = step.effects.map((effect) => {
      if (!hasText(effect)) return effect;
      const reason = this.#replaceIds(effect.reason);
      if (effect.kind === "note" || effect.hint === undefined) return { ...effect, reason };
      return { ...effect, reason, hint: this.#replaceIds(effect.hint) };
    });
    return { ...step, effects };
  }

  #replaceIds(text: string): string {
    const { own, peers, of } = this.#deps;
    // Replace the longest ids first: one address may be a prefix of another.
    const ids = [own, ...peers].map(({ id }) => id).sort((a, b) => b.length - a.length);
    return ids.reduce((replaced, id) => replaced.replaceAll(id, of().nameOf(id)), text);
  }

  /** Re-keys a per-node result from node ids to node names. */
  byName(result: JsonValue): JsonValue {
    if (this.#deps.named) return result;
    const entries = Object.entries(result as { readonly [id: string]: JsonValue });
    return Object.fromEntries(
      entries.map(([id, of]) => [this.#deps.of().nameOf(id as NodeId), of]),
    );
  }

  /** HB-21: adds the primary's name and address to a `NOT_LEADER` error. */
  toLeader(error: ReplicationError): ReplicationError {
    const primary = this.#deps.primary();
    const address = primary === null ? undefined : this.#deps.of().addressOf(primary);
    if (error.code !== "NOT_LEADER" || primary === null || address === undefined) return error;
    const leader = { id: this.#deps.of().nameOf(primary), address };
    return new ReplicationError("NOT_LEADER", error.message, { ...error.details, leader });
  }
}
