/**
 * Encodes Raft messages in NornicDB's wire format, with extension fields under `x`. Decoding
 * validates every field and the sender's id before a message reaches the core.
 */

export { WIRE_LIMITS } from "./limits.js";
export { isRaftType, toPeerMessage, toRaftMessage, type WireSender } from "./raft-wire.js";
