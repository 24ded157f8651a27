import { expect, it, onTestFinished } from "vitest";
import { openGraph } from "../../harness/library.ts";

const KEYS = 12;

it("QU-35 concurrent short statements see every acknowledged write, and lose none", async () => {
  const graph = await openGraph();
  onTestFinished(() => graph.close());
  await graph.query("CREATE INDEX FOR (n:Item) ON (n.k)");
  const acknowledged = Array<number>(KEYS).fill(0);
  const countOf = async (text: string, k: number): Promise<number> =>
    (await graph.query<{ v: number }>(text, { k })).records[0]?.v ?? 0;
  const add = (k: number): Promise<number> =>
    countOf("MERGE (n:Item {k: $k}) SET n.v = coalesce(n.v, 0) + 1 RETURN n.v AS v", k);
  const read = (k: number): Promise<number> => countOf("MATCH (n:Item {k: $k}) RETURN n.v AS v", k);
  const client = async (number: number): Promise<void> => {
    for (let step = 0; step < 5 * KEYS; step += 1) {
      const k = (step + number * 3) % KEYS;
      const before = acknowledged[k] as number;
      const written = await add(k);
      expect(written).toBeGreaterThan(before);
      acknowledged[k] = Math.max(acknowledged[k] as number, written);
      const other = (k + step) % KEYS;
      const known = acknowledged[other] as number;
      expect(await read(other)).toBeGreaterThanOrEqual(known);
      if (step % 17 === 0) await graph.put(`other-${number}`, { properties: { step } });
    }
  };
  await Promise.all([0, 1, 2, 3].map(client));
  expect(acknowledged).toEqual(Array(KEYS).fill(20));
  expect(await graph.count({ label: "Item" })).toBe(KEYS);
});

it("refuses an edge to a deleted node that an earlier edge ended at", async () => {
  const graph = await openGraph();
  onTestFinished(() => graph.close());
  const link = (id: string) => graph.putEdge(id, { from: "a", to: "b", type: "T" });
  await Promise.all([graph.put("a"), graph.put("b")]);
  await link("first");
  await graph.delete("b", { detach: true });
  await expect(link("second")).rejects.toMatchObject({ code: "CONFLICT" });
  await graph.put("b");
  await link("third");
  expect((await graph.edges("b")).items.map(({ id }) => id)).toEqual(["third"]);
});
