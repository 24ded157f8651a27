/**
 * Request/response messaging between nodes over TCP or TLS, in NornicDB's wire format:
 * length-prefixed JSON frames.
 *
 * Each peer has one connection per priority (urgent, normal, bulk), so order holds within a
 * priority and a large frame delays only its own connection. A handshake checks version, cluster
 * and identity. With a cluster secret, both sides prove by HMAC that they know it, and all later
 * traffic is encrypted and authenticated with AES-256-GCM.
 *
 * A request is encoded, queued on the connection for its priority, passed to the peer's handler and
 * matched to its response by correlation id. No request is handled before authentication, every
 * request ends with a response or an error, and all queues are bounded.
 */

export { MessageType } from "./codec/codes.ts";
export { encodeCommand } from "./codec/command.ts";
export { decodeEnvelope, type Envelope, encodeFrame } from "./codec/envelope.ts";
export type { WALBatch } from "./codec/messages.ts";
export { FRAME_BYTES_MAX, FrameParser, writeFrameHeader } from "./frame/frame-parser.ts";
export { certifies } from "./tcp/handshake.ts";
export type { TransportOptions } from "./tcp/options.ts";
export { type ClusterTransport, createTransport } from "./tcp/tcp-transport.ts";
