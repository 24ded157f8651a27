import { BackupError, missingObject } from "../../../pkg/backup/errors.ts";
import type { ObjectStore } from "../../../pkg/backup/index.ts";
import { isInRange } from "../../../pkg/backup/object-store.ts";

/** Runs before and after each request, and may delay or fail it. */
export type Interceptor = (phase: "request" | "response", request: string) => Promise<void>;

export const unavailable = (): BackupError =>
  new BackupError("BACKUP_UNAVAILABLE", "the bucket does not respond", "retry");

/** The objects of a simulated bucket. */
export class MemoryBucket {
  readonly objects = new Map<string, Buffer>();
  pageObjects = 1_000;
  refusesOverwrites = false;
  requests = 0;

  connect(intercept: Interceptor = async () => {}, missing = missingObject): ObjectStore {
    const { objects } = this;
    const request = async <T>(what: string, effect: () => T): Promise<T> => {
      await intercept("request", what);
      this.requests += 1;
      const result = effect();
      await intercept("response", what);
      return result;
    };
    return {
      url: "memory://bucket",
      concurrency: 4,
      // As in S3, each page is a request, and the listing is not atomic.
      list: async (range = {}) => {
        const listed: { name: string; sizeBytes: number }[] = [];
        for (let rest = range; ; rest = { ...range, after: listed.at(-1)?.name ?? "" }) {
          const isLast = await request("LIST", () => {
            const names = [...objects.keys()].filter((name) => isInRange(name, rest)).sort();
            for (const name of names.slice(0, this.pageObjects))
              listed.push({ name, sizeBytes: (objects.get(name) as Buffer).length });
            return names.length <= this.pageObjects;
          });
          if (isLast || range.firstOnly) return listed;
        }
      },
      put: async (name, body) => {
        const parts: Uint8Array[] = [];
        for await (const part of body) parts.push(part);
        if (this.refusesOverwrites && objects.has(name)) throw unavailable();
        await request(`PUT ${name}`, () => objects.set(name, Buffer.concat(parts)));
      },
      get: async function* (name) {
        const bytes = await request(`GET ${name}`, () => objects.get(name));
        if (bytes === undefined) throw missing(name);
        yield bytes;
      },
      delete: (name) => request(`DELETE ${name}`, () => void objects.delete(name)),
      removeIncomplete: async () => {},
      close: () => {},
    };
  }
}
