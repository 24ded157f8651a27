import { parentPort, workerData } from "node:worker_threads";
import { invariant } from "../base/index.js";
import { connectStateMachine } from "../storage/index.js";
import { runReplication } from "./run-replication.js";
import type { ReplicationWorkerData } from "./worker-messages.js";

/**
 * The replication thread. It runs the log, the driver and the protocol core, so that neither
 * application code nor a slow statement can stall them.
 */
invariant(parentPort !== null, "this file runs as a worker thread");
const data = workerData as ReplicationWorkerData;
const stateMachine = connectStateMachine(data.stateMachine, data.applyAheadMax, data.members);
await runReplication(data, stateMachine, parentPort);
