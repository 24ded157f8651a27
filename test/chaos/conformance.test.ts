import path from "node:path";
import neo4j, { type Driver } from "neo4j-driver";
import { expect, it } from "vitest";
import type { Procedure } from "../../pkg/database/cypher/index.ts";
import { BoltServer, QuerySessions } from "../../pkg/database/frontend/bolt/index.ts";
import { Authenticator } from "../../pkg/database/service/index.ts";
import { toBookmark } from "../../pkg/replication/bookmark.ts";
import { silentLogger } from "../../pkg/runtime/index.ts";
import { systemClock, systemTimers } from "../../pkg/runtime/node/index.ts";
import { ROOT } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { readScenarios, runScenario } from "../support/cypher/tck-scenarios.ts";
import { openQueryFixture } from "../support/query-fixture.ts";
import { graphOf } from "./support/driver-graph.ts";

type Testing = typeof import("../../cmd/testing/index.ts");

it(
  "openCypher's scenarios pass through Neo4j's driver as they do in process",
  requires("tck"),
  async () => {
    const scenarios = readScenarios();
    const { startTestServer } = (await import(path.join(ROOT, "dist/lib/testing.js"))) as Testing;
    const server = await startTestServer();
    const driver = neo4j.driver(server.bolt);
    const closing = [() => driver.close(), () => server.close()];
    const failures: string[] = [];
    let passing = 0;
    try {
      for (const scenario of scenarios) {
        const inProcess = await runScenario(scenario);
        const reason = await runScenario(scenario, async (procedures) => {
          if (procedures.length === 0) return graphOf(driver);
          const other = await serveWith(procedures);
          closing.unshift(other.close);
          return graphOf(other.driver);
        });
        if (reason === undefined) passing += 1;
        else if (inProcess === undefined) failures.push(`${scenario.name}: ${reason}`);
      }
    } finally {
      for (const close of closing) await close();
    }
    console.info(`${passing} of ${scenarios.length} scenarios pass through the driver`);
    expect(failures).toEqual([]);
    expect(passing).toBeGreaterThan(0);
  },
);

/**
 * The server binary has no user-defined procedures, so this assembles a Bolt server with the
 * scenario's procedures.
 */
async function serveWith(procedures: readonly Procedure[]) {
  const fixture = await openQueryFixture({ procedures });
  const routes = () => ({ writer: null, readers: [], ttlSeconds: 10 });
  const server = new BoltServer({
    runner: new QuerySessions({ bookmark: toBookmark, queries: fixture.queries, routes }),
    authenticator: new Authenticator({ kind: "none" }, systemClock),
    address: { host: "127.0.0.1", port: 0 },
    clock: systemClock,
    timers: systemTimers,
    logger: silentLogger,
  });
  const { port } = await server.listen();
  const driver: Driver = neo4j.driver(`bolt://127.0.0.1:${port}`);
  const close = async () => {
    await driver.close();
    await server.close();
    await fixture.close();
  };
  return { driver, close };
}
