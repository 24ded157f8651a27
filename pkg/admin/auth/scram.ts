import { createHash, createHmac, pbkdf2, pbkdf2Sync, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";
import type { Random } from "../../runtime/index.ts";
import type { Principal } from "./principal.ts";

const ITERATIONS = 4096;
const SALT_BYTES = 16;
const KEY_BYTES = 32;

/** A SCRAM verifier (RFC 5802). It authenticates both sides without containing the secret. */
export interface ScramKeys {
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
}

export interface Verifier extends ScramKeys {
  readonly salt: Buffer;
  readonly iterations: number;
  /** The keys of the password without SASLprep, if that changes it. See `spellingsOf`. */
  readonly rawKeys?: ScramKeys | undefined;
}

export interface ScramChallenge extends Pick<Verifier, "salt" | "iterations"> {
  /**
   * Verifies the client's SCRAM proof, and returns the principal and the server signature.
   * @throws ReplicationError `UNAUTHENTICATED`; `OVERLOADED` after too many failures from `source`
   */
  prove(
    message: string,
    proof: Buffer,
    source: string,
  ): { readonly principal: Principal; readonly signature: Buffer };
}

const hmac = (key: Uint8Array, text: string) => createHmac("sha256", key).update(text).digest();
const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest();

/**
 * Derives SCRAM salts and verifiers. Unknown users get a salt too, which prevents user enumeration.
 */
export class ScramSalts {
  readonly #key: Uint8Array;

  /** @param key - secret random bytes */
  constructor(key: Uint8Array) {
    this.#key = key;
  }

  get iterations(): number {
    return ITERATIONS;
  }

  saltOf(user: string): Buffer {
    return hmac(this.#key, user).subarray(0, SALT_BYTES);
  }

  /**
   * A mock verifier for an unknown user. No proof matches it, and it costs about as much as a real
   * lookup.
   */
  mockKeys(user: string): ScramKeys {
    const key = hmac(this.#key, `nobody ${user}`);
    return { storedKey: key, serverKey: key };
  }

  /** The keys of each spelling of the secret. */
  keysOf(user: string, secret: string): readonly ScramKeys[] {
    return spellingsOf(secret).map((text) =>
      toKeys(pbkdf2Sync(text, this.saltOf(user), ITERATIONS, KEY_BYTES, "sha256")),
    );
  }
}

const toKeys = (salted: Buffer): ScramKeys => ({
  storedKey: sha256(hmac(salted, "Client Key")),
  serverKey: hmac(salted, "Server Key"),
});

/** Runs on libuv's thread pool. */
async function deriveKeys(text: string, salt: Buffer, iterations: number): Promise<ScramKeys> {
  return toKeys(await promisify(pbkdf2)(text, salt, iterations, KEY_BYTES, "sha256"));
}

/** A verifier with a random salt, in PostgreSQL's text form (RFC 5803). */
export async function createVerifier(password: string, random: Random): Promise<string> {
  const salt = Buffer.from(random.bytes(SALT_BYTES));
  const keys = await Promise.all(
    spellingsOf(password).map((text) => deriveKeys(text, salt, ITERATIONS)),
  );
  const pairs = keys.map(
    ({ storedKey, serverKey }) => `${storedKey.toString("base64")}:${serverKey.toString("base64")}`,
  );
  return `SCRAM-SHA-256$${ITERATIONS}:${salt.toString("base64")}$${pairs.join("$")}`;
}

const VERIFIER =
  /^SCRAM-SHA-256\$([1-9]\d{0,6}):([\w+/=]+)\$([\w+/]{43}=):([\w+/]{43}=)(?:\$([\w+/]{43}=):([\w+/]{43}=))?$/;

/** @returns undefined for any other form, such as a later version's */
export function parseVerifier(text: string): Verifier | undefined {
  const [, iterations, ...parts] = VERIFIER.exec(text) ?? [];
  const [salt, storedKey, serverKey, rawStoredKey, rawServerKey] = parts
    .filter((part) => part !== undefined)
    .map((part) => Buffer.from(part, "base64"));
  if (salt === undefined || storedKey === undefined || serverKey === undefined) return undefined;
  const rawKeys = rawStoredKey &&
    rawServerKey && { storedKey: rawStoredKey, serverKey: rawServerKey };
  return { salt, iterations: Number(iterations), storedKey, serverKey, rawKeys };
}

export async function matchesPassword(verifier: Verifier, password: string): Promise<boolean> {
  const { storedKey } = await deriveKeys(saslPrep(password), verifier.salt, verifier.iterations);
  return matchesStoredKey(verifier, storedKey);
}

const NON_ASCII_SPACE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/g;
const MAPPED_TO_NOTHING =
  /\u00ad|\u034f|\u1806|[\u180b-\u180d]|\u200c|\u200d|\u2060|[\ufe00-\ufe0f]|\ufeff/g;

/** The mappings of SASLprep (RFC 4013), which clients apply to a password before they hash it. */
const saslPrep = (secret: string): string =>
  secret.replace(NON_ASCII_SPACE, " ").replace(MAPPED_TO_NOTHING, "").normalize("NFKC") || secret;

/**
 * What clients hash: first the result of SASLprep, then the secret itself if it differs. libpq hashes
 * that if SASLprep prohibits one of its characters, such as an emoji; node-postgres never does.
 */
const spellingsOf = (secret: string): readonly string[] => [...new Set([saslPrep(secret), secret])];

/**
 * Recovers the ClientKey from a SCRAM proof and hashes it into the StoredKey (RFC 5802). The result
 * is the same for every login attempt with the same secret.
 */
export function recoverStoredKey({ storedKey }: ScramKeys, message: string, proof: Buffer): Buffer {
  const signature = hmac(storedKey, message);
  if (proof.length !== signature.length) return Buffer.alloc(0);
  return sha256(proof.map((byte, at) => byte ^ (signature[at] as number)));
}

const matchesStoredKey = ({ storedKey }: ScramKeys, key: Buffer): boolean =>
  key.length === storedKey.length && timingSafeEqual(key, storedKey);

/** The keys that a SCRAM proof was made for. */
export function provenKeys<Keys extends ScramKeys>(
  candidates: readonly Keys[],
  message: string,
  proof: Buffer,
): Keys | undefined {
  return candidates.find((keys) => matchesStoredKey(keys, recoverStoredKey(keys, message, proof)));
}

export const serverSignature = ({ serverKey }: ScramKeys, message: string): Buffer =>
  hmac(serverKey, message);
