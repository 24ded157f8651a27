import type { Random, Timers } from "../../runtime/index.ts";
import type { ObjectStore } from "../object-store.ts";
import { DirectoryStore } from "./directory-store.ts";
import type { S3Access } from "./s3-access.ts";
import type { VolumeRecord } from "./volume-guard.ts";

/** Where a backup is stored, as plain data that can be sent to a worker thread. */
export interface StoreLocation {
  readonly url: string;
  /** Set for an `s3:` URL. */
  readonly s3: S3Access | undefined;
  /** Space that a directory store leaves free on its volume. */
  readonly freeBytesMin: number;
  readonly volume?: VolumeRecord | undefined;
}

/** Does not contact the store. The S3 client is loaded only for a bucket. */
export async function openStore(
  { url, s3, freeBytesMin, volume }: StoreLocation,
  timers: Timers,
  random: Random,
  onRetry?: (text: string) => void,
): Promise<ObjectStore> {
  if (s3 === undefined) return new DirectoryStore(url, freeBytesMin, random, volume);
  const { S3Store } = await import("./s3-store.ts");
  return new S3Store(url, s3, { sdk: await import("./s3-sdk.ts"), timers, random, onRetry });
}
