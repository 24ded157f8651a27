import type { PeerCredentials } from "../../replication/index.js";
import type { TlsOptions } from "../../runtime/index.js";
import {
  type ClusterTransport,
  createTransport,
  type TransportOptions,
} from "../../transport/index.js";

/**
 * Tracks a node's transports, so that a reload gives all of them the same secrets and certificates.
 */
export class ClusterTransports {
  readonly #opened: ClusterTransport[] = [];
  #tls: TlsOptions | undefined;

  /** The TLS options of the last reload; undefined before the first. */
  get renewedTls(): TlsOptions | undefined {
    return this.#tls;
  }

  open(options: TransportOptions): ClusterTransport {
    const transport = createTransport(options);
    this.#opened.push(transport);
    return transport;
  }

  /**
   * @throws TransportError `INVALID` if the first transport rejects the credentials; nothing has
   * changed then
   */
  async renew(proof: PeerCredentials): Promise<void> {
    for (const transport of this.#opened) await transport.updateCredentials(proof);
    this.#tls = proof.tls;
  }
}
