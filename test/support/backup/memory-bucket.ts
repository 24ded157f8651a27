import { BackupError, missingObject } from "../../../pkg/backup/errors.js";
import type { ObjectStore } from "../../../pkg/backup/index.js";

/** Runs before and after each request, and may delay or fail it. */
export type Interceptor = (phase: "request" | "response") => Promise<void>;

export const unavailable = (): BackupError =>
  new BackupError("BACKUP_UNAVAILABLE", "the bucket does not respond", "retry");

/** The objects of a simulated bucket. */
export class MemoryBucket {
  readonly objects = new Map<string, Buffer>();

  connect(intercept: Interceptor = async () => {}): ObjectStore {
    const { objects } = this;
    const request = async <T>(effect: () => T): Promise<T> => {
      await intercept("request");
      const result = effect();
      await intercept("response");
      return result;
    };
    return {
      url: "memory://bucket",
      list: () =>
        request(() => [...objects].map(([name, { length }]) => ({ name, sizeBytes: length }))),
      put: async (name, body) => {
        const parts: Uint8Array[] = [];
        for await (const part of body) parts.push(part);
        await request(() => objects.set(name, Buffer.concat(parts)));
      },
      get: async function* (name) {
        const bytes = await request(() => objects.get(name));
        if (bytes === undefined) throw missingObject(name);
        yield bytes;
      },
      delete: (name) => request(() => void objects.delete(name)),
      removeIncomplete: async () => {},
      close: () => {},
    };
  }
}
