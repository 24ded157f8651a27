import type { Command } from "../command.ts";

export const metric: Command = {
  usage: "metric NODE NAME…: prints samples of /metrics, selected by name and labels",
  async run(context, args) {
    const [id = "", ...names] = args.words;
    const { body } = await context.request(id, "GET", "/metrics");
    const lines = String(body).split("\n");
    return names
      .map((name) => lines.find((line) => line.startsWith(`${name} `)) ?? `${name} is missing`)
      .join(", ");
  },
};
