import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { fullDiskLoop, longestPause, NodeVolumes } from "../../harness/faults/full-disk.ts";
import { HaPair } from "../../harness/ha-pair.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";
import { repeated } from "../../support/lane-sampling.ts";

const folder = mkdtempSync(path.join(tmpdir(), "nornic-full-"));
const volumes = new NodeVolumes();
afterAll(() => {
  volumes.destroy();
  rmSync(folder, { recursive: true, force: true });
});

describe("a disk that fills up during writes", requires("namespaces"), () => {
  it("DR-12 stops cleanly, restarts, and serves reads, deletes and then writes (FC-036)", async () => {
    const report = await fullDiskLoop({ rounds: repeated(1, 2) });
    expect(report.wrong).toEqual([]);
    expect(report.acknowledged).toBeGreaterThan(repeated(10, 20));
    for (const reason of report.reasons) expect(reason).toMatch(/^429 the disk is (nearly )?full/);
  });
});

describe("a full disk on one node of several", requires("namespaces"), () => {
  it("RA-33 on the leader: another member is elected, and writes continue (FC-036)", async () => {
    const ids = ["n1", "n2", "n3"];
    const cluster = await RaftCluster.make(folder, ids);
    for (const id of ids) volumes.add(cluster.folder(id));
    try {
      await Promise.all(ids.map((id) => cluster.start(id, ids)));
      const leader = await cluster.leader();
      const urls = ids.map((id) => cluster.node(id).url);
      const pause = await longestPause(urls, async () => {
        await volumes.fill(cluster.folder(leader));
        await until("another one leads", async () => (await cluster.leader()) !== leader);
      });
      console.log(`no write for ${Math.round(pause)} ms`);
    } finally {
      await cluster.close();
    }
  });

  it("HA-36 on the primary: the standby takes over, and writes continue (FC-036)", async () => {
    const home = path.join(folder, "pair");
    mkdirSync(home);
    const pair = await HaPair.make(home, { witness: true, named: true });
    for (const id of ["a", "b"]) volumes.add(pair.folder(id));
    try {
      await pair.startBoth();
      const urls = ["a", "b"].map((id) => pair.node(id).url);
      const pause = await longestPause(urls, async () => {
        await volumes.fill(pair.folder("a"));
        await pair.leads("b");
      });
      console.log(`no write for ${Math.round(pause)} ms`);
    } finally {
      await pair.close();
    }
  });
});
