import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import { type ClientTls, tlsOptions } from "../listeners/client-tls.js";
import type { HttpLimits } from "./limits.js";

export function makeServer(
  listener: RequestListener,
  limits: HttpLimits,
  tls?: ClientTls,
): Server | TlsServer {
  const options: ServerOptions = {
    headersTimeout: limits.headersTimeoutMs,
    requestTimeout: limits.requestTimeoutMs,
    keepAliveTimeout: limits.keepAliveTimeoutMs,
    connectionsCheckingInterval: Math.min(5000, limits.headersTimeoutMs),
    noDelay: true,
    keepAlive: true,
  };
  const server = tls
    ? createTlsServer({ ...options, ...tlsOptions(tls) }, listener)
    : createServer(options, listener);
  server.maxConnections = limits.connectionsMax;
  server.timeout = limits.connectionTimeoutMs;
  return server;
}
