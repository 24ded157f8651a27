/**
 * The deterministic simulator: virtual time, disks that lose unsynced writes and a network that
 * fails, as implementations of the runtime's clock, file system and network interfaces. Events run
 * one at a time and all randomness is seeded, so a seed always gives the same run. Used by this
 * repository's simulations and by the published `simulate`.
 */
export { NodeTime } from "./node-time.js";
export { ProcessNetwork } from "./process-network.js";
export { type Ratio, type SeededRandom, seededRandom } from "./seeded-random.js";
export { settle } from "./settle.js";
export { SimDisk } from "./sim-disk.js";
export { SECTOR_BYTES } from "./sim-inode.js";
export { type Crash, SimMachine } from "./sim-machine.js";
export { SimNetwork } from "./sim-network.js";
export type { StreamLink } from "./sim-stream.js";

export { VirtualTime } from "./virtual-time.js";
