import type { Command } from "../command.ts";

export const heal: Command = {
  usage: "heal: ends all partitions",
  async run(context) {
    context.links.heal();
    return "healed";
  },
};
