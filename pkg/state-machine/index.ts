export { CheckedStateMachine } from "./checked-state-machine.js";
export { type DecodedEntry, decodeEntry } from "./decode-entry.js";
