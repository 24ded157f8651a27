import type { Command } from "../command.ts";

export const remote: Command = {
  usage:
    "remote NODES REGION FIELD=VALUE…: waits until one of the nodes reports these values for the remote region",
  async run(context, args) {
    const id = args.word(0, "the node");
    const name = args.word(1, "the region");
    const expected = args.rest();
    let seen: Readonly<Record<string, unknown>> | undefined;
    await context
      .until(`${id} sees ${name} ${expected.join(" ")}`, async () => {
        for (const node of id.split(",")) {
          const { regions } = await context.health(node);
          seen = regions.find((one: { readonly region: string }) => one.region === name);
          if (expected.every(([field, value]) => String(seen?.[field]) === value)) return true;
        }
        return false;
      })
      .catch((cause: unknown) => {
        throw new Error(`${id} sees ${JSON.stringify(seen)}`, { cause });
      });
    return "matched";
  },
};
