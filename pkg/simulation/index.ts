/**
 * The deterministic simulator: virtual time, disks that lose unsynced writes and a network that
 * fails, as implementations of the runtime's clock, file system and network interfaces. Events run
 * one at a time and all randomness is seeded, so a seed always gives the same run. Used by this
 * repository's simulations and by the published `simulate`.
 */
export { NodeTime } from "./node-time.ts";
export { ProcessNetwork } from "./process-network.ts";
export { type Ratio, type SeededRandom, seededRandom } from "./seeded-random.ts";
export { settle } from "./settle.ts";
export { SimDisk } from "./sim-disk.ts";
export { SECTOR_BYTES } from "./sim-inode.ts";
export { type Crash, SimMachine } from "./sim-machine.ts";
export { SimNetwork } from "./sim-network.ts";
export type { StreamLink } from "./sim-stream.ts";

export { VirtualTime } from "./virtual-time.ts";
