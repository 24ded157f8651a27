import type { AbortMember } from "../../replication/abort/abort-member.js";
import type { PeerCredentials } from "../../replication/index.js";
import type { SkipMember } from "../../replication/skip/skip-member.js";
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
  readonly #member: SkipMember | undefined;
  readonly #aborts: AbortMember | undefined;
  #tls: TlsOptions | undefined;

  /** @param member - exchanges skipped entries with the peers, even after the node has failed */
  constructor(member?: SkipMember, aborts?: AbortMember) {
    this.#aborts = aborts;
    this.#member = member;
  }

  /** The TLS options of the last reload; undefined before the first. */
  get renewedTls(): TlsOptions | undefined {
    return this.#tls;
  }

  open(options: TransportOptions): ClusterTransport {
    const member = this.#member;
    const gate = member && options.gate ? member.gate(options.gate, options.logger) : options.gate;
    const transport = createTransport({ ...options, gate });
    if (member !== undefined) {
      const listen = transport.listen.bind(transport);
      transport.listen = (handler) =>
        listen(member.handler(this.#aborts?.handler(handler) ?? handler));
    }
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
