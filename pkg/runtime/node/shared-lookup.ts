import dns from "node:dns";
import type { LookupFunction } from "node:net";

const pending = new Map<string, Promise<Parameters<Parameters<LookupFunction>[2]>>>();

/**
 * Like `dns.lookup`, with one pending lookup per name. A lookup cannot be cancelled, and libuv runs
 * two at a time by default, so the retries for one unanswered name would delay all other names.
 */
export const sharedLookup: LookupFunction = (name, options, callback) => {
  const key = JSON.stringify([name, options]);
  let lookup = pending.get(key);
  if (lookup === undefined) {
    lookup = new Promise((resolve) => dns.lookup(name, options, (...result) => resolve(result)));
    pending.set(key, lookup);
    const forget = () => pending.delete(key);
    lookup.then(forget, forget);
  }
  lookup.then(
    (result) => callback(...result),
    (error: Error) => callback(error, []),
  );
};
