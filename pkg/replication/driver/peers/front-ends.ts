import type { JsonValue, NodeId } from "../../../base/index.js";
import { MessageType, type PeerMessage } from "../../ports/index.js";
import { PayloadFields } from "../../wire/index.js";
import type { AdminCommand } from "../mode.js";

export interface FrontEndsDeps {
  readonly self: NodeId;
  /** Returns the ids of the other cluster members. */
  peers(): readonly NodeId[];
  call(to: NodeId, message: PeerMessage): Promise<PeerMessage>;
}

/**
 * Collects the addresses at which each member serves clients, one per protocol (such as Bolt or
 * HTTP). Each node is given its own addresses by the embedding application, and queries the other
 * members on demand, without caching.
 */
export class FrontEnds {
  readonly #deps: FrontEndsDeps;
  #own: AdminCommand["args"] = {};

  constructor(deps: FrontEndsDeps) {
    this.#deps = deps;
  }

  get own(): JsonValue {
    return this.#own;
  }

  /** @returns the addresses by node id, omitting members that did not respond */
  async collect(own: AdminCommand["args"]): Promise<JsonValue> {
    this.#own = own;
    const { self, peers, call } = this.#deps;
    const found: [string, JsonValue][] = [[self, own]];
    const message = { type: MessageType.order, payload: { action: "front ends", args: {} } };
    await Promise.all(
      peers().map(async (id) => {
        try {
          const { payload } = await call(id, message);
          found.push([id, new PayloadFields(payload, "orderResponse").json("result")]);
        } catch {
          // Skip a member that is unreachable or too old to know the request.
        }
      }),
    );
    return Object.fromEntries(found);
  }
}
