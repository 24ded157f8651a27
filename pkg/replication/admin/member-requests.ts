/**
 * Requests between the applications of two members. The replication layer carries them as opaque
 * strings, outside the log. A client sends `call members`, and its node sends `member request`.
 */

import type { NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { MemberRequest } from "../mode/mode.ts";
import type { PeerMessage } from "../ports/index.ts";
import { callAdminCommand } from "./admin-rpc.ts";

export type MemberCall = MemberRequest & {
  /** The name of the recipient; null for every other member. */
  readonly node: string | null;
  readonly timeoutMs: number;
};

export type MemberFailure = {
  readonly node: string;
  /** `unsupported`: the member did not handle the request. `unreachable`: it may have. */
  readonly failure: "unsupported" | "unreachable";
  readonly reason: string;
};

export type MemberReply = { readonly node: string; readonly body: string } | MemberFailure;

export interface NamedPeer {
  readonly id: NodeId;
  readonly name: string;
}

/** @returns one reply for each recipient that is a member. Never rejects. */
export function callMembers(
  { topic, body, node: recipient, timeoutMs }: MemberCall,
  peers: readonly NamedPeer[],
  call: (to: NodeId, message: PeerMessage, timeoutMs: number) => Promise<PeerMessage>,
): Promise<MemberReply[]> {
  const command = { action: "member request", args: { topic, body } } as const;
  const request = async ({ id, name: node }: NamedPeer): Promise<MemberReply> => {
    const result = await callAdminCommand(node, command, (message) => call(id, message, timeoutMs));
    if (typeof result === "string") return { node, body: result };
    // A member without a handler for the topic responds with `CONFLICT`.
    if (result instanceof ReplicationError && result.code !== "CONFLICT")
      return { node, failure: "unreachable", reason: result.message };
    const reason = `${node} does not support the request`;
    return { node, failure: "unsupported", reason };
  };
  return Promise.all(peers.filter(({ name }) => (recipient ?? name) === name).map(request));
}
