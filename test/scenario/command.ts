import type { Arguments } from "./arguments.js";
import type { ScenarioContext } from "./context.js";

/** A script command. Its output is one deterministic line. */
export interface Command {
  readonly usage: string;
  run(context: ScenarioContext, args: Arguments): Promise<string>;
}
