import type { JsonValue, NodeId } from "../../base/index.ts";
import type { CoreView } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { HaEffect, HaStep } from "./core/effects.ts";
import type { HaState } from "./core/state.ts";
import type { HaPeers, PeerAddress } from "./peers.ts";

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

  /**
   * Returns the id of the member named by the command argument `value`.
   * @throws ReplicationError `NOT_FOUND` if no member has that name
   */
  nodeOf(value: JsonValue | undefined, field: string): NodeId {
    const { own, peers, of } = this.#deps;
    const member = [own, ...peers].find(({ id }) => id === value || of().nameOf(id) === value);
    if (member !== undefined) return member.id;
    const problem =
      typeof value === "string" ? `"${value}" is not a node of this pair` : "must be a node name";
    throw new ReplicationError("NOT_FOUND", `${field}: ${problem}`, {
      field,
      hint: "name a standby: nornicctl member list",
    });
  }

  view(view: CoreView): CoreView {
    if (this.#deps.named) return view;
    if (!view.leaderId) {
      return view.reason === null ? view : { ...view, reason: this.replaceIds(view.reason) };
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
      const reason = this.replaceIds(effect.reason);
      if (effect.kind === "note" || effect.hint === undefined) return { ...effect, reason };
      return { ...effect, reason, hint: this.replaceIds(effect.hint) };
    });
    return { ...step, effects };
  }

  replaceIds(text: string): string {
    const { own, peers, of } = this.#deps;
    // Replace the longest ids first: one address may be a prefix of another.
    const ids = [own, ...peers].map(({ id }) => id).sort((a, b) => b.length - a.length);
    return ids.reduce((replaced, id) => replaced.replaceAll(id, of().nameOf(id)), text);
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
