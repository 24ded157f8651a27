import { messageOf } from "../../base/message-of.ts";
import { type PeerAddress, TransportError } from "../../replication/ports/index.ts";
import { parseAddress } from "./address.ts";
import type { TransportContext } from "./context.ts";
import { dialHandshake } from "./handshake.ts";
import { Link } from "./link.ts";
import { isTlsFailure } from "./tls-failure.ts";

/** TR-57: tests the handshake with a peer on a connection of its own, with a lane's timeouts. */
export class HandshakeRehearsals {
  readonly #context: TransportContext;
  readonly #links = new Set<Link>();
  #isClosed = false;

  constructor(context: TransportContext) {
    this.#context = context;
  }

  /** @throws TransportError `REFUSED` if either side rejects the other, or else `DISCONNECTED` */
  async run({ id: peer, address, appliesNothing }: PeerAddress): Promise<void> {
    const { options, limits, instance } = this.#context;
    const link = await this.#connect(address);
    this.#links.add(link);
    if (this.#isClosed) this.close();
    let isLate = false;
    const cancel = options.timers.after(limits.handshakeTimeoutMs, () => {
      isLate = true;
      link.close("handshake timed out");
    });
    try {
      const wanted = { peer, instance, appliesNothing, lane: "bulk", isRehearsal: true } as const;
      await dialHandshake(this.#context, link, wanted);
    } catch (error) {
      if (isLate) throw new TransportError("DISCONNECTED", "the handshake timed out");
      if (!(error instanceof TransportError) || !error.details.isCertificateSuspect) throw error;
      throw new TransportError("REFUSED", error.message, error.details);
    } finally {
      cancel();
      this.#links.delete(link);
      link.close("the rehearsal has ended");
    }
  }

  async #connect(address: string): Promise<Link> {
    const { options, limits, tls } = this.#context;
    const timeoutMs = limits.connectTimeoutMs ?? limits.handshakeTimeoutMs;
    try {
      const stream = await options.network.connect(parseAddress(address), { timeoutMs, tls });
      return new Link(this.#context, stream);
    } catch (cause) {
      const code = isTlsFailure(cause) ? "REFUSED" : "DISCONNECTED";
      throw new TransportError(code, messageOf(cause), {}, { cause });
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const link of this.#links) link.close("closed here");
  }
}
