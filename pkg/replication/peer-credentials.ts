import type { TlsOptions } from "../runtime/index.ts";

/** The credentials with which a node authenticates to its peers. */
export interface PeerCredentials {
  readonly secret: Uint8Array | undefined;
  /** The former cluster secret, which is still accepted during a rolling rotation. */
  readonly previousSecret?: Uint8Array | undefined;
  readonly tls: TlsOptions | undefined;
}
