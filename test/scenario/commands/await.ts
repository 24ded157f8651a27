import type { Command } from "../command.ts";

export const awaits: Command = {
  usage:
    "await NODE [/ROUTE] FIELD=VALUE…: waits until the node's health, or the route's response, has these values",
  async run(context, args) {
    const id = args.word(0, "the node");
    const route = args.words[1];
    const expected = args.rest();
    await context.until(expected.map((pair) => pair.join("=")).join(" "), async () => {
      const seen =
        route === undefined
          ? await context.health(id)
          : (await context.request(id, "GET", route)).body;
      return expected.every(([field, value]) => String(seen[field]) === value);
    });
    return "matched";
  },
};
