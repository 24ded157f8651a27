import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { RegionProxy } from "../../harness/faults/region-proxy.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";

const BYTES = 4_000_000;
const BASE64_BYTES = (BYTES * 4) / 3;

it("RA-24 a write of 4 MB crosses a link of 10 Mbit/s once", async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "raft-slow-link-"));
  // With a long timeout, a starved process does not look like a failed connection.
  const cluster = await RaftCluster.make(folder, ["n1", "n2"], {
    NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "2s",
  });
  onTestFinished(() => cluster.destroy());
  const proxy = await RegionProxy.start(Number(cluster.address("n2").split(":")[1]));
  onTestFinished(() => proxy.close());
  proxy.bytesPerMs = 1_250;
  await cluster.start("n1", ["n1"]);
  await cluster.leader();
  // A founder without peers may not grow.
  await cluster.kill("n1", "SIGTERM");
  const { url } = await cluster.start("n1", []);
  await cluster.leader();
  await cluster.start("n2", [], {
    NORNICDB_CLUSTER_RAFT_JOIN: cluster.address("n1"),
    NORNICDB_CLUSTER_RAFT_LEARNER: "true",
    NORNICDB_CLUSTER_ADVERTISE_ADDR: proxy.address,
  });
  // The last write arrives behind any copies of the large one, so the proxy has counted them.
  for (const [id, bytes] of Object.entries({ first: 1, large: BYTES, last: 1 })) {
    const body = { properties: { text: "x".repeat(bytes) } };
    expect((await httpRequest(`${url}/nodes/${id}`, "PUT", body)).status).toBe(201);
    await until(`n2 has ${id}`, () => cluster.isOk("n2", `/nodes/${id}?consistency=ONE`));
  }
  expect(proxy.bytes / BASE64_BYTES).toBeGreaterThan(1);
  expect(proxy.bytes / BASE64_BYTES).toBeLessThan(1.2);
});
