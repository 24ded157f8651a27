/**
 * Assembles a complete server: storage, replicator, service, query engine and the Bolt, SQL and
 * HTTP listeners. nornicd and the embedded library both start it.
 *
 * Listeners open before the replicator starts, so health checks are answered during recovery. A
 * request goes from a listener through the service or the query engine to the replicator and the
 * storage. Components close in reverse order, also after a failed start.
 */

export { type RunningServer, startServer } from "./server.ts";
