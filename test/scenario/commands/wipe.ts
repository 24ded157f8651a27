import { rmSync } from "node:fs";
import type { Command } from "../command.ts";

export const wipe: Command = {
  usage: "wipe NODE: deletes a stopped node's data directory",
  async run(context, args) {
    const member = context.member(args.word(0, "the node"));
    if (member.isRunning) throw new Error("the node is running; stop it first");
    rmSync(member.folder, { recursive: true });
    return "wiped";
  },
};
