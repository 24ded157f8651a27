/**
 * Runs clusters on one machine, for `startTestServer`, the `cluster` command, tests and benchmarks.
 *
 * `topology.ts` derives the environment of a node from the cluster's topology. `server-process.ts`
 * spawns one process and waits for its `listening` line. `LocalCluster` combines the two, and keeps
 * the address and data directory of each node across restarts. Proxies, network namespaces and
 * workloads belong to the callers.
 */

export { freePorts, isFree, loopback, loopbackAddresses } from "./free-ports.ts";
export { type LaunchOptions, LocalCluster } from "./local-cluster.ts";
export {
  type Exit,
  type ProcessOptions,
  type Server,
  StartError,
  spawnServer,
} from "./server-process.ts";
export {
  type Environment,
  modeEnvironment,
  nodeEnvironment,
  numberedIds,
  peerList,
  type Topology,
} from "./topology.ts";
