import dns from "node:dns";
import type { LookupFunction } from "node:net";
import { poolMonitor } from "./pool-monitor.ts";

type Result = Parameters<Parameters<LookupFunction>[2]>;

/** Beyond this many names, the least recently resolved one is forgotten. */
const REMEMBERED_MAX = 1_000;

const pending = new Map<string, Promise<Result>>();
const lastResults = new Map<string, Result>();

/**
 * Like `dns.lookup`, with one pending lookup per name. A lookup cannot be cancelled, and libuv runs
 * two at a time by default, so the retries for one unanswered name would delay all other names.
 * The system's resolver runs only in libuv's pool: if that is congested, the name's last addresses
 * are returned, and the lookup updates them later.
 */
export const sharedLookup: LookupFunction = (name, options, callback) => {
  const key = JSON.stringify([name, options]);
  let lookup = pending.get(key);
  if (lookup === undefined) {
    lookup = new Promise((resolve) => dns.lookup(name, options, (...result) => resolve(result)));
    pending.set(key, lookup);
    lookup.then(
      (result) => onResult(key, result),
      () => pending.delete(key),
    );
  }
  orLastResult(lookup, lastResults.get(key)).then(
    (result) => callback(...result),
    (error: Error) => callback(error, []),
  );
};

function onResult(key: string, result: Result): void {
  pending.delete(key);
  lastResults.delete(key);
  if (!result[0]) lastResults.set(key, result);
  if (lastResults.size > REMEMBERED_MAX)
    lastResults.delete(lastResults.keys().next().value as string);
}

function orLastResult(lookup: Promise<Result>, last: Result | undefined): Promise<Result> {
  if (last === undefined) return lookup;
  return new Promise((resolve, reject) => {
    const useLast = (): void => resolve(last);
    poolMonitor.watch(useLast);
    lookup.finally(() => poolMonitor.unwatch(useLast)).then(resolve, reject);
  });
}
