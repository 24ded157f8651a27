import { ReplicationError } from "../../replication/errors.ts";
import type { Cancel } from "../../runtime/index.ts";

export type RevocationListener = (error: ReplicationError) => void;

/**
 * The access granted by one credential. Open connections, streams and transactions subscribe to its
 * revocation.
 */
export class Grant {
  readonly #listeners = new Set<RevocationListener>();
  #revocation: ReplicationError | undefined;

  get revocation(): ReplicationError | undefined {
    return this.#revocation;
  }

  /** Calls the listener at once if the grant is already revoked. */
  onRevoked(listener: RevocationListener): Cancel {
    if (this.#revocation === undefined) this.#listeners.add(listener);
    else listener(this.#revocation);
    return () => void this.#listeners.delete(listener);
  }

  revoke(message: string): void {
    const hint = "connect again with valid credentials";
    this.#revocation = new ReplicationError("UNAUTHENTICATED", message, { hint });
    for (const listener of [...this.#listeners]) listener(this.#revocation);
    this.#listeners.clear();
  }
}
