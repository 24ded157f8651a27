import { parentPort, workerData } from "node:worker_threads";
import { invariant } from "../base/index.ts";
import { collectOnRequest } from "../runtime/node/garbage-collection.ts";
import { connectStateMachine } from "../state-machine/state-machine-port.ts";
import { AcknowledgedCalls, callsOver } from "./application-state-machine.ts";
import { runReplication } from "./run-replication.ts";
import type { ReplicationWorkerData } from "./worker-messages.ts";

collectOnRequest();

/**
 * Entry point of the replication thread. It runs the WAL, the replication protocol and its I/O, so
 * that neither application code nor a slow statement can stall them.
 */
invariant(parentPort !== null, "this file runs as a worker thread");
const data = workerData as ReplicationWorkerData;
const acknowledged = data.stateMachine === undefined ? new AcknowledgedCalls() : undefined;
const port = data.stateMachine ?? callsOver(parentPort);
const stateMachine = connectStateMachine(port, data.applyAheadMax, data.members, acknowledged);
await runReplication(data, stateMachine, parentPort, acknowledged);
