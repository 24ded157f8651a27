import type { Command } from "../command.ts";
import type { ScenarioContext } from "../context.ts";
import { listConflicts } from "./conflicts.ts";

const PAGE = 1_000;

export const equal: Command = {
  usage: "equal NODE,…: waits until nodes of any regions have the same graph nodes and conflicts",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    await context.until("the nodes converge", async () => {
      const fingerprints = await Promise.all(ids.map((id) => fingerprint(context, id)));
      return new Set(fingerprints).size === 1;
    });
    return "equal";
  },
};

/**
 * The node's graph nodes and conflicts. Omits versions, which are log positions local to a region.
 */
async function fingerprint(context: ScenarioContext, id: string): Promise<string> {
  const nodes: unknown[] = [];
  let cursor: string | undefined;
  do {
    const after = cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`;
    const { body } = await context.request(
      id,
      "GET",
      `/nodes?consistency=ONE&limit=${PAGE}${after}`,
    );
    for (const { version: _version, ...node } of body.items) nodes.push(node);
    cursor = body.cursor;
  } while (cursor !== undefined);
  return JSON.stringify([nodes, await listConflicts(context, id)]);
}
