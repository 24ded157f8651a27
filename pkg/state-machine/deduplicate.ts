import type { LogIndex } from "../base/index.js";
import type { Refusal } from "../replication/command-envelope.js";
import type { ApplyResult } from "../replication/ports/index.js";
import { KEY_REUSED } from "./idempotency-cache.js";

interface Request {
  readonly requestId: string;
  readonly timestampMs: number;
}

interface RequestStore<Cached> {
  find(requestId: string, index: number): Cached | undefined;
  isExpired(requestId: string, timestampMs: number): boolean;
}

/** What differs between the kinds of state. It decides the results of entries, so it is a format. */
export interface RetryRules<Cached, R extends Request = Request> {
  readonly expired: Refusal;
  /** @returns `reused` if the id belongs to another request, which was applied */
  replay(first: Cached, index: LogIndex, request: R): ApplyResult | "reused";
}

/**
 * Decides by its request id whether the command at `index` is applied.
 * @returns undefined if it is; otherwise the entry's result
 */
export function deduplicate<Cached, R extends Request>(
  store: RequestStore<Cached>,
  rules: RetryRules<Cached, R>,
  index: LogIndex,
  request: R,
): ApplyResult | undefined {
  const { requestId, timestampMs } = request;
  if (requestId === "") return undefined;
  const first = store.find(requestId, index);
  if (first === undefined) {
    if (!store.isExpired(requestId, timestampMs)) return undefined;
    return { index, replayed: false, ok: false, ...rules.expired };
  }
  const result = rules.replay(first, index, request);
  return result === "reused" ? { index, replayed: false, ok: false, ...KEY_REUSED } : result;
}
