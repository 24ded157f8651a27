import { rereadSecret } from "./reread-secret.ts";
import type { S3Access } from "./s3-access.ts";

export interface KeyPair {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Counts the changes of the files. */
  readonly version: number;
}

/**
 * BK-26: an access key whose files can change. Its id and its secret may arrive at different times,
 * so the pair that the service last accepted stays available until it accepts the new one.
 */
export class RotatingKey {
  readonly #access: S3Access;
  #preferred: KeyPair;
  #newest: KeyPair;
  #accepted: KeyPair;

  constructor(initial: KeyPair, access: S3Access) {
    this.#access = access;
    this.#preferred = initial;
    this.#newest = initial;
    this.#accepted = initial;
  }

  /** Reads the files, and returns the pair to try first. */
  reload(): KeyPair {
    const { accessKeyIdFile, secretAccessKeyFile } = this.#access;
    const known = this.#newest;
    const accessKeyId = rereadSecret(accessKeyIdFile) || known.accessKeyId;
    const secretAccessKey = rereadSecret(secretAccessKeyFile) || known.secretAccessKey;
    if (accessKeyId !== known.accessKeyId || secretAccessKey !== known.secretAccessKey) {
      this.#newest = { accessKeyId, secretAccessKey, version: known.version + 1 };
      this.#preferred = this.#newest;
    }
    return this.#preferred;
  }

  /** Keeps the newest accepted pair: responses can arrive in any order. */
  onAccepted(pair: KeyPair): void {
    if (pair.version <= this.#accepted.version) return;
    if (this.#preferred === this.#accepted) this.#preferred = pair;
    this.#accepted = pair;
  }

  /** @returns the next pair to try for a request that was refused with all of `refused` */
  onRefused(refused: readonly KeyPair[]): KeyPair | undefined {
    const next = [this.#newest, this.#accepted].find((pair) => !refused.includes(pair));
    if (next !== undefined && refused.includes(this.#preferred)) this.#preferred = next;
    return next;
  }
}
