import { createServer, type Server, type Socket } from "node:net";
import * as tls from "node:tls";
import type { Address, Listener, ListenOptions, Network, Stream, TlsOptions } from "../network.ts";
import { dial } from "./dial.ts";
import { BUFFER_BYTES, remoteOf, SocketStream } from "./stream.ts";
import { codeOf, systemError } from "./system-error.ts";
import { credentials } from "./tls-credentials.ts";

/** TCP, optionally with TLS. */
export function nodeNetwork(): Network {
  return { connect: dial, listen };
}

function listen(
  address: Address,
  options: ListenOptions,
  onStream: (stream: Stream) => void,
): Promise<Listener> {
  const handshakes = new Set<Socket>();
  const server = options.tls
    ? tlsServer(options.tls, options, handshakes, onStream)
    : createServer({ pauseOnConnect: true, highWaterMark: BUFFER_BYTES }, (socket) =>
        onStream(new SocketStream(socket)),
      );
  return new Promise((resolve, reject) => {
    const onFail = (error: Error) => {
      const target = `${address.host}:${address.port}`;
      const code = codeOf(error) ?? "EINVAL";
      const failure = systemError(code, `cannot listen on ${target}: ${error.message}`, error);
      reject(Object.assign(failure, { syscall: "listen" }));
    };
    // Stays registered after listening, so that a failed accept does not crash the process.
    server.on("error", onFail);
    // The workers of `node:cluster` would otherwise share the port.
    server.listen({ host: address.host, port: address.port, exclusive: true }, () => {
      resolve(listenerOf(server, address.host, handshakes));
    });
  });
}

function listenerOf(server: Server, host: string, handshakes: Set<Socket>): Listener {
  const bound = server.address();
  const port = bound !== null && typeof bound === "object" ? bound.port : 0;
  return {
    address: { host, port },
    async close() {
      if (server.listening) server.close();
      for (const socket of handshakes) socket.destroy();
    },
  };
}

function tlsServer(
  options: TlsOptions,
  { handshakeTimeoutMs, onRefused }: ListenOptions,
  handshakes: Set<Socket>,
  onStream: (stream: Stream) => void,
): Server {
  const server = tls.createServer({
    ...credentials(options),
    requestCert: options.verifyPeer,
    rejectUnauthorized: options.verifyPeer,
    handshakeTimeout: handshakeTimeoutMs,
    highWaterMark: BUFFER_BYTES,
  });
  const byRemote = new Map<string, Socket>();
  server.on("connection", (raw: Socket) => {
    const remote = remoteOf(raw);
    handshakes.add(raw);
    byRemote.set(remote, raw);
    raw.on("error", () => {});
    raw.on("close", () => {
      handshakes.delete(raw);
      if (byRemote.get(remote) === raw) byRemote.delete(remote);
    });
  });
  server.on("secureConnection", (socket) => {
    const raw = byRemote.get(remoteOf(socket));
    if (raw) handshakes.delete(raw);
    onStream(new SocketStream(socket));
  });
  server.on("tlsClientError", (error, socket) => {
    // Node.js reports a client certificate that it rejects as a reset connection.
    const rejection =
      socket.authorizationError &&
      `the peer's certificate was rejected: ${socket.authorizationError}`;
    onRefused?.(rejection ?? codeOf(error) ?? error.message, remoteOf(socket));
    socket.on("error", () => {});
    socket.destroy();
  });
  return server;
}
