export { OriginGuard, type OriginPolicy } from "./origin-guard.js";
export { type ServerTls, SocketServer } from "./socket-server.js";
