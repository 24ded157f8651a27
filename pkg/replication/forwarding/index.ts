export { answersOf, forwardedWrites, forwardMessage } from "./forward-wire.js";
export type { ForwardedWrite } from "./forwarder.js";
export { Writes, type WritesParts } from "./writes.js";
