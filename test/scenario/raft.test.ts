import { runScripts } from "./run-scripts.ts";

runScripts("raft");
