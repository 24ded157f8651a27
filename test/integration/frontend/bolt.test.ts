import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { connect } from "node:tls";
import neo4j, { type Driver } from "neo4j-driver";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";
import { scaled } from "../../support/lane-sampling.ts";

const folder = mkdtempSync(path.join(tmpdir(), "bolt-"));
const BOLT = { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: "127.0.0.1:0" };
const drivers: Driver[] = [];

/** Connects a driver to the Bolt address in the node's log. */
async function driverOf(node: { log(): string }): Promise<Driver> {
  const url = await until("Bolt is served", async () =>
    /Bolt at bolt:\/\/(127\.0\.0\.1:\d+)/.exec(node.log())?.at(1),
  );
  const driver = neo4j.driver(`neo4j://${url}`, undefined, { disableLosslessIntegers: true });
  drivers.push(driver);
  return driver;
}

const count = async (driver: Driver) =>
  (await driver.executeQuery("MATCH (n:Thing) RETURN count(n) AS n")).records[0]?.get("n");

afterAll(async () => {
  for (const driver of drivers) await driver.close();
  rmSync(folder, { recursive: true, force: true });
});

it("committed writes and driver sessions survive a kill of the node", async () => {
  const [port] = await freePorts(1);
  const environment = { ...BOLT, NORNICDB_BOLT_ADDR: `127.0.0.1:${port}` };
  const options = { dataDir: path.join(folder, "one"), environment };
  const first = await startNornicd(options);
  const driver = await driverOf(first);
  const sessions = Array.from({ length: 4 }, () => driver.session());
  await Promise.all(sessions.map((session) => session.run("CREATE (:Thing {name: 'a'})")));
  await first.kill("SIGKILL");
  const second = await startNornicd(options);
  const counts = sessions.map(async (session) => {
    const { records } = await session.run("MATCH (n:Thing) RETURN count(n) AS n");
    return records[0]?.get("n");
  });
  expect(await Promise.all(counts)).toEqual([4, 4, 4, 4]);
  expect((await second.kill("SIGTERM")).code).toBe(0);
});

it("a driver gives up on a frozen node after the configured receive timeout", async () => {
  const environment = { ...BOLT, NORNICDB_BOLT_RECEIVE_TIMEOUT: "4.5s" };
  const node = await startNornicd({ dataDir: path.join(folder, "frozen"), environment });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  const tx = await (await driverOf(node)).session().beginTransaction();
  node.process.kill("SIGSTOP");
  await expect(tx.run("RETURN 1")).rejects.toThrow("didn't respond in 5000ms");
});

it("HTTP and Bolt serve renewed certificates without a signal, and keep the old ones if the new are invalid", async () => {
  const authority = await makeAuthority("authority");
  const [cert, key] = [path.join(folder, "cert.pem"), path.join(folder, "key.pem")];
  const issue = async (name: string) => {
    const issued = await issueCertificate(authority, name);
    writeFileSync(cert, issued.certificate);
    writeFileSync(key, issued.key);
  };
  await issue("first");
  const node = await startNornicd({
    dataDir: path.join(folder, "tls"),
    environment: {
      ...BOLT,
      NORNICDB_TLS_ENABLED: "true",
      NORNICDB_TLS_CERT_FILE: cert,
      NORNICDB_TLS_KEY_FILE: key,
    },
  });
  const bolt = /bolt\+s:\/\/127\.0\.0\.1:(\d+)/.exec(node.log())?.at(1);
  const shown = (port: string | undefined) =>
    new Promise<string>((resolve, reject) => {
      const options = { host: "127.0.0.1", port: Number(port), ca: authority.cert };
      const socket = connect(options, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      }).on("error", reject);
    });
  const both = () => Promise.all([new URL(node.url).port, bolt].map(shown));
  expect([node.url, await both()]).toEqual([expect.stringMatching(/^https:/), ["first", "first"]]);
  const driver = neo4j.driver(`bolt+ssc://127.0.0.1:${bolt}`);
  drivers.push(driver);
  const tx = driver.session().beginTransaction();
  await tx.run("CREATE (:Thing)");

  await issue("second");
  await until("the certificates are read", async () => node.log().includes('"reloaded"'));
  expect(await both()).toEqual(["second", "second"]);

  writeFileSync(key, (await issueCertificate(authority, "third")).key);
  node.process.kill("SIGHUP");
  await until("they are refused", async () => node.log().includes('"reload_failed"'));
  expect(node.log()).toContain(`NORNICDB_TLS_KEY_FILE: ${key} is not the key of the certificate`);
  expect(await both()).toEqual(["second", "second"]);

  await tx.commit();
  expect(Number(await count(driver))).toBe(1);
  await node.kill("SIGTERM");
});

it("streams 500 MB of rows without buffering them in the server", async () => {
  const node = await startNornicd({ dataDir: path.join(folder, "rows"), environment: BOLT });
  const session = (await driverOf(node)).session({ fetchSize: -1 });
  const memory = () => {
    const status = readFileSync(`/proc/${node.process.pid}/status`, "utf8");
    return Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
  };
  const count = scaled(100_000, 1_000_000);
  const query = `UNWIND range(1, ${count / 1000}) AS i UNWIND range(1, 1000) AS j RETURN i, j, $text AS text`;
  const megabytes: number[] = [];
  let rows = 0;
  await new Promise<void>((resolve, reject) => {
    session.run(query, { text: "x".repeat(500e6 / count) }).subscribe({
      onNext: () => {
        rows += 1;
        if (rows % (count / 4) === 0) megabytes.push(memory());
      },
      onCompleted: () => resolve(),
      onError: reject,
    });
  });
  expect(rows).toBe(count);
  const [first = 0, ...others] = megabytes;
  expect(Math.max(...others) - first, "the rows have 500 MB").toBeLessThan(150);
  await node.kill("SIGTERM");
});

it("a node starts without Bolt if the default port is in use", async () => {
  const other = createServer().on("error", () => {}); // The port may already be in use, which serves as well.
  await new Promise((resolve) => {
    other.once("error", resolve).listen(7687, "127.0.0.1", () => resolve(undefined));
  });
  const environment = { NORNICDB_BOLT_ENABLED: "true" };
  const node = await startNornicd({ dataDir: path.join(folder, "second"), environment });
  expect(node.log()).toContain("Bolt is off: 127.0.0.1:7687 is in use. Set NORNICDB_BOLT_ADDR");
  expect((await fetch(`${node.url}/livez`)).status).toBe(200);
  await node.kill("SIGTERM");
  other.close();
});

describe("in a cluster", () => {
  const ids = ["n1", "n2", "n3"];
  let cluster: RaftCluster;
  beforeAll(async () => {
    cluster = await RaftCluster.make(path.join(folder, "cluster"), ids, BOLT);
    await Promise.all(ids.map((id) => cluster.start(id, ids)));
  });
  afterAll(() => cluster.close());

  it("a managed transaction without a database is retried after the node in the URL dies", async () => {
    const leader = await cluster.leader();
    await until("the leader knows the addresses of all members", async () => {
      const probe = await driverOf(cluster.node(leader));
      const { records } = await probe.executeQuery("SHOW DATABASE neo4j");
      return records.length === ids.length;
    });
    const driver = await driverOf(cluster.node(leader));
    // The first session fetches the routing table; only later ones adopt a database name from BEGIN.
    const before = await count(driver);
    const session = driver.session();
    const { summary } = await session.executeWrite(async (tx) => {
      const result = await tx.run("CREATE (:Thing)");
      if (cluster.running().includes(leader)) await cluster.kill(leader);
      return result;
    });
    expect(summary.database.name).toBe("neo4j");
    expect(await count(driver)).toBe(before + 1);
    await cluster.start(leader, ids);
    await until("the node has rejoined", () => cluster.isOk(leader, "/readyz"));
  });

  it("BO-28 an open transaction stays atomic when its leader dies, and drivers find the new leader (FC-149)", async () => {
    const leader = await cluster.leader();
    const driver = await driverOf(cluster.node(await cluster.follower()));
    await until("the leader's address is known", async () => {
      const { summary } = await driver.executeQuery("RETURN 1", {}, { routing: "WRITE" });
      return summary.server.address?.endsWith(String(portOf(cluster.node(leader).log())));
    });
    const before = await count(driver);
    const session = driver.session();
    const tx = session.beginTransaction();
    await tx.run("CREATE (:Thing)");
    await tx.run("CREATE (:Thing)");
    await cluster.kill(leader, "SIGKILL");
    await expect(tx.commit()).rejects.toMatchObject({ code: expect.any(String) });
    await driver.executeQuery("CREATE (:Thing)");
    expect(await count(driver)).toBe(before + 1);
    await session.close();
  });
});

const portOf = (log: string) => /Bolt at bolt:\/\/127\.0\.0\.1:(\d+)/.exec(log)?.at(1);
