import type { NodeId } from "../../base/index.js";
import type { Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { WriteRouter, type WriteRouterDeps } from "../forwarding/index.js";
import type { HaView } from "./core/view.js";

export interface HaWritesDeps extends Omit<WriteRouterDeps, "leader" | "noLeader"> {
  view(): HaView;
  /**
   * Whether the node supports this project's protocol extensions, such as write forwarding. The
   * other node of a pair may instead run NornicDB, a separate database with only the base protocol.
   */
  isExtended(node: NodeId): boolean;
  isConnected(node: NodeId): boolean;
  /** Adds the primary's address to a `NOT_LEADER` error. */
  withLeader(error: ReplicationError): ReplicationError;
}

/** HB-21: routes client writes to the primary, forwarding them if this node is a standby. */
export class HaWrites extends WriteRouter {
  readonly #deps: HaWritesDeps;
  #leader: NodeId | null = null;

  constructor(deps: HaWritesDeps) {
    super({ ...deps, leader: () => writablePrimary(deps), noLeader: () => refusalOf(deps) });
    this.#deps = deps;
  }

  /**
   * Routes writes to the primary. A NornicDB primary does not accept forwarded writes, so they are
   * submitted locally instead, which refuses them at once with `NOT_LEADER`.
   */
  override submit(writes: readonly Write[]): void {
    const { view, isExtended, self, append } = this.#deps;
    const { leaderId } = view();
    if (leaderId === null || leaderId === self || isExtended(leaderId)) super.submit(writes);
    else append(writes);
  }

  /** Retries the waiting writes as soon as another primary serves. Call after each step. */
  followPrimary(): void {
    const { role, isLeader, leaderId } = this.#deps.view();
    const leader = role === "primary" && !isLeader ? null : leaderId;
    if (leader === this.#leader) return;
    this.#leader = leader;
    // The node has not finished reporting this step, and a retry would begin the next one.
    void Promise.resolve().then(() => this.retry());
  }
}

/**
 * The node that accepts writes now. Null if none is known, or if the primary is not ready for
 * writes.
 */
function writablePrimary({ self, view, isExtended, isConnected }: HaWritesDeps): NodeId | null {
  const { role, leaderId, refusal } = view();
  if (role === "primary") return refusal?.code === "NO_LEADER" ? null : self;
  return leaderId !== null && isExtended(leaderId) && isConnected(leaderId) ? leaderId : null;
}

function refusalOf({ view, withLeader }: HaWritesDeps): ReplicationError {
  const { code, reason } = view().refusal ?? {
    code: "NO_LEADER",
    reason: "no contact with a primary",
  };
  return withLeader(new ReplicationError(code, reason));
}
