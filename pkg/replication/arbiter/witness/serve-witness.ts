import type { NodeId } from "../../../base/index.ts";
import { ArbiterError, MessageType, type PeerMessage } from "../../ports/index.ts";
import type { LeaseRegister } from "./lease-register.ts";
import { responseMessage, toRequest } from "./messages.ts";

/**
 * The request handler of the witness. `cluster` is the cluster for which the requesting node
 * authenticated.
 */
export function witnessHandler(
  register: LeaseRegister,
): (from: NodeId, message: PeerMessage, cluster: string) => Promise<PeerMessage> {
  return async (from, message, cluster) => {
    if (message.type !== MessageType.lease) {
      throw new ArbiterError("INVALID", "this is a witness: it only serves lease requests");
    }
    const request = toRequest(message);
    if (request.kind === "read") {
      if (request.rehearsal) await register.rehearse(cluster);
      return responseMessage({ ok: true, record: register.read(cluster) });
    }
    if (request.kind === "wait") {
      const record = await register.changed(cluster, request.known, request.waitMs);
      return responseMessage({ ok: true, record });
    }
    const claimant = request.kind === "acquire" ? request.candidate : request.holder;
    if (claimant !== from) {
      throw new ArbiterError("REFUSED", `node ${from} may not act on behalf of ${claimant}`);
    }
    return responseMessage(await register.ask(cluster, request));
  };
}
