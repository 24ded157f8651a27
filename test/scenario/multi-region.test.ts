import { runScripts } from "./run-scripts.ts";

runScripts("multi-region");
