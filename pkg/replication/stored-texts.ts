/**
 * Sentences that earlier releases have made formats: causes in the failover log, and rejections in
 * the idempotency cache, which replicas compare. They cannot change, and only this module parses them.
 */

import type { ReplicationError } from "./errors.ts";

interface FailoverCause {
  readonly isFirstLeader: boolean;
  readonly isHandover: boolean;
  /** The leader that a follower began to follow. */
  readonly followed: string | undefined;
  /** How long writes were paused, with its unit. */
  readonly pause: string | undefined;
}

export function readFailoverCause(cause: string): FailoverCause {
  return {
    isFirstLeader: cause.startsWith("first "),
    isHandover: cause.endsWith("handed over"),
    followed: /^following (.+)$/.exec(cause)?.[1],
    pause: /writes paused for ([\d.]+ s)/.exec(cause)?.[1],
  };
}

/** Whether a write failed because the leader had replaced it with a probe. It can be proposed again. */
export const isProbeRefusal = ({ code, message }: ReplicationError): boolean =>
  code === "VERSION_MISMATCH" &&
  /^node "probe" has version \d+, not 9007199254740991$/.test(message);

type ViolatedConstraint = {
  readonly isNode: boolean;
  readonly id: string;
  readonly label: string;
} & (
  | { readonly kind: "duplicate"; readonly properties: readonly string[] }
  | { readonly kind: "missing"; readonly property: string }
  | {
      readonly kind: "type";
      readonly property: string;
      readonly found: string;
      readonly required: string;
    }
);

const VIOLATION =
  /^constraint ".*?" on (.*?): (nodes?|relationships?|.+? of (?:node|relationship)) (".*)$/s;
const DUPLICATE = /^"(.*?)" and ".* have the same (.*)$/s;
const MISSING = /^"(.*)" has no (.*)$/s;
const WRONG_TYPE = /^"(.*)" has the type (.*), and must be (.*)$/s;

/** @param message - of a `CONSTRAINT_VIOLATED` rejection by the graph */
export function readViolation(message: string): ViolatedConstraint | undefined {
  const [, label = "", subject = "", rest = ""] = VIOLATION.exec(message) ?? [];
  const scope = { isNode: /nodes?$/.test(subject), label };
  const [, holder, names = ""] = (subject.endsWith("s") && DUPLICATE.exec(rest)) || [];
  if (holder !== undefined)
    return { ...scope, kind: "duplicate", id: holder, properties: names.split(", ") };
  const [, id, found = "", required = ""] = WRONG_TYPE.exec(rest) ?? [];
  if (id !== undefined) {
    const property = subject.slice(0, subject.lastIndexOf(" of "));
    return { ...scope, kind: "type", id, property, found, required };
  }
  const [, owner, property = ""] = MISSING.exec(rest) ?? [];
  return owner === undefined ? undefined : { ...scope, kind: "missing", id: owner, property };
}
