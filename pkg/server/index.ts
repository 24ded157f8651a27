export { ProcessGauges } from "./process-gauges.js";
export { type RunningServer, startServer } from "./server.js";
