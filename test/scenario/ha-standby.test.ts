import { runScripts } from "./run-scripts.ts";

runScripts("ha-standby");
