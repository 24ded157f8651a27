import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { createTestService } from "../../../test/support/service.ts";
import { parseRegionId, type RegionId } from "../../base/index.ts";
import { prometheusMetrics, systemRandom } from "../../runtime/node/index.ts";
import { encodeRegionOperation, openRegionStorage } from "../../storage/index.ts";

const [EU, US] = ["eu", "us"].map((name) => parseRegionId(name)) as [RegionId, RegionId];
const close: (() => unknown)[] = [];
afterEach(async () => {
  for (const one of close.splice(0)) await one();
});

async function setUp() {
  const folder = mkdtempSync(join(tmpdir(), "conflicts-"));
  const storage = await openRegionStorage({ path: join(folder, "graph.db") });
  close.push(
    () => storage.close(),
    () => rmSync(folder, { recursive: true }),
  );
  const time = new VirtualTime();
  const metrics = prometheusMetrics();
  const parts = { clock: time, timers: time, metrics };
  const { service, replicator } = createTestService(
    { ...parts, random: systemRandom },
    {},
    storage,
  );
  const settings = { self: EU, others: [US], strategy: "manual", driftMsMax: 1_000 } as const;
  await replicator.apply(encodeRegionOperation({ op: "settle", settings }));
  let received = 0;
  /** Writes the node concurrently in both regions. */
  const writeConcurrently = async (id: string) => {
    await service.write([{ op: "put_node", id, properties: { x: "eu" } }]);
    received += 1;
    const text = JSON.stringify({
      origin: US,
      seq: received,
      clock: [1, received],
      seen: [],
      things: [{ key: `n:${id}`, life: true, fresh: true, put: [["x", "us"]] }],
      closed: [],
    });
    const contains = new Map([[US, received]]);
    const receive = { op: "receive", from: US, upTo: received, contains, texts: [text] } as const;
    await replicator.apply(encodeRegionOperation(receive));
  };
  return { service, replicator, metrics, writeConcurrently };
}

it("conflicts are counted by strategy, each once", async () => {
  const { service, metrics, writeConcurrently } = await setUp();
  const counted = async () => {
    await service.refreshMetrics();
    return /nornicdb_conflicts_total\{strategy="manual"\} (\d+)/.exec(await metrics.text())?.[1];
  };
  expect(await counted()).toBe("0");
  await writeConcurrently("a");
  await writeConcurrently("b");
  expect(await counted()).toBe("2");
  await service.write([{ op: "put_node", id: "a", properties: { x: 1 } }]);
  expect(await counted()).toBe("2");
});

it("the service's events include those of conflicts", async () => {
  const { service, replicator } = await setUp();
  const kinds: string[] = [];
  close.push(service.onEvent(({ kind }) => kinds.push(kind)));
  for (const listener of replicator.conflictListeners)
    listener({ kind: "conflicts_missed", at: 0 });
  expect(kinds).toEqual(["conflicts_missed"]);
});
