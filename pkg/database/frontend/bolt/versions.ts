import type { PackStreamFormat } from "../../../storage/values/index.ts";

export interface BoltVersion {
  readonly major: number;
  readonly minor: number;
}

/**
 * Supported Bolt versions, newest first. Each range covers version `minor` and the preceding `back`
 * minor versions. Bolt 5.5 is left out, because no driver implements it.
 */
export const VERSION_RANGES: readonly (BoltVersion & { readonly back: number })[] = [
  { major: 5, minor: 8, back: 2 },
  { major: 5, minor: 4, back: 4 },
  { major: 4, minor: 4, back: 0 },
];

export const MAGIC = Buffer.from("6060b017", "hex");
const PROPOSALS = 4;
/** Handshake length: the magic number and four 4-byte version proposals. */
export const HANDSHAKE_BYTES = MAGIC.length + PROPOSALS * 4;
const MANIFEST = 0x0000_01ff;

export const isAtLeast = (version: BoltVersion, major: number, minor: number) =>
  version.major > major || (version.major === major && version.minor >= minor);

function isSupported({ major, minor }: BoltVersion): boolean {
  return VERSION_RANGES.some(
    (range) => range.major === major && minor <= range.minor && minor >= range.minor - range.back,
  );
}

export type Negotiation =
  | { readonly kind: "version"; readonly version: BoltVersion; readonly response: Buffer }
  /** The response lists the supported versions, and the client then picks one. */
  | { readonly kind: "manifest"; readonly response: Buffer }
  | { readonly kind: "none"; readonly response: Buffer };

/** @param proposals the 16 bytes after the magic number */
export function negotiateVersion(proposals: Buffer): Negotiation {
  const words = [0, 4, 8, 12].map((at) => proposals.readUInt32BE(at));
  if (words.includes(MANIFEST)) return { kind: "manifest", response: manifest() };
  for (const word of words) {
    const [back, minor, major] = [(word >> 16) & 0xff, (word >> 8) & 0xff, word & 0xff];
    for (let below = 0; below <= Math.min(back, minor); below += 1) {
      const version = { major, minor: minor - below };
      if (isSupported(version))
        return { kind: "version", version, response: versionBytes(version) };
    }
  }
  return { kind: "none", response: Buffer.alloc(4) };
}

function versionBytes({ major, minor }: BoltVersion): Buffer {
  return Buffer.of(0, 0, minor, major);
}

/** Encodes the manifest: the number of version ranges, the ranges, and an empty capability set. */
function manifest(): Buffer {
  const ranges = VERSION_RANGES.flatMap(({ major, minor, back }) => [0, back, minor, major]);
  return Buffer.from([0, 0, 1, 0xff, VERSION_RANGES.length, ...ranges, 0]);
}

/** A 4-byte version and a capability varint of up to 10 bytes. */
const CHOICE_BYTES_MAX = 14;

/** @returns undefined if it is incomplete, null if it selects a version that was not offered */
export function readManifestChoice(
  bytes: Buffer,
): { readonly version: BoltVersion; readonly size: number } | null | undefined {
  let size = 5;
  while (size <= bytes.length && (bytes[size - 1] as number) >= 0x80) size += 1;
  if (size > CHOICE_BYTES_MAX) return null;
  if (size > bytes.length) return undefined;
  const version = { major: bytes[3] as number, minor: bytes[2] as number };
  return bytes[0] === 0 && bytes[1] === 0 && isSupported(version) ? { version, size } : null;
}

/** @param patches the `patch_bolt` list that a Bolt 4.4 client sent in HELLO */
export function formatOf(version: BoltVersion, patches: readonly unknown[]): PackStreamFormat {
  const isFive = isAtLeast(version, 5, 0);
  return { elementIds: isFive, utc: isFive || patches.includes("utc") };
}
