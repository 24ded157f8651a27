import type { Command } from "../command.ts";
import type { ScenarioContext } from "../context.ts";

const PAGE = 1_000;

export const same: Command = {
  usage:
    "same NODE,…: waits until the nodes have the same commit index, applied index, graph nodes and versions",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    await context.until("the replicas converge", async () => {
      const fingerprints = await Promise.all(ids.map((id) => fingerprint(context, id)));
      return new Set(fingerprints).size === 1;
    });
    for (const id of ids) {
      // Retry on `unknown`: a link may still be reconnecting.
      const body = await context.until(`${id} verifies the replicas`, async () => {
        const response = await context.request(id, "POST", "/admin/verify");
        return response.body.replicas?.result === "unknown" ? undefined : response.body;
      });
      if (body.equal !== true) throw new Error(`${id}: ${JSON.stringify(body)}`);
    }
    return "converged";
  },
};

async function fingerprint(context: ScenarioContext, id: string): Promise<string> {
  const { term, commit_index, applied_index } = await context.health(id);
  const items: unknown[] = [];
  let cursor: string | undefined;
  do {
    const after = cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`;
    const route = `/nodes?consistency=ONE&limit=${PAGE}${after}`;
    const { body } = await context.request(id, "GET", route);
    items.push(...body.items);
    cursor = body.cursor;
  } while (cursor !== undefined);
  return JSON.stringify({ term, commit_index, applied_index, items });
}
