import type { NodeId } from "../../base/index.ts";
import { type RequestHandler, TransportError } from "../../replication/ports/index.ts";
import type { Cancel, Listener, Stream } from "../../runtime/index.ts";
import { hostOf } from "./address.ts";
import { ConnectionSlots } from "./connection-slots.ts";
import type { RejectReason, TransportContext } from "./context.ts";
import { acceptHandshake } from "./handshake.ts";
import { Inbound } from "./inbound.ts";
import { Link } from "./link.ts";

/** How long the refusal of an inbound peer of another kind is reported. */
const KIND_CONFLICT_MS = 30_000;

/** Accepts and authenticates inbound connections, and keeps the newest one per peer and lane. */
export class Acceptor {
  readonly #context: TransportContext;
  readonly #handler: RequestHandler;
  readonly #onPeer: (peer: NodeId) => void;
  #listener: Listener | undefined;
  readonly #links = new Set<Link>();
  readonly #linksOf = new Map<string, number>();
  readonly #slots = new ConnectionSlots();
  readonly #failures = new Map<string, number>();
  #cancelFailureReset: Cancel | undefined;
  #wrongKind: { readonly reason: string; readonly untilMs: number } | undefined;
  #closed = false;

  /** @param onPeer - called for each completed handshake */
  constructor(context: TransportContext, handler: RequestHandler, onPeer: (peer: NodeId) => void) {
    this.#context = context;
    this.#handler = handler;
    this.#onPeer = onPeer;
  }

  /**
   * Starts listening and returns the bound address. A repeated call rebinds the same address with
   * the current certificates.
   */
  async listen(): Promise<{ readonly host: string; readonly port: number }> {
    const { network, listen } = this.#context.options;
    const options = {
      tls: this.#context.tls,
      handshakeTimeoutMs:
        this.#context.limits.acceptTimeoutMs ?? this.#context.limits.handshakeTimeoutMs,
      // The alert on refused peers ignores timeouts, which a busy peer's rehearsal can cause.
      onRefused: (reason: string, remote: string) =>
        this.#context.rejected(
          reason === "ERR_TLS_HANDSHAKE_TIMEOUT" ? "handshake_timeout" : "tls",
          remote,
          reason,
        ),
    };
    const at = this.#listener?.address ?? listen;
    const listener = await network.listen(at, options, (stream) => this.#onStream(stream));
    this.#listener = listener;
    if (!this.#closed) return listener.address;
    await listener.close();
    throw new TransportError("DISCONNECTED", "the transport was closed while it started to listen");
  }

  /** Rebinds the port with the new certificates; open connections are unaffected. */
  async renewTls(): Promise<void> {
    if (this.#listener === undefined || this.#closed) return;
    await this.#listener.close();
    await this.listen();
  }

  #onStream(stream: Stream): void {
    const host = hostOf(stream.remote);
    const refusal = this.#refusalOf(host);
    if (refusal !== undefined) {
      this.#context.rejected(refusal, stream.remote, "connection refused");
      stream.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
      stream.destroy();
      return;
    }
    const { acceptPingIntervalMs } = this.#context.limits;
    const link = new Link(this.#context, stream, acceptPingIntervalMs);
    this.#links.add(link);
    link.whenClosed(() => this.#remove(link, host));
    this.#linksOf.set(host, (this.#linksOf.get(host) ?? 0) + 1);
    void this.#handshake(link, host);
  }

  #refusalOf(host: string): RejectReason | undefined {
    const { connectionsMax, connectionsPerAddressMax, authFailuresMax } = this.#context.limits;
    if (this.#closed || this.#links.size >= connectionsMax) return "too_many_connections";
    if ((this.#linksOf.get(host) ?? 0) >= connectionsPerAddressMax) return "too_many_connections";
    if ((this.#failures.get(host) ?? 0) >= authFailuresMax) return "too_many_failures";
    return undefined;
  }

  async #handshake(link: Link, host: string): Promise<void> {
    const { acceptTimeoutMs, handshakeTimeoutMs } = this.#context.limits;
    const cancel = this.#context.options.timers.after(acceptTimeoutMs ?? handshakeTimeoutMs, () =>
      link.reject("handshake_timeout", "the peer did not finish the handshake"),
    );
    try {
      const session = await acceptHandshake(this.#context, link, (claim) =>
        this.#slots.claim(claim, link),
      );
      if (link.closed) return;
      if ("legacy" in session) {
        new Inbound(this.#context, link, this.#handler).serve(undefined, session.legacy);
      } else if (session.isRehearsal) {
        link.closeAfter(acceptTimeoutMs ?? handshakeTimeoutMs, "the rehearsal has ended");
      } else {
        new Inbound(this.#context, link, this.#handler, session).serve(session.ciphers);
        this.#onPeer(session.peer);
      }
    } catch (error) {
      const { details, message } = error as TransportError;
      if (details?.reason === "wrong_secret") this.#failed(host);
      if (details?.reason === "wrong_kind") {
        const untilMs = this.#context.options.clock.monotonicMs() + KIND_CONFLICT_MS;
        this.#wrongKind = { reason: message, untilMs };
      }
    } finally {
      cancel();
    }
  }

  #failed(host: string): void {
    this.#failures.set(host, (this.#failures.get(host) ?? 0) + 1);
    const { authFailureWindowMs } = this.#context.limits;
    this.#cancelFailureReset ??= this.#context.options.timers.after(authFailureWindowMs, () => {
      this.#cancelFailureReset = undefined;
      this.#failures.clear();
    });
  }

  #remove(link: Link, host: string): void {
    this.#links.delete(link);
    const left = (this.#linksOf.get(host) ?? 1) - 1;
    if (left > 0) this.#linksOf.set(host, left);
    else this.#linksOf.delete(host);
  }

  get kindConflict(): string | undefined {
    const last = this.#wrongKind;
    return last && this.#context.options.clock.monotonicMs() < last.untilMs
      ? last.reason
      : undefined;
  }

  get connections(): number {
    return this.#links.size;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelFailureReset?.();
    for (const link of [...this.#links]) link.close("closed by the peer's shutdown");
    await this.#listener?.close();
  }
}
