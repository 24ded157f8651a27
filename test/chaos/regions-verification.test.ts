import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { RegionsCluster } from "../harness/regions-cluster.ts";
import { type SeededRandom, seededRandom } from "../support/index.ts";

const DURATION_MS = Number(process.env.CHAOS_MINUTES ?? 10) * 60_000;
const PAUSE_MS = 50;

function randomRequest(random: SeededRandom): readonly [string, string, unknown?] {
  const id = (): string => `k${random.below(random.pick([5, 200]))}`;
  const properties = { [random.pick(["p", "q"])]: random.below(100) };
  return random.pick([
    [`/nodes/${id()}`, "PUT", { labels: ["X"], properties }],
    [`/nodes/${id()}`, "PUT", { labels: ["Y"], properties }],
    [`/nodes/${id()}`, "PATCH", { properties }],
    [`/nodes/${id()}/increment`, "POST", { property: "n", by: 1 }],
    [`/edges/${id()}`, "PUT", { from: id(), to: id(), type: "R", properties }],
    [`/nodes/${id()}?detach=true`, "DELETE"],
  ] as const);
}

it(
  "MR-66 regions that are compared every second under conflicting writes report nothing",
  async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "regions-verification-"));
    const environment = {
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s",
      NORNICDB_CLUSTER_TOMBSTONE_RETENTION: "1s",
    };
    const regions = await RegionsCluster.make(folder, { nodes: { eu: 1, us: 1 }, environment });
    onTestFinished(async () => {
      await regions.close();
      rmSync(folder, { recursive: true });
    });
    await regions.startAll();
    regions.delay(40);
    const endMs = performance.now() + DURATION_MS;
    let writes = 0;
    await Promise.all(
      regions.running().map(async (id) => {
        const random = seededRandom(id);
        while (performance.now() < endMs) {
          const { status, text } = await regions.request(id, ...randomRequest(random));
          expect(status, text).not.toBe(400);
          if (status < 300) writes += 1;
          await sleep(PAUSE_MS);
        }
      }),
    );
    await regions.converged();
    for (const id of regions.running()) {
      expect(regions.log(id)).not.toMatch(/region_(differs|repaired|forked|is_ahead)/);
      expect(await regions.ctl(id, "verify")).toMatchObject({ code: 0 });
      const { text } = await regions.request(id, "/metrics");
      const rounds = Number(/region_verifications_total\{.*"equal"\} (\d+)/.exec(text)?.[1]);
      expect(rounds).toBeGreaterThan(DURATION_MS / 20_000);
      console.log(`${id}: ${rounds} rounds during ${writes} writes`);
    }
  },
  DURATION_MS + 300_000,
);
