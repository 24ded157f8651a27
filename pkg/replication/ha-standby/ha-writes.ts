import type { NodeId } from "../../base/index.js";
import type { Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { Writes, type WritesParts } from "../forwarding/index.js";
import type { HaView } from "./core/view.js";

export interface HaWritesParts extends Omit<WritesParts, "leader" | "noLeader"> {
  view(): HaView;
  /**
   * Whether the node speaks this implementation's protocol extensions, not just NornicDB's
   * messages.
   */
  isOurs(node: NodeId): boolean;
  isConnected(node: NodeId): boolean;
  /** Adds the primary's address to a `NOT_LEADER` error. */
  located(error: ReplicationError): ReplicationError;
}

/** HB-21: routes client writes to the primary, forwarding them if this node is a standby. */
export class HaWrites extends Writes {
  readonly #parts: HaWritesParts;

  constructor(parts: HaWritesParts) {
    super({ ...parts, leader: () => takerOf(parts), noLeader: () => refusalOf(parts) });
    this.#parts = parts;
  }

  /**
   * A NornicDB primary does not support forwarding, so let the core refuse at once with
   * `NOT_LEADER`.
   */
  override submit(writes: readonly Write[]): void {
    const { view, isOurs, self, append } = this.#parts;
    const { leaderId } = view();
    if (leaderId === null || leaderId === self || isOurs(leaderId)) super.submit(writes);
    else append(writes);
  }
}

/**
 * The node that accepts writes now. Null if none is known, or if the primary is not ready for
 * writes.
 */
function takerOf({ self, view, isOurs, isConnected }: HaWritesParts): NodeId | null {
  const { role, leaderId, refusal } = view();
  if (role === "primary") return refusal?.code === "NO_LEADER" ? null : self;
  return leaderId !== null && isOurs(leaderId) && isConnected(leaderId) ? leaderId : null;
}

function refusalOf({ view, located }: HaWritesParts): ReplicationError {
  const { code, reason } = view().refusal ?? {
    code: "NO_LEADER",
    reason: "no contact with a primary",
  };
  return located(new ReplicationError(code, reason));
}
