import type { SeededRandom } from "../support/index.ts";

/** Kinds of silent corruption that disks, memory and controllers cause in files at rest. */
export const ROTS = ["bit", "page", "swap", "old"] as const;
export type Rot = (typeof ROTS)[number];

const PAGE_BYTES = 4_096;

/**
 * Corrupts a file in place: flips a bit, fills a page with noise, swaps two pages, or reverts a
 * page as after a lost write.
 * @param earlier - an earlier copy of the file, for `old`
 */
export function rot(bytes: Buffer, kind: Rot, random: SeededRandom, earlier?: Buffer): string {
  const pages = Math.floor(bytes.length / PAGE_BYTES);
  const pageAt = (page: number) => bytes.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
  if (kind === "bit") {
    const at = random.below(bytes.length);
    const bit = random.below(8);
    bytes[at] = (bytes[at] as number) ^ (1 << bit);
    return `bit ${bit} of byte ${at}`;
  }
  const page = random.below(pages);
  if (kind === "page") {
    for (const [at] of pageAt(page).entries()) bytes[page * PAGE_BYTES + at] = random.below(256);
    return `page ${page} is noise`;
  }
  if (kind === "swap") {
    const other = random.below(pages);
    const kept = Buffer.from(pageAt(page));
    pageAt(other).copy(bytes, page * PAGE_BYTES);
    kept.copy(bytes, other * PAGE_BYTES);
    return `pages ${page} and ${other} have changed places`;
  }
  const old = earlier?.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
  if (old?.length === PAGE_BYTES) old.copy(bytes, page * PAGE_BYTES);
  return `page ${page} is an old one`;
}
