import { rereadSecret } from "./reread-secret.js";
import type { S3Access } from "./s3-access.js";

interface KeyPair {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/**
 * BK-26: an access key whose files can change. Its id and its secret may arrive at different times,
 * so the pair that the service last accepted stays available until it accepts the new one.
 */
export class RotatingKey {
  /** The pair that signs the next request. */
  current: KeyPair;
  readonly #access: S3Access;
  #newest: KeyPair;
  #accepted: KeyPair;

  constructor(initial: KeyPair, access: S3Access) {
    this.#access = access;
    this.current = initial;
    this.#newest = initial;
    this.#accepted = initial;
  }

  reload(): KeyPair {
    const { accessKeyIdFile, secretAccessKeyFile } = this.#access;
    const known = this.#newest;
    const accessKeyId = rereadSecret(accessKeyIdFile) || known.accessKeyId;
    const secretAccessKey = rereadSecret(secretAccessKeyFile) || known.secretAccessKey;
    if (accessKeyId !== known.accessKeyId || secretAccessKey !== known.secretAccessKey) {
      this.#newest = { accessKeyId, secretAccessKey };
      this.current = this.#newest;
    }
    return this.current;
  }

  /** If the pair has changed during the request, either may have signed it. */
  onAccepted(pair: KeyPair): void {
    if (pair === this.current) this.#accepted = pair;
  }

  /** @returns whether there is another pair to try */
  onRefused(pair: KeyPair): boolean {
    if (pair === this.current) this.current = pair === this.#newest ? this.#accepted : this.#newest;
    return this.#newest !== this.#accepted || pair !== this.current;
  }
}
