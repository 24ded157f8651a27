import type { JsonValue, NodeId } from "../../../base/index.js";
import type { AdminCommand } from "../../driver/mode.js";
import { FrontEnds } from "../../driver/peers/front-ends.js";
import type { ReplicationError } from "../../errors.js";
import type { PeerMessage } from "../../ports/index.js";
import type { Health } from "../../replicator.js";
import { type Membership, memberIds } from "../core/membership.js";
import { AddressAnnouncer } from "./address-announcer.js";

export interface MemberDirectoryDeps {
  readonly self: { readonly id: NodeId; readonly address: string };
  membership(): Membership;
  health(): Health;
  call(to: NodeId, message: PeerMessage): Promise<PeerMessage>;
  /** Runs an admin command on `node`. */
  sendCommand(node: NodeId, sendCommand: AdminCommand): Promise<JsonValue | ReplicationError>;
}

/**
 * Exchanges member information outside the log: changed peer addresses, the addresses at which
 * members serve clients (front ends), and health.
 */
export class MemberDirectory {
  readonly #deps: MemberDirectoryDeps;
  readonly #frontEnds: FrontEnds;
  readonly #addressAnnouncer: AddressAnnouncer;

  constructor(deps: MemberDirectoryDeps) {
    const { self, membership, call, sendCommand } = deps;
    this.#deps = deps;
    this.#frontEnds = new FrontEnds({
      self: self.id,
      peers: () => memberIds(membership()).filter((id) => id !== self.id),
      call,
    });
    this.#addressAnnouncer = new AddressAnnouncer({ self, membership, sendCommand });
  }

  /**
   * Handles the admin actions that query only this node: `front ends` returns the addresses at
   * which it serves clients, and `describe` its health. Returns undefined for any other action.
   */
  queryLocal(action: string): JsonValue | undefined {
    if (action === "front ends") return this.#frontEnds.own;
    return action === "describe" ? ({ ...this.#deps.health() } as never) : undefined;
  }

  /** Returns the addresses at which each member serves clients. */
  frontEnds(own: AdminCommand["args"]): Promise<JsonValue> {
    return this.#frontEnds.collect(own);
  }

  tick(nowMs: number): void {
    this.#addressAnnouncer.tick(nowMs);
  }
}
