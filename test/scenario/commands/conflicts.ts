import type { Command } from "../command.ts";
import type { ScenarioContext } from "../context.ts";

interface Side {
  readonly origin: string;
  readonly value?: unknown;
  readonly seq: number;
}

export interface ListedConflict {
  readonly id: string;
  readonly key: string;
  readonly field: string;
  readonly winner: Side;
  readonly losers: readonly Side[];
}

export async function listConflicts(
  context: ScenarioContext,
  id: string,
): Promise<readonly ListedConflict[]> {
  const { status, body } = await context.request(id, "GET", "/admin/conflicts");
  if (status !== 200) throw new Error(`${id}: ${status} ${JSON.stringify(body)}`);
  return body.conflicts;
}

const shown = ({ origin, value }: Side) =>
  `${origin} ${value === undefined ? "deleted" : JSON.stringify(value)}`;

export const conflicts: Command = {
  usage:
    "conflicts NODE COUNT: waits until COUNT conflicts are listed, and prints their winners and losers",
  async run(context, args) {
    const id = args.word(0, "the node");
    const count = Number(args.word(1, "the count"));
    const found = await context.until(`${id} lists ${count} conflicts`, async () => {
      const listed = await listConflicts(context, id);
      return listed.length === count && listed;
    });
    const lines = found.map(({ key, field, winner, losers }) =>
      [`${key} ${field}:`, shown(winner), "over", losers.map(shown).join(", ")].join(" "),
    );
    return lines.length === 0 ? "none" : lines.join("; ");
  },
};
