import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/storage/index.ts";
import { httpRequest } from "../harness/http-request.ts";
import { requires } from "../harness/prerequisites.ts";
import { RaftCluster } from "../harness/raft-cluster.ts";
import { buildReleased } from "../harness/released.ts";
import { CounterWorkload } from "../harness/workloads/counter-workload.ts";
import { replicasConverge, writeEveryKind } from "../harness/workloads/upgrade-workload.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const IDS = ["n1", "n2", "n3"];

it(
  "UP-1 a rolling upgrade from the previous release applies every acknowledged write exactly once",
  requires("history"),
  async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "rolling-upgrade-"));
    const cluster = await RaftCluster.make(folder, IDS, PLACEMENT);
    onTestFinished(async () => {
      await cluster.close();
      rmSync(folder, { recursive: true, force: true });
    });
    const released = await buildReleased();
    for (const id of IDS) cluster.programs.set(id, released);
    await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
    const url = (id: string) => cluster.node(id).url;
    const urls = () => cluster.running().map(url);
    let round = 1;
    await writeEveryKind(url(await cluster.leader()), round);
    const counter = { properties: { n: 0 } };
    expect((await httpRequest(`${url("n1")}/nodes/counter`, "PUT", counter)).status).toBe(201);

    const counting = new CounterWorkload(urls, "counter", 2);
    try {
      for (const id of IDS) {
        expect(await cluster.kill(id, "SIGTERM")).toBe(0);
        cluster.programs.delete(id);
        await cluster.start(id, IDS);
        await counting.waitForMore(10);
        for (const one of urls()) await writeEveryKind(one, ++round);
      }
    } finally {
      await counting.stop();
    }
    await replicasConverge(urls(), url("n1"));

    const finish = await runNornicctl(["--endpoint", url("n1"), "upgrade", "finish"]);
    expect(finish).toMatchObject({ code: 0 });
    await writeEveryKind(url("n1"), ++round);
    await replicasConverge(urls(), url("n1"));
    expect((await httpRequest(`${url("n1")}/admin/upgrade`)).body.level).toBe(LEVEL_NEWEST);
    const { body } = await httpRequest(`${url("n1")}/nodes/counter?consistency=QUORUM`);
    expect(body.properties.n).toBe(counting.total());
  },
);
