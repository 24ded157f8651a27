import type { Command } from "../command.ts";

export const sees: Command = {
  usage: "sees NODE PEER FIELD=VALUE…: waits until the node reports these values for the peer",
  async run(context, args) {
    const id = args.word(0, "the node");
    const peer = args.word(1, "the peer");
    const expected = args.rest();
    let seen: Readonly<Record<string, unknown>> | undefined;
    await context
      .until(`${id} sees ${peer} ${expected.join(" ")}`, async () => {
        const { peers } = await context.health(id);
        seen = peers.find((one: { readonly id: string }) => one.id === peer);
        return expected.every(([field, value]) => String(seen?.[field]) === value);
      })
      .catch((cause: unknown) => {
        throw new Error(`${id} sees ${JSON.stringify(seen)}`, { cause });
      });
    return "matched";
  },
};
