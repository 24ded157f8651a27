import type { Command } from "../command.ts";

export const logged: Command = {
  usage: "logged NODE,… EVENT: waits until one of the nodes logs the event",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    const event = args.word(1, "the event");
    await context.until(`${event} is logged`, async () =>
      ids.some((id) => context.member(id).lines.some((line) => line.event === event)),
    );
    return "logged";
  },
};
