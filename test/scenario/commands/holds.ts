import type { Command } from "../command.ts";

export const holds: Command = {
  usage: "holds NODE,… COUNT: waits until each node has exactly COUNT graph nodes locally",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    const expected = Number(args.word(1, "the count"));
    for (const id of ids) {
      let has: number | undefined;
      await context
        .until(`${id} has ${expected}`, async () => {
          has = (await context.request(id, "GET", "/counts?consistency=ONE")).body.nodes;
          return has === expected;
        })
        .catch((cause: unknown) => {
          throw new Error(`${id} has ${has}, not ${expected}`, { cause });
        });
    }
    return `${expected} each`;
  },
};
