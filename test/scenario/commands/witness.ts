import type { Command } from "../command.ts";

export const witness: Command = {
  usage: "witness NODE: starts a witness",
  async run(context, args) {
    const member = await context.ensureMember(args.word(0, "the node"));
    member.configure({ NORNICDB_WITNESS: "true" });
    await member.start();
    return "started";
  },
};
