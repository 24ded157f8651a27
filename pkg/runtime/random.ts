/** Source of randomness: `node:crypto` in production, a seeded generator in simulations. */
export interface Random {
  /** A uniformly distributed integer from 0 to `boundExclusive - 1`; the bound is at most 2^32. */
  below(boundExclusive: number): number;
  /** Fresh bytes, owned by the caller. */
  bytes(count: number): Uint8Array;
}
