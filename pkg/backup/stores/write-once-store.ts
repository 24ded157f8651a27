import type { Random } from "../../runtime/index.ts";
import { MANIFEST_NAME, parseReplacementName, WRITER_NAME } from "../names.ts";
import type { ObjectStore } from "../object-store.ts";

const FIRST_VERSION = 999_999_999_999;

const isRecord = (name: string): boolean =>
  name === WRITER_NAME || name === MANIFEST_NAME || parseReplacementName(name) !== undefined;

/** Versions sort before all timelines, so that a listing of the backup's end omits them. */
export const versionPrefix = (name: string): string => `0-${name}-`;

/**
 * Stores each change of a record under a new name, for a bucket that refuses overwrites. Versions
 * count down, so the newest is on the first page of a listing.
 */
export function writeOnceStore(store: ObjectStore, random: Random): ObjectStore {
  const newest = async (name: string): Promise<string | undefined> => {
    const found = await store.list({ prefix: versionPrefix(name), firstOnly: true });
    return found.map((one) => one.name).sort()[0];
  };
  return {
    url: store.url,
    concurrency: store.concurrency,
    async put(name, body, sizeHint) {
      if (!isRecord(name)) return store.put(name, body, sizeHint);
      const version = Number((await newest(name))?.split("-").at(-2) ?? FIRST_VERSION) - 1;
      const suffix = Buffer.from(random.bytes(4)).toString("hex");
      return store.put(`${versionPrefix(name)}${version}-${suffix}`, body);
    },
    async *get(name, firstBytes) {
      yield* store.get((isRecord(name) && (await newest(name))) || name, firstBytes);
    },
    list: (range) => store.list(range),
    delete: (name) => store.delete(name),
    removeIncomplete: (beforeMs) => store.removeIncomplete(beforeMs),
    close: () => store.close(),
  };
}
