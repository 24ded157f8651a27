import type { JsonObject } from "../base/index.ts";
import type { AcknowledgedEntry } from "../replication/outcomes/outcome-files.ts";
import type { Entry } from "../replication/ports/index.ts";
import type { Random } from "../runtime/index.ts";
import { buildCatalog, type Catalog, firstGapOf, type Segment } from "./catalog.ts";
import { unpackEntries, withOutcomes } from "./entry-codec.ts";
import { corruptObject, unlessUnreadable } from "./errors.ts";
import { decodeIdentity, type Identity } from "./identity.ts";
import { parseIdentityName, parseName, type Range } from "./names.ts";
import {
  type DecodedObject,
  decodeObject,
  encodeObject,
  type ObjectContent,
  SALT_BYTES,
} from "./object-format.ts";
import type { ObjectStore, StoredObject } from "./object-store.ts";
import { writeOnceStore } from "./stores/write-once-store.ts";

/** The metadata of a snapshot object. */
export type SnapshotOrigin = {
  readonly clusterId: string;
  readonly nodeId: string;
  /** The kind of store, which determines how entries are applied. */
  readonly model: string;
  /** Set instead of a body for the state of a new database. */
  readonly isEmpty?: true;
  /** The size of the body before compression. Earlier releases neither write nor read it. */
  readonly sizeBytes?: number;
  /** Set if an application's state has changed only through the log since the previous snapshot. */
  readonly isRedundant?: true;
  /** Set if the entries after an application's snapshot can be replayed without its code. */
  readonly replaysWithoutCode?: true;
};

export interface SegmentContent {
  readonly entries: readonly AcknowledgedEntry[];
  /** The `digestHash` after the last entry, if the leader recorded it. */
  readonly digest: string | undefined;
}

/** The part of a segment's content that is in a range. */
export function sliceOf(
  { entries, digest }: SegmentContent,
  { first, index }: Range,
): SegmentContent {
  const offset = (entries[0] as Entry).index;
  return {
    entries: entries.slice(first - offset, index + 1 - offset),
    digest: entries.at(-1)?.index === index ? digest : undefined,
  };
}

const LISTINGS_MAX = 4;
/** Enough for the header and the metadata of an object. */
const METADATA_BYTES = 4_096;

/** A backup: an object store, and the encoding and encryption of its objects. */
export class Repository {
  readonly store: ObjectStore;
  readonly #secret: string | undefined;
  readonly #random: Random;
  /** The identities of the last listing, by timeline. They never change. */
  #identities: ReadonlyMap<string, Identity> = new Map();

  /** @param secret - the encryption key; undefined for an unencrypted backup */
  constructor(store: ObjectStore, secret: string | undefined, random: Random) {
    this.store = store;
    this.#secret = secret;
    this.#random = random;
  }

  get isEncrypted(): boolean {
    return this.#secret !== undefined;
  }

  hasKey(secret: string): boolean {
    return secret === this.#secret;
  }

  withKey(secret: string): Repository {
    return new Repository(this.store, secret, this.#random);
  }

  /** The same backup, accessed without overwriting any object. */
  writeOnce(): Repository {
    return new Repository(writeOnceStore(this.store, this.#random), this.#secret, this.#random);
  }

  withoutKey(): Repository {
    return new Repository(this.store, undefined, this.#random);
  }

  /**
   * Lists the backup. A listing is not atomic, and can miss both a merged segment and its parts, so
   * a gap counts only if the next listing has it too.
   * @param known - identities that need not be read
   */
  async catalog(known?: ReadonlyMap<string, Identity>): Promise<Catalog> {
    let previous = "";
    for (let listings = 1; ; listings += 1) {
      const catalog = await this.catalogOf(await this.store.list(), known);
      const gaps = catalog.histories.flatMap((history) => firstGapOf(history) ?? []).join();
      if (gaps === "" || gaps === previous || listings === LISTINGS_MAX) return catalog;
      previous = gaps;
    }
  }

  async catalogOf(
    objects: readonly StoredObject[],
    known?: ReadonlyMap<string, Identity>,
  ): Promise<Catalog> {
    const identities = new Map<string, Identity>();
    for (const { name } of objects) {
      const id = parseIdentityName(name);
      if (id === undefined) continue;
      const identity =
        this.#identities.get(id) ??
        known?.get(id) ??
        (await unlessUnreadable(this.readPlain(name).then(decodeIdentity)));
      if (identity !== undefined) identities.set(id, identity);
    }
    this.#identities = identities;
    return buildCatalog(objects, identities);
  }

  /** Writes an object that is readable without the key. */
  writePlain(name: string, metadata: JsonObject, body: Uint8Array[] = []): Promise<void> {
    const salt = new Uint8Array(SALT_BYTES);
    return this.store.put(name, encodeObject(name, { metadata, body }, undefined, salt));
  }

  async readPlain(name: string): Promise<JsonObject> {
    return (await this.withoutKey().read(name)).metadata;
  }

  /** Reads the metadata of a snapshot, which also checks the key. */
  async readOrigin(name: string): Promise<SnapshotOrigin> {
    return (await this.readMetadata(name)) as SnapshotOrigin;
  }

  /** Downloads only the start of an object. */
  async readMetadata(name: string): Promise<JsonObject> {
    const source = this.store.get(name, METADATA_BYTES);
    const { metadata, body } = await decodeObject(name, source, this.#secret);
    await body[Symbol.asyncIterator]().return?.();
    return metadata;
  }

  write(name: string, content: ObjectContent, sizeHint?: number): Promise<void> {
    const salt = this.#random.bytes(SALT_BYTES);
    return this.store.put(name, encodeObject(name, content, this.#secret, salt), sizeHint);
  }

  open(name: string): Promise<DecodedObject> {
    return decodeObject(name, this.store.get(name), this.#secret);
  }

  /** Reads and verifies an object that fits in memory. */
  async read(name: string): Promise<{ readonly metadata: JsonObject; readonly bytes: Buffer }> {
    const { metadata, body } = await this.open(name);
    const parts: Uint8Array[] = [];
    for await (const part of body) parts.push(part);
    return { metadata, bytes: Buffer.concat(parts) };
  }

  async readSegment(segment: Segment): Promise<SegmentContent> {
    const { metadata, bytes } = await this.read(segment.name);
    const entries = unpackEntries(bytes, parseName(segment.name) as Range);
    if (entries === undefined)
      throw corruptObject(segment.name, "its entries do not match its name");
    const digest = typeof metadata.digest === "string" ? metadata.digest : undefined;
    const { outcomes } = metadata;
    const acknowledged = typeof outcomes === "string" ? withOutcomes(entries, outcomes) : entries;
    return sliceOf({ entries: acknowledged, digest }, segment);
  }
}
