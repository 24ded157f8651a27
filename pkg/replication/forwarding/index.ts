/**
 * Forwards writes to the leader and retries them across leader changes under the same request id.
 *
 * Once an attempt may have been appended, the write is never reported as not applied: any later
 * refusal becomes `COMMIT_UNKNOWN`.
 */

export { decodeForwardResponse, forwardMessage } from "./forward-wire.js";
export type { ForwardedWrite } from "./forwarder.js";
export { WriteRouter, type WriteRouterDeps } from "./write-router.js";
