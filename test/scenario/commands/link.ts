import type { Command } from "../command.ts";

export const link: Command = {
  usage:
    "link latency=MS [jitter=PERCENT] [from=NODE,… to=NODE,…]: sets the one-way latency between these nodes, or of every link",
  async run(context, args) {
    const latencyMs = args.number("latency", 0);
    const delay = { latencyMs, jitterPercent: args.number("jitter", 0) };
    const [from, to] = [args.text("from")?.split(","), args.text("to")?.split(",")];
    if (from === undefined || to === undefined) context.links.setDelay(delay);
    else context.links.setDelayBetween(from, to, delay);
    return "set";
  },
};
