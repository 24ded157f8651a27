/**
 * Encodes Raft messages in NornicDB's wire format; fields that the format lacks are nested under
 * the key `x`. Decoding validates every field and the sender's id before Raft handles a message.
 */

export { WIRE_LIMITS } from "./limits.js";
export { isRaftType, toPeerMessage, toRaftMessage, type WireSender } from "./raft-wire.js";
