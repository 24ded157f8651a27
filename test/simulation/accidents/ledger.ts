import type { Durability } from "../../../pkg/replication/index.ts";

/** Each write creates one graph node or counter, and is known by its name. */
export type Writes = ReadonlySet<string>;

export interface Acknowledgement {
  readonly durability: Durability;
  /** The deployment that the client wrote to. */
  readonly deployment: string;
  readonly region: string | null;
  /** The writes that the acknowledging node had applied before this one. */
  readonly predecessors: Writes;
}

export const union = (...sets: readonly Writes[]): Writes =>
  new Set(sets.flatMap((set) => [...set]));

export const without = (set: Iterable<string>, other: Writes): string[] =>
  [...set].filter((id) => !other.has(id));

export const areEqual = (a: Writes, b: Writes): boolean =>
  a.size === b.size && without(a, b).length === 0;

/** Finds writes in a log entry or an uncompressed file. Commands hold their data in base64. */
export function writesInBytes({ buffer, byteOffset, length }: Uint8Array): Writes {
  const text = Buffer.from(buffer, byteOffset, length).toString("latin1");
  const commands = text.match(/(?<="Data":")[\w+/=]+/g) ?? [];
  const decoded = commands.map((data) => Buffer.from(data, "base64").toString("latin1"));
  return new Set([text, ...decoded].join().match(/write-\d{3}/g));
}

/** What the clients know. It uses no index, term or history id. */
export class Ledger {
  readonly acknowledged = new Map<string, Acknowledgement>();
  #issued = 0;

  nextId(): string {
    this.#issued += 1;
    return `write-${String(this.#issued).padStart(3, "0")}`;
  }

  acknowledgedOf(writes: Writes): Writes {
    return new Set([...writes].filter((id) => this.acknowledged.has(id)));
  }

  acknowledgedBy(deployment: string): Writes {
    const own = [...this.acknowledged].filter(([, write]) => write.deployment === deployment);
    return new Set(own.map(([id]) => id));
  }

  /**
   * Describes why no single history leads to this content, if none does.
   * @param merges - whether concurrent writes of one database may be merged, as regions do
   */
  findMixture(content: Writes, merges: boolean): string | undefined {
    let previous: { readonly id: string; readonly isForeign: boolean } | undefined;
    for (const [id, { predecessors, deployment }] of this.acknowledged) {
      if (!content.has(id)) continue;
      const [absent] = without(predecessors, content);
      if (absent !== undefined) return `${id} without its predecessor ${absent}`;
      const isForeign = [
        deployment,
        ...[...predecessors].map((one) => this.acknowledged.get(one)?.deployment),
      ].includes("foreign");
      if (merges && !isForeign && this.#beginsRegionOfForeign(id, content)) continue;
      const mayMerge = merges && previous?.isForeign === isForeign;
      if (previous !== undefined && !predecessors.has(previous.id) && !mayMerge)
        return `${previous.id} and ${id}, which belong to different histories`;
      previous = { id, isForeign };
    }
    return undefined;
  }

  /**
   * Whether the write was made on an empty disk, which belongs to no database, in a region of which
   * the foreign content has no write. That is a region's first contact with its database.
   */
  #beginsRegionOfForeign(id: string, content: Writes): boolean {
    const { predecessors, region } = this.acknowledged.get(id) as Acknowledgement;
    const foreign = [...this.acknowledgedBy("foreign")].filter((one) => content.has(one));
    const [first] = foreign;
    if (first === undefined || [id, ...predecessors].some((one) => one < first)) return false;
    return foreign.every((one) => this.acknowledged.get(one)?.region !== region);
  }
}
