import type { Arguments } from "./arguments.ts";
import type { ScenarioContext } from "./context.ts";

/** A script command. Its output is one deterministic line. */
export interface Command {
  readonly usage: string;
  run(context: ScenarioContext, args: Arguments): Promise<string>;
}
