/**
 * Listener code shared by the front ends: a TCP and TLS server with a connection limit and graceful
 * shutdown, and the Origin and Host checks against cross-site requests and DNS rebinding.
 */

export { isBrowserNavigation, OriginGuard, type OriginPolicy } from "./origin-guard.js";
export { type ServerTls, SocketServer } from "./socket-server.js";
