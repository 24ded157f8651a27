/**
 * Routes reads and writes to the leader, and retries them across leader changes. Writes keep their
 * call order and their request id.
 *
 * Once an attempt may have been appended, the write is never reported as not applied: any later
 * refusal becomes `COMMIT_UNKNOWN`.
 */

export { decodeForwardResponse, forwardMessage } from "./forward-wire.ts";
export type { ForwardedWrite } from "./forwarder.ts";
export type { LeaderRead } from "./leader-reads.ts";
export { Router, type RouterDeps } from "./router.ts";
