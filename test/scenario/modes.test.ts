import { runScripts } from "./run-scripts.ts";

runScripts("modes");
