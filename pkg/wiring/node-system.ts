import type { Clock, FileSystem, Network, Random, Timers } from "../runtime/index.js";
import {
  nodeFileSystem,
  nodeNetwork,
  systemClock,
  systemRandom,
  systemTimers,
} from "../runtime/node/index.js";

/** The runtime ports of a node; simulations substitute their own. */
export interface NodeSystem {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly fileSystem: FileSystem;
  /** Used between cluster members. */
  readonly network: Network;
}

export const nodeSystem = (): NodeSystem => ({
  clock: systemClock,
  timers: systemTimers,
  random: systemRandom,
  fileSystem: nodeFileSystem(),
  network: nodeNetwork(),
});
