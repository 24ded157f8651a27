import type { NodeId } from "../../base/index.ts";
import type { PeerGate, PeerPayload } from "../../replication/ports/index.ts";
import { MessageType } from "../codec/codes.ts";
import { encodeForLink, type Link } from "./link.ts";

/** The error code of a request that the peer's gate refused. */
export const HISTORY_REFUSED = "WRONG_HISTORY";

/** One end of the exchange of history reports on a connection. */
export class HistoryExchange {
  readonly #gate: PeerGate;
  readonly #link: Link;
  readonly #peer: NodeId;
  #sentRevision: number | undefined;
  /** Returns the reason to refuse the peer's next request, if there is one. */
  refusal: () => string | undefined = () => "the request precedes the sender's history report";

  constructor(gate: PeerGate, link: Link, peer: NodeId) {
    this.#gate = gate;
    this.#link = link;
    this.#peer = peer;
  }

  send(): void {
    if (this.#link.closed) return;
    this.#sentRevision = this.#gate.revision;
    this.#link.send(encodeForLink({ type: MessageType.history, payload: this.#gate.report() }));
  }

  sendIfChanged(): void {
    if (this.#sentRevision !== this.#gate.revision) this.send();
  }

  receive(report: PeerPayload | undefined): void {
    try {
      this.refusal = this.#gate.examine(this.#peer, report ?? null);
    } catch (error) {
      if ((error as { code?: unknown }).code !== "INVALID") throw error;
      this.#link.reject("bad_frame", (error as Error).message);
    }
  }
}
