/**
 * The `nornic-replication/testing` entry point.
 *
 * `startTestServer` runs real servers: one node in the test's process, or a Raft cluster of child
 * processes (`launcher/`) behind a gateway with a stable address. `simulate` runs an application's
 * state machine on the real replication code with virtual time, disks and network (`simulator/`).
 * A simulation depends only on its seed, so every failure can be replayed.
 */

export { simulate } from "./simulate.ts";
export {
  SimulationError,
  type SimulationFailureKind,
  type SimulationOptions,
  type SimulationRandom,
  type SimulationReport,
} from "./simulation.ts";
export { startTestServer } from "./start-test-server.ts";
export type {
  Disturbance,
  StartTestClusterOptions,
  StartTestServerOptions,
  TestCluster,
  TestServer,
} from "./test-server.ts";
