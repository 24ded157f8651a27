import type { TlsOptions } from "../runtime/index.js";

/** The credentials with which a node authenticates to its peers. */
export interface PeerCredentials {
  readonly secret: Uint8Array | undefined;
  /** Also accepted during a rolling rotation of the secret. */
  readonly previousSecret?: Uint8Array | undefined;
  readonly tls: TlsOptions | undefined;
}
