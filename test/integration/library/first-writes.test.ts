import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { openGraph } from "../../harness/library.ts";

it("SA-11 concurrent first writes to a new graph may use the newest format level", async () => {
  const graph = await openGraph();
  onTestFinished(() => graph.close());
  const writes: Promise<unknown>[] = [];
  const errors: string[] = [];
  for (let n = 0; n < 40; n += 1) {
    const content = { labels: ["P"], properties: { d: new Date() } };
    for (const write of [graph.put(`p${n}`, content), graph.query("CREATE (:P {d: date()})")])
      writes.push(write.catch((error: Error) => errors.push(error.message)));
    await nextTurn();
  }
  await Promise.all(writes);
  expect(errors).toEqual([]);
  expect(await graph.count({ label: "P" })).toBe(80);
});
