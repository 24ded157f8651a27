/**
 * Encodes Raft messages in the wire format of the original NornicDB, whose protocol this project
 * extends. Additional fields are nested under the key `x`. Decoding validates every field and the
 * sender's id before Raft handles a message.
 */

export { WIRE_LIMITS } from "./limits.ts";
export { isRaftType, toPeerMessage, toRaftMessage, type WireSender } from "./raft-wire.ts";
