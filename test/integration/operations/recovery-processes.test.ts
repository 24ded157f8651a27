/** Each remedy for a stopped node, with servers and `nornicctl` in processes of their own. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  type Environment,
  loopbackAddresses,
  numberedIds,
} from "../../../cmd/testing/launcher/index.ts";
import { corruptFile, corruptRecord } from "../../harness/corrupt-files.ts";
import { DoctoredCluster } from "../../harness/doctored-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICCTL, NORNICD, spawnNode } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";
import { repetition } from "../../support/lane-sampling.ts";

async function deploy(
  size: number,
  settings = (_id: string): Environment => ({}),
  mode: "raft" | "ha_standby" = "raft",
): Promise<DoctoredCluster> {
  const voters = numberedIds(size);
  const directory = mkdtempSync(path.join(tmpdir(), "recovery-"));
  const cluster = new DoctoredCluster({
    topology: mode === "raft" ? { mode, voters } : { mode, members: voters, isAnonymous: true },
    addresses: await loopbackAddresses(voters),
    directory,
    environment: (id) => ({ NORNICDB_BACKUP_URL: `file://${directory}/backup`, ...settings(id) }),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  onTestFinished(() => cluster.destroy());
  await cluster.start(...voters);
  await cluster.write(5);
  await cluster.expectComplete();
  return cluster;
}

describe("recovery with real processes", () => {
  it(
    "recovers four voters from two, with the entries of the survivor that has the newer log",
    repetition(),
    async () => {
      const cluster = await deploy(4);
      await cluster.kill("n4", "SIGTERM");
      await cluster.write(5);
      await cluster.lose("n1", "n2");
      await cluster.kill("n3", "SIGTERM");
      expect(await cluster.doctor("n4", "--lost", "n1,n2")).toMatch(/^exit 2\n.*n3: start it/s);
      await cluster.start("n3");
      expect(await cluster.doctor("n4", "--lost", "n1,n2")).toMatch(
        /^exit 0\n.*step 1 +nornicctl recover --yes --lost n1,n2 --from n3/s,
      );
      await cluster.start("n4");
      await cluster.write(1);
      await cluster.start("n1", "n2");
      await cluster.expectComplete();
    },
  );

  it("repairs a store, copies the leader, and rebuilds a lagging survivor", async () => {
    const cluster = await deploy(3);
    await cluster.kill("n3", "SIGTERM");
    await cluster.write(1);
    corruptFile(path.join(cluster.folder("n3"), "graph.db"));
    expect(await cluster.doctor("n3")).toMatch(/^exit 0\n.*damage repair/s);
    await cluster.start("n3");
    await cluster.expectComplete();
    await cluster.kill("n3");
    corruptRecord(cluster.folder("n3"), "RequestID");
    expect(await cluster.doctor("n3")).toMatch(/^exit 0\n.*rejoin --yes/s);
    await cluster.start("n3");
    await cluster.expectComplete();
    await cluster.kill("n3");
    await cluster.write(50);
    await cluster.lose("n1", "n2");
    expect(await cluster.doctor("n3", "--lost", "n1,n2")).toMatch(/^exit 0\n.*rebuild/s);
    await cluster.start("n1", "n2", "n3");
    await cluster.expectComplete();
  });

  it(
    "continues a snapshot file with the log, and recovers without the backup on request",
    repetition(),
    async () => {
      const cluster = await deploy(1);
      const ctl = async (...args: string[]) =>
        expect(await runNode([NORNICCTL, ...args], cluster.environmentOf("n1"))).toMatchObject({
          code: 0,
        });
      const file = `${cluster.folder("n1")}.snapshot`;
      await ctl("snapshot", "save", file, "--endpoint", cluster.node("n1").url);
      await cluster.write(5);
      const { body } = await httpRequest(`${cluster.node("n1").url}/health`);
      await cluster.kill("n1", "SIGTERM");
      rmSync(path.join(file, "../backup"), { recursive: true });
      await ctl("recover", "--yes", "--keep", "n1");
      corruptFile(path.join(cluster.folder("n1"), "graph.db"));
      await ctl("rebuild", file, `log:${body.replication.commit_index}`);
      await ctl("recover", "--yes");
      await cluster.start("n1");
      await cluster.expectComplete();
    },
  );

  it("rebuilds a lagging standby from the backup, and promotes it", repetition(), async () => {
    const cluster = await deploy(
      2,
      () => ({ NORNICDB_CLUSTER_HA_SYNC_MODE: "async" }),
      "ha_standby",
    );
    await cluster.kill("n2");
    await cluster.write(5);
    await cluster.lose("n1");
    expect(await cluster.doctor("n2", "--lost", "n1")).toMatch(/^exit 0\n.*rebuild/s);
    await cluster.start("n2");
    expect(await cluster.doctor("n2", "--lost", "n1")).toMatch(/^exit 0\n.*promote/s);
    await cluster.start("n1");
    await cluster.expectComplete();
  });

  it("restores at start on the only member that bootstraps", repetition(), async () => {
    const cluster = await deploy(3, (id) => ({
      NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: id === "n2" ? "once" : "false",
    }));
    await cluster.lose("n1", "n2", "n3");
    await cluster.start("n1", "n2", "n3");
    await cluster.expectComplete();
    await cluster.write(1);
  });
});
