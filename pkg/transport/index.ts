/**
 * Request/response messaging between nodes over TCP or TLS, in NornicDB's wire format:
 * length-prefixed JSON frames.
 *
 * Each peer has one connection per priority (urgent, normal, bulk), so order holds within a
 * priority and a large frame delays only its own connection. A handshake checks version, cluster
 * and identity. With a cluster secret, both sides prove by HMAC that they know it, and all later
 * traffic is authenticated with AES-GMAC tags; only TLS encrypts.
 *
 * A request is encoded, queued on the connection for its priority, passed to the peer's handler and
 * matched to its response by correlation id. No request is handled before authentication, every
 * request ends with a response or an error, and all queues are bounded.
 */

export { CodecError, type CodecErrorCode } from "./codec/codec-error.js";
export { MessageType, messageName } from "./codec/codes.js";
export { decodeCommand, encodeCommand, type WireCommand } from "./codec/command.js";
export { decodeEnvelope, type Envelope, encodeFrame } from "./codec/envelope.js";
export type {
  AppendEntries,
  AppendEntriesResponse,
  Fence,
  FenceResponse,
  Heartbeat,
  HeartbeatResponse,
  LogEntry,
  Nanoseconds,
  Promote,
  PromoteResponse,
  VoteRequest,
  VoteResponse,
  WALBatch,
  WALBatchResponse,
  WALEntry,
} from "./codec/messages.js";
export {
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameError,
  FrameParser,
  writeFrameHeader,
} from "./frame/frame-parser.js";
export type { RejectReason } from "./tcp/context.js";
export {
  sendFence,
  sendHeartbeat,
  sendPromote,
  sendRaftAppendEntries,
  sendRaftVote,
  sendWALBatch,
} from "./tcp/nornicdb-calls.js";
export { DEFAULT_LIMITS, type TransportLimits, type TransportOptions } from "./tcp/options.js";
export { type ClusterTransport, createTransport } from "./tcp/tcp-transport.js";
