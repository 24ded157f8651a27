import type { Arguments } from "./arguments.js";
import type { World } from "./world.js";

/** A script command. Its output is one deterministic line. */
export interface Command {
  readonly usage: string;
  run(world: World, args: Arguments): Promise<string>;
}
