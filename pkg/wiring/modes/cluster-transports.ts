import type { AbortMember } from "../../replication/abort/abort-member.ts";
import type { PeerCredentials } from "../../replication/index.ts";
import type { SkipMember } from "../../replication/skip/skip-member.ts";
import type { TlsOptions } from "../../runtime/index.ts";
import {
  type ClusterTransport,
  createTransport,
  type TransportOptions,
} from "../../transport/index.ts";
import { type CertificateUse, checkRenewal } from "../settings/check-renewal.ts";

/**
 * Tracks a node's transports, so that a reload gives all of them the same secrets and certificates.
 */
export class ClusterTransports {
  readonly #opened: ClusterTransport[] = [];
  readonly #member: SkipMember | undefined;
  readonly #aborts: AbortMember | undefined;
  #tls: TlsOptions | undefined;
  #use: CertificateUse | undefined;

  /** @param member - exchanges skipped entries with the peers, even after the node has failed */
  constructor(member?: SkipMember, aborts?: AbortMember) {
    this.#aborts = aborts;
    this.#member = member;
  }

  /** The TLS options in effect. */
  get renewedTls(): TlsOptions | undefined {
    return this.#tls;
  }

  open(
    options: TransportOptions & { readonly advertisedHost?: string | undefined },
  ): ClusterTransport {
    const { clusterId, nodeId, advertisedHost: host, tls } = options;
    this.#use = { clusterId, host, nodeIds: [...(this.#use?.nodeIds ?? []), nodeId], dials: true };
    this.#tls ??= tls;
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
   * @throws if the credentials are unusable; nothing has changed then
   */
  async renew(proof: PeerCredentials): Promise<void> {
    if (this.#use !== undefined) await checkRenewal(this.#tls, proof.tls, this.#use);
    for (const transport of this.#opened) await transport.updateCredentials(proof);
    this.#tls = proof.tls;
  }
}
