import type { Command } from "../command.ts";

export const show: Command = {
  usage:
    "show NODE [/ROUTE] FIELD…: prints fields of the node's health, or of the route's response",
  async run(context, args) {
    const id = args.word(0, "the node");
    const route = args.words[1]?.startsWith("/") ? args.words[1] : undefined;
    const fields = args.words.slice(route === undefined ? 1 : 2);
    const body =
      route === undefined
        ? await context.health(id)
        : (await context.request(id, "GET", route)).body;
    const addresses = new Map(context.members().map(({ id: of, address }) => [address, of]));
    return fields
      .map((field) => {
        const value: unknown = field
          .split(".")
          .reduce((at: unknown, part) => (at as Record<string, unknown> | null)?.[part], body);
        const of = typeof value === "string" ? addresses.get(value) : undefined;
        return `${field}=${of === undefined ? JSON.stringify(value) : `(address of ${of})`}`;
      })
      .join(" ");
  },
};
