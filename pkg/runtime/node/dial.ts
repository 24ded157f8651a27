import { connect, isIP, type Socket } from "node:net";
import * as tls from "node:tls";
import type { Address, ConnectOptions, Stream, TlsOptions } from "../network.ts";
import { sharedLookup } from "./shared-lookup.ts";
import { BUFFER_BYTES, SocketStream } from "./stream.ts";
import { codeOf, connectionReason, systemError } from "./system-error.ts";
import { credentials } from "./tls-credentials.ts";

/**
 * TCP retransmits a lost SYN after 1 s and then backs off, which would delay recovery from a
 * partition. So parallel attempts start at this interval, and the first to connect wins.
 */
const REDIAL_INTERVAL_MS = 250;
const DIALS_MAX = 24;

/** See `Network.connect`. */
export function dial(address: Address, options: ConnectOptions): Promise<Stream> {
  return new Promise((resolve, reject) => new Dialer(address, options, { resolve, reject }));
}

interface Outcome {
  resolve(stream: Stream): void;
  reject(error: Error): void;
}

class Dialer {
  readonly #address: Address;
  readonly #options: ConnectOptions;
  readonly #outcome: Outcome;
  /** The attempts in progress, each with a function that detaches its listeners. */
  readonly #open = new Map<Socket, () => void>();
  readonly #redialTimer: NodeJS.Timeout;
  #timeout: NodeJS.Timeout;
  /** A DNS lookup is pending. */
  #isResolving = false;
  #isDone = false;

  constructor(address: Address, options: ConnectOptions, outcome: Outcome) {
    this.#address = address;
    this.#options = options;
    this.#outcome = outcome;
    this.#begin();
    // Defer until after I/O callbacks: after an event loop stall the connection may already be
    // established.
    this.#redialTimer = setInterval(() => setImmediate(() => this.#repeat()), REDIAL_INTERVAL_MS);
    this.#timeout = this.#startTimeout();
  }

  #begin(): void {
    const { tls: secured } = this.#options;
    this.#isResolving = isIP(this.#address.host) === 0;
    const socket = openSocket(this.#address, secured);
    /**
     * A failed connection attempt leaves the parallel attempts running, unless the connection was
     * refused.
     */
    const onError = (error: Error) => {
      this.#open.delete(socket);
      if (this.#open.size === 0 || codeOf(error) === "ECONNREFUSED") this.#fail(error);
    };
    const onClose = () => {
      this.#open.delete(socket);
      if (this.#open.size === 0) this.#fail();
    };
    this.#open.set(socket, () => void socket.off("error", onError).off("close", onClose));
    socket.on("error", onError);
    socket.on("close", onClose);
    socket.once("lookup", () => {
      this.#isResolving = false;
    });
    socket.once("connect", () => {
      this.#keepOnly(socket);
      this.#timeout = this.#startTimeout();
    });
    socket.once(secured ? "secureConnect" : "connect", () => {
      clearTimeout(this.#timeout);
      const stream = new SocketStream(socket);
      this.#open.get(socket)?.();
      this.#outcome.resolve(stream);
    });
  }

  /**
   * Starts another parallel connection attempt, unless a DNS lookup is pending: all attempts would
   * wait for it and then connect at once.
   */
  #repeat(): void {
    if (!this.#isDone && !this.#isResolving && this.#open.size < DIALS_MAX) this.#begin();
  }

  #startTimeout(): NodeJS.Timeout {
    const { timeoutMs } = this.#options;
    return setTimeout(() => {
      this.#fail(systemError("ETIMEDOUT", `timed out after ${timeoutMs / 1_000} s`));
    }, timeoutMs);
  }

  #fail(cause?: Error): void {
    this.#keepOnly(undefined);
    const code = (cause && codeOf(cause)) ?? "ECONNRESET";
    const reason = cause === undefined ? "the connection was closed" : connectionReason(cause);
    this.#outcome.reject(systemError(code, `cannot connect: ${reason || code}`, cause));
  }

  #keepOnly(kept: Socket | undefined): void {
    this.#isDone = true;
    clearInterval(this.#redialTimer);
    clearTimeout(this.#timeout);
    for (const [socket, detach] of this.#open) {
      if (socket === kept) continue;
      this.#open.delete(socket);
      detach();
      socket.on("error", () => {}).destroy();
    }
  }
}

function openSocket({ host, port }: Address, options: TlsOptions | undefined): Socket {
  const common = {
    host,
    port,
    lookup: sharedLookup,
    highWaterMark: BUFFER_BYTES,
    writableHighWaterMark: BUFFER_BYTES,
  };
  if (!options) return connect(common);
  const expected = options.serverName ?? host;
  return tls.connect({
    ...common,
    ...credentials(options),
    rejectUnauthorized: options.verifyPeer,
    // SNI must not carry an IP address, but the certificate is still verified against it.
    ...(isIP(expected) === 0 ? { servername: expected } : {}),
    checkServerIdentity: (_name, certificate) => tls.checkServerIdentity(expected, certificate),
  });
}
