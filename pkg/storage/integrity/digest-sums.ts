import { shardOf } from "../canonical.ts";
import {
  type EdgeRecord,
  edgeHash,
  type IndexRecord,
  indexHash,
  indexId,
  type NodeRecord,
  nodeHash,
} from "../graph/records.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import { type RowRecord, rowHash, rowId } from "../tables/row.ts";

const MODULUS = 2 ** 48;

/**
 * The state digest: an incrementally maintained checksum that replicas compare. Records are
 * partitioned into shards by a hash of their key, and each shard sums its records' 48-bit hashes.
 * Addition commutes, so the digest does not depend on the order of writes.
 */
export class DigestSums {
  readonly #sums = new Float64Array(STORAGE_LIMITS.digestShards);

  changeNode(id: string, before: NodeRecord | undefined, after: NodeRecord | undefined): void {
    this.change(`n:${id}`, before?.hash ?? 0, after?.hash ?? 0);
  }

  changeEdge(id: string, before: EdgeRecord | undefined, after: EdgeRecord | undefined): void {
    this.change(`e:${id}`, before?.hash ?? 0, after?.hash ?? 0);
  }

  changeIndex(before: IndexRecord | undefined, after: IndexRecord | undefined): void {
    const index = after ?? before;
    if (index === undefined) return;
    this.change(`i:${indexId(index)}`, before?.hash ?? 0, after?.hash ?? 0);
  }

  /** Serializes the sums, to be stored with the state machine's metadata. */
  encode(): Uint8Array {
    return new Uint8Array(this.#sums.slice().buffer);
  }

  load(bytes: Uint8Array): void {
    this.#sums.set(new Float64Array(new Uint8Array(bytes).buffer));
  }

  setShards(shards: readonly number[]): void {
    this.#sums.set(shards);
  }

  clear(): void {
    this.#sums.fill(0);
  }

  toShards(): readonly number[] {
    return [...this.#sums];
  }

  /**
   * Replaces a record's hash in its shard's sum. A hash of 0 means that the record does not exist.
   * @param key - the record's id with a prefix for its type, such as `t:` for a table row
   */
  change(key: string, before: number, after: number): void {
    const shard = shardOf(key);
    const sum = (this.#sums[shard] as number) - before + after;
    this.#sums[shard] = sum - Math.floor(sum / MODULUS) * MODULUS;
  }
}

/** Recomputes the digest from the records, ignoring their stored hashes. */
export function sumContent(content: {
  readonly nodes: Iterable<NodeRecord>;
  readonly edges: Iterable<EdgeRecord>;
  readonly indexes: Iterable<IndexRecord>;
  readonly tableRows: Iterable<RowRecord>;
}): readonly number[] {
  const sums = new DigestSums();
  for (const n of content.nodes) sums.changeNode(n.id, undefined, { ...n, hash: nodeHash(n) });
  for (const e of content.edges) sums.changeEdge(e.id, undefined, { ...e, hash: edgeHash(e) });
  for (const i of content.indexes) sums.changeIndex(undefined, { ...i, hash: indexHash(i) });
  for (const row of content.tableRows) sums.change(`t:${rowId(row)}`, 0, rowHash(row));
  return sums.toShards();
}
