import type { Command } from "../command.js";

export const remote: Command = {
  usage:
    "remote NODE REGION FIELD=VALUE…: waits until the node reports these values for the remote region",
  async run(context, args) {
    const id = args.word(0, "the node");
    const name = args.word(1, "the region");
    const expected = args.rest();
    let seen: Readonly<Record<string, unknown>> | undefined;
    await context
      .until(`${id} sees ${name} ${expected.join(" ")}`, async () => {
        const { regions } = await context.health(id);
        seen = regions.find((one: { readonly region: string }) => one.region === name);
        return expected.every(([field, value]) => String(seen?.[field]) === value);
      })
      .catch((cause: unknown) => {
        throw new Error(`${id} sees ${JSON.stringify(seen)}`, { cause });
      });
    return "matched";
  },
};
