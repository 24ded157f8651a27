import { rmSync } from "node:fs";
import type { Command } from "../command.js";

export const wipe: Command = {
  usage: "wipe NODE: deletes a stopped node's data directory",
  async run(world, args) {
    const member = world.member(args.word(0, "the node"));
    if (member.runs) throw new Error("it runs");
    rmSync(member.folder, { recursive: true });
    return "wiped";
  },
};
