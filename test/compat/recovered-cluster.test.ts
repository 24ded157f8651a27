import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { loopbackAddresses } from "../../cmd/testing/launcher/index.js";
import { DoctoredCluster } from "../harness/doctored-cluster.js";
import { httpRequest } from "../harness/http-request.js";
import { NORNICD } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { buildReleased } from "../harness/released.js";
import { until } from "../harness/until.js";
import { PLACEMENT } from "./mixed-cluster.js";

it(
  "a recovery at level 10 fences upgraded members, and permits a downgrade",
  requires("history"),
  async () => {
    const released = await buildReleased("5328f304");
    const voters = ["n1", "n2", "n3"];
    const cluster = new DoctoredCluster({
      topology: { mode: "raft", voters, bootstrap: "once" },
      addresses: await loopbackAddresses(voters),
      directory: mkdtempSync(path.join(tmpdir(), "recovered-cluster-")),
      environment: () => PLACEMENT,
      process: { program: NORNICD },
    });
    onTestFinished(() => cluster.destroy());
    const health = async (id: string) =>
      (await httpRequest(`${cluster.node(id).url}/health`)).body.replication;
    const put = async (key: string, ids?: readonly string[]): Promise<void> => {
      const { url } = cluster.node(await until("a leader", () => cluster.findLeader(ids)));
      expect((await httpRequest(`${url}/nodes/${key}`, "PUT", {})).status).toBe(201);
      if (key !== "unreplicated") cluster.keys.push(key);
    };
    cluster.programs.set("n3", released);
    await cluster.start(...voters);
    await put("before");
    await cluster.expectComplete();
    await cluster.kill("n1", "SIGTERM");
    await put("unreplicated");
    for (const id of ["n2", "n3"]) await cluster.kill(id);
    expect(await cluster.doctor("n1", "--lost", "n2,n3")).toMatch(/^exit 0\n/);
    // If n3 has not stored its last commit index, it would follow n1 and vote again before its wipe.
    await cluster.start("n1");
    await cluster.start("n2");
    await expect.poll(async () => (await health("n2")).reason).toContain("superseded this node");
    await put("after", ["n1"]);
    expect((await health("n1")).history.inactive.join()).toContain("fencing of lost members");

    for (const id of ["n1", "n2"]) await cluster.kill(id, "SIGTERM");
    await cluster.start("n2");
    expect((await health("n2")).reason).toContain("superseded this node");
    expect(await cluster.doctor("n2")).toMatch(/^exit 0\n.*rejoin --yes/s);
    await cluster.kill("n2");
    cluster.wipe("n3");
    cluster.programs.set("n1", released);
    await cluster.start(...voters);
    await cluster.expectComplete();
    expect(cluster.log("n1")).not.toContain("history_unreadable");
  },
);
