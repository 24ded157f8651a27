export { simulate } from "./simulate.js";
export {
  SimulationError,
  type SimulationFailureKind,
  type SimulationOptions,
  type SimulationRandom,
  type SimulationReport,
} from "./simulation.js";
export { startTestServer } from "./start-test-server.js";
export type {
  Disturbance,
  StartTestClusterOptions,
  StartTestServerOptions,
  TestCluster,
  TestServer,
} from "./test-server.js";
