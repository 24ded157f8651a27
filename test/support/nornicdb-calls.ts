import type {
  CallOptions,
  PeerConnection,
  PeerPayload,
} from "../../pkg/replication/ports/index.ts";
import { TransportError } from "../../pkg/replication/ports/index.ts";
import { MessageType, messageName } from "../../pkg/transport/codec/codes.ts";
import type {
  AppendEntries,
  AppendEntriesResponse,
  Fence,
  FenceResponse,
  Heartbeat,
  HeartbeatResponse,
  Promote,
  PromoteResponse,
  VoteRequest,
  VoteResponse,
  WALBatch,
  WALBatchResponse,
} from "../../pkg/transport/codec/messages.ts";

/**
 * Builds a typed RPC function for one request type. That function checks the message type of the
 * response.
 */
function caller<Request extends PeerPayload, Response>(
  type: number,
  responseType: number,
  priority: CallOptions["priority"],
) {
  return async (
    peer: PeerConnection,
    payload: Request,
    options: CallOptions,
  ): Promise<Response> => {
    const response = await peer.call({ type, payload }, { priority, ...options });
    if (response.type === responseType && response.payload !== null)
      return response.payload as Response;
    const text = `${messageName(type)} was answered by ${messageName(response.type)}`;
    throw new TransportError("REMOTE", text, { reason: "protocol" });
  };
}

const T = MessageType;
export const sendRaftVote = caller<VoteRequest, VoteResponse>(
  T.voteRequest,
  T.voteResponse,
  "urgent",
);
export const sendRaftAppendEntries = caller<AppendEntries, AppendEntriesResponse>(
  T.appendEntries,
  T.appendEntriesResponse,
  "normal",
);
export const sendWALBatch = caller<WALBatch, WALBatchResponse>(
  T.walBatch,
  T.walBatchResponse,
  "normal",
);
export const sendHeartbeat = caller<Heartbeat, HeartbeatResponse>(
  T.heartbeat,
  T.heartbeatResponse,
  "urgent",
);
export const sendFence = caller<Fence, FenceResponse>(T.fence, T.fenceResponse, "urgent");
export const sendPromote = caller<Promote, PromoteResponse>(T.promote, T.promoteResponse, "urgent");
