/**
 * One pool of worker threads for the query engines, with calls that the compiler checks.
 *
 * Algorithm: cooperative preemption. Calls go to the oldest worker that no long call occupies, so
 * short statements share one warm thread. An engine calls `checkpoint` wherever it checks for
 * cancellation; inside that callback, the worker serves the calls that wait behind a long one. The
 * state of each call is in shared memory, so the pool can withdraw a call that has not started, or
 * abandon a canceled one, without any help from the worker's event loop.
 *
 * Invariants:
 * - A call starts at most once, and always settles.
 * - All calls of a lease run on one worker, start in order, and never nest inside each other.
 * - A worker is terminated only if a canceled call reaches no checkpoint, if it does not answer a
 *   broadcast, if it is idle and surplus, or if the pool closes.
 *
 * Path of a request: `WorkerPool.lease` returns a `Lease`. Its first call chooses a `PoolThread`,
 * which sends the calls of one event loop turn in one message. In the worker, the `Scheduler` runs
 * the engine's method and posts the reply.
 */

export type { Arguments, Method, Result } from "../base/methods.ts";
export type { Lease } from "./lease.ts";
export { POOL_LIMITS, type PoolLimits } from "./limits.ts";
export { WorkerPool } from "./pool.ts";
export { type EngineContext, serveEngines } from "./serve-engines.ts";
