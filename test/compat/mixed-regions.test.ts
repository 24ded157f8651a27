import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/storage/index.js";
import { requires } from "../harness/prerequisites.js";
import { type Json, RegionsCluster } from "../harness/regions-cluster.js";
import { buildReleased } from "../harness/released.js";
import { until } from "../harness/until.js";
import { repetition } from "../support/lane-sampling.js";
import { PLACEMENT } from "./mixed-cluster.js";

const IDS = ["eu1", "us1"];
/** The check that the changelog gives. */
const SHARED =
  "MATCH (u)-[:HAS]->(c:Cart) WITH c, collect(DISTINCT u) AS owners WHERE size(owners) > 1 RETURN c, owners";

it("MR-54 regions converge at every stage of an upgrade from 20ce6cc", {
  ...requires("history"),
  ...repetition(),
  timeout: 300_000,
}, async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "mixed-regions-"));
  const cluster = await RegionsCluster.make(folder, {
    nodes: { eu: 1, us: 1 },
    environment: PLACEMENT,
  });
  onTestFinished(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const released = await buildReleased("20ce6cc");
  for (const id of IDS) cluster.programs.set(id, released);
  await cluster.startAll();

  let round = 0;
  const run = async (id: string, statement: string): Promise<Json[]> => {
    const { status, text, body } = await cluster.request(id, "/db/neo4j/query/v2", "POST", {
      statement,
      parameters: { id, round },
    });
    expect(status, text).toBeLessThan(300);
    return body.data.values;
  };
  const restart = async (id: string, program?: string): Promise<void> => {
    expect(await cluster.kill(id, "SIGTERM")).toBe(0);
    if (program === undefined) cluster.programs.delete(id);
    else cluster.programs.set(id, program);
    await cluster.start(id);
    for (const region of cluster.regions()) await cluster.streams(region);
  };
  const race = async (): Promise<void> => {
    round += 1;
    await run(
      "eu1",
      "MERGE (t:Total) ON CREATE SET t.n = 0 CREATE (:Doomed {round: $round})-[:OF]->(t)",
    );
    await cluster.converged();
    cluster.cut();
    await run("eu1", "MATCH (d:Doomed {round: $round}) DETACH DELETE d");
    await run("us1", "MATCH (d:Doomed {round: $round}) SET d.seen = true");
    for (const id of IDS) {
      await run(
        id,
        "CREATE (:User {id: $id}) WITH 1 AS one MATCH (u:User {id: $id}) MERGE (u)-[:HAS]->(:Cart)",
      );
      await run(id, "MATCH (t:Total) SET t.n = t.n + 1, t.by = $id, t.f = coalesce(t.f, 0) + 1.0");
      await run(id, "MERGE (p:Page {round: $round}) SET p.n = coalesce(p.n, 0) + 10");
      await cluster.put(id, "replaced", { [id]: round });
    }
    cluster.heal();
    await cluster.converged();
    const counts = "MATCH (t:Total) RETURN t.n, COUNT { (:Page) }, COUNT { ()-[:HAS]->() }";
    expect(await run("us1", counts)).toEqual([[2 * round, round, 2 * round]]);
    // Only the first round, with both regions on the release, shares a cart.
    expect(await run("us1", SHARED)).toHaveLength(1);
  };

  await race();
  await restart("eu1");
  await race();
  await restart("us1");
  await restart("eu1", released);
  await race();
  await restart("eu1");
  expect(await cluster.ctl("eu1", "upgrade", "finish")).toMatchObject({ code: 0, err: "" });
  await until(
    "us has raised its level",
    async () => (await cluster.request("us1", "/admin/upgrade")).body.level === LEVEL_NEWEST,
  );
  await race();
  const latest = "MATCH (p:Page {round: $round}), (:Doomed {round: $round})-[:OF]->() RETURN p.n";
  expect(await run("eu1", latest)).toEqual([[20]]);
});
