import type { JsonValue, NodeId } from "../../../base/index.ts";
import type { ReplicationError } from "../../errors.ts";
import type { AdminCommand } from "../../mode/mode.ts";
import type { Membership } from "../core/membership.ts";

export interface AddressAnnouncerDeps {
  readonly self: { readonly id: NodeId; readonly address: string };
  membership(): Membership;
  sendCommand(node: NodeId, sendCommand: AdminCommand): Promise<JsonValue | ReplicationError>;
}

const RETRY_MS = 2_000;

/**
 * Updates the cluster configuration when this node restarts at a new address. The node sends the
 * address to every member, including itself, until the configuration has it. Sending only to the
 * leader is impossible: the leader still dials the old address, so this node cannot learn which
 * member leads.
 */
export class AddressAnnouncer {
  readonly #deps: AddressAnnouncerDeps;
  #announcing = false;
  #nextMs = 0;

  constructor(deps: AddressAnnouncerDeps) {
    this.#deps = deps;
  }

  /**
   * Sends this node's address to the members when an attempt is due. Does nothing if the membership
   * already has that address.
   */
  tick(nowMs: number): void {
    const { self, membership, sendCommand } = this.#deps;
    const { voters, outgoing, learners } = membership();
    const members = [...voters, ...outgoing, ...learners];
    const known = members.find(({ id }) => id === self.id);
    if (known === undefined || known.address === self.address) return;
    if (this.#announcing || nowMs < this.#nextMs) return;
    this.#announcing = true;
    this.#nextMs = nowMs + RETRY_MS;
    const args = { node_id: self.id, address: self.address };
    const ids = [...new Set(members.map(({ id }) => id))];
    const responses = ids.map((id) => sendCommand(id, { action: "move member", args }));
    void Promise.all(responses).then(() => {
      this.#announcing = false;
    });
  }
}
