import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type NodeId, parseNodeId, toTerm } from "../../../pkg/base/index.ts";
import type { Arbiter } from "../../../pkg/replication/ports/index.ts";
import { type ArbiterUnderTest, arbiterContract } from "../../contract/arbiter-contract.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { WitnessProcess } from "../../harness/peers/witness-process.ts";
import { realTime } from "../../harness/real-time.ts";
import { runNornicd } from "../../harness/run-program.ts";

const KILLS = 8;
const A = parseNodeId("a") as NodeId;
const claim = { candidate: A, epoch: toTerm(0), inSync: [A], ttlMs: 60_000 };

describe("nornicd --witness", () => {
  let witness: WitnessProcess;
  let worlds = 0;
  beforeAll(async () => {
    witness = await WitnessProcess.start();
  });
  afterAll(() => witness.close());

  /** All cases share one witness; each uses its own cluster names. */
  async function createFixture(): Promise<ArbiterUnderTest> {
    worlds += 1;
    const prefix = `w${worlds}`;
    const clients = new Map<string, Arbiter>();
    await witness.start();
    return {
      ...realTime,
      ttlMs: 400,
      client(node, cluster = "c") {
        const key = `${cluster}/${node}`;
        const made = clients.get(key) ?? witness.node(`${prefix}-${cluster}`, node);
        clients.set(key, made);
        return made;
      },
      kill: () => witness.kill(),
      start: () => witness.start(),
      close: async () => {
        for (const client of clients.values()) await client.close();
      },
    };
  }

  it.each(arbiterContract(createFixture).map((one) => [one.title, one] as const))(
    "%s",
    (_title, one) => one.run(),
  );

  it(`AR-10 keeps what it acknowledged when killed right after the acknowledgement, ${KILLS} times`, async () => {
    const arbiter = witness.node("kills", "a");
    for (let kill = 1; kill <= KILLS; kill += 1) {
      await realTime.until(async () => (await arbiter.read().catch(() => null)) !== null);
      const { record } = await arbiter.acquire(claim);
      await witness.kill();
      await witness.start();
      await realTime.until(async () => (await arbiter.read().catch(() => null)) !== null);
      expect(await arbiter.read()).toEqual(record);
      expect(record.epoch).toBe(kill);
    }
  });

  it("serves health probes and Prometheus metrics", async () => {
    await realTime.until(async () =>
      witness
        .node("told", "a")
        .acquire(claim)
        .then(({ ok }) => ok),
    );
    const { url } = witness.server;
    const health = await httpRequest(`${url}/health`);
    expect(health.body).toEqual({
      status: "ok",
      witness: { node_id: "witness", clusters: expect.any(Number), problems: [] },
    });
    for (const page of ["livez", "readyz"])
      expect((await httpRequest(`${url}/${page}`)).status).toBe(200);
    const { text } = await httpRequest(`${url}/metrics`);
    expect(text).toContain('nornicdb_witness_epoch{cluster="told"} 1');
    expect(text).toMatch(/nornicdb_witness_requests_total\{request="acquire",result="ok"\} \d+/);
    expect((await httpRequest(`${url}/nodes`)).status).toBe(404);
    expect((await httpRequest(`${url}/health`, "POST", {})).status).toBe(404);
  });

  it("requires configured credentials, except for health checks", async () => {
    const guarded = await WitnessProcess.start({ NORNICDB_AUTH: "u:a password" });
    try {
      const { url } = guarded.server;
      const statusOf = async (page: string, headers = {}) =>
        (await fetch(`${url}/${page}`, { headers })).status;
      const login = (password: string) => ({
        authorization: `Basic ${Buffer.from(`u:${password}`).toString("base64")}`,
      });
      expect(await statusOf("metrics")).toBe(401);
      expect(await statusOf("metrics", login("wrong"))).toBe(401);
      expect(await statusOf("metrics", login("a password"))).toBe(200);
      for (const page of ["health", "livez", "readyz"]) expect(await statusOf(page)).toBe(200);
    } finally {
      await guarded.close();
    }
  });

  it("refuses a second process on the same data, and exits with 0 on SIGTERM", async () => {
    const server = witness.server;
    const args = ["--witness", "--data-dir", witness.folder];
    const environment = {
      NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0",
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    };
    const second = await runNornicd(args, environment);
    expect([second.code, second.err]).toEqual([1, expect.stringContaining("is locked by")]);
    expect(await server.kill("SIGTERM")).toEqual({ code: 0, signal: null });
    await witness.kill();
    await witness.start();
  });

  it("requires authentication on a port that accepts remote connections", async () => {
    const open = { NORNICDB_CLUSTER_BIND_ADDR: "0.0.0.0:0" };
    const { code, err } = await runNornicd(["--witness", "--data-dir", witness.folder], open);
    expect(code).toBe(78);
    expect(err).toContain("NORNICDB_CLUSTER_SECRET");
  });

  it("AR-22 refuses to start with a corrupt record, and names it", async () => {
    await witness.kill();
    const file = path.join(witness.folder, "leases", "broken.json");
    writeFileSync(file, '{"format":1}');
    const env = { NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0", NORNICDB_HTTP_ENABLED: "false" };
    const { code, err } = await runNornicd(["--witness", "--data-dir", witness.folder], env);
    expect(code).toBe(1);
    expect(err).toContain("broken.json is corrupt");
  });
});

describe("a witness with certificates", () => {
  it("AR-21 a certificate bound to a cluster is valid only for that cluster (FC-170)", async () => {
    const authority = await makeAuthority("authority of all pairs");
    const own = await issueCertificate(authority, "witness");
    const folder = mkdtempSync(path.join(tmpdir(), "witness-tls-"));
    const file = (name: string, text: string) => {
      writeFileSync(path.join(folder, name), text);
      return path.join(folder, name);
    };
    const witness = await WitnessProcess.start({
      NORNICDB_CLUSTER_TLS_ENABLED: "true",
      NORNICDB_CLUSTER_TLS_CERT_FILE: file("cert.pem", own.certificate),
      NORNICDB_CLUSTER_TLS_KEY_FILE: file("key.pem", own.key),
      NORNICDB_CLUSTER_TLS_CA_FILE: file("ca.pem", own.authority),
    });
    try {
      const bound = await issueCertificate(authority, "a", "nornic://orders/a");
      const orders = witness.node("orders", "a", bound);
      await realTime.until(
        async () => (await orders.acquire(claim).catch(() => null))?.ok === true,
      );
      const stocks = witness.node("stocks", "a", bound);
      await expect(stocks.acquire(claim)).rejects.toMatchObject({ code: "REFUSED" });
      const noNode = await issueCertificate(
        await makeAuthority("another"),
        "a",
        "nornic://orders/a",
      );
      await expect(witness.node("orders", "a", noNode).read()).rejects.toMatchObject({
        code: expect.stringMatching(/REFUSED|UNREACHABLE/),
      });
    } finally {
      await witness.close();
      rmSync(folder, { recursive: true });
    }
  });
});
