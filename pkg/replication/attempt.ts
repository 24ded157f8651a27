/** How the calls under one request id are told apart in the log. Every name here is a format. */

import { uuidV7TimeMs } from "../runtime/uuid.ts";

/** The first format level that stores a refusal under its attempt, and archives request ids. */
export const ATTEMPTS_LEVEL = 14;

/** Marks an id that the library or a proxy has generated, and retries only at once. */
export const GENERATED_PREFIX = "_auto_";
/** The creation time of such an id. */
export const GENERATED_MS = 0;

/** @returns undefined if the id does not tell when it was created */
export function idCreatedMs(requestId: string): number | undefined {
  if (requestId.startsWith(GENERATED_PREFIX)) return GENERATED_MS;
  // A caller's UUID with the time 0 must not pass for a generated id.
  return uuidV7TimeMs(requestId) || undefined;
}

/** @param createdMs - for an id that is the hash of a key: the creation time of that key */
export function encodeAttempt(uniqueId: string, createdMs: number | undefined): string {
  return createdMs === undefined ? uniqueId : `${uniqueId}@${createdMs}`;
}

/** @returns the second argument of `encodeAttempt` */
export function keyCreatedMs(attempt: string): number | undefined {
  const at = attempt.indexOf("@");
  return at < 0 ? undefined : Number(attempt.slice(at + 1));
}

/** An entry without an attempt uses its id up if it is refused, so its retry is `id~2`, and so on. */
export function roundId(requestId: string, round: number): string {
  return round === 1 ? requestId : `${requestId}~${round}`;
}

/** Inverts `roundId`, but also shortens a caller's id that only resembles a round. */
export function firstRoundId(id: string): string {
  return id.includes("~") ? id.replace(/~\d+$/, "") : id;
}
