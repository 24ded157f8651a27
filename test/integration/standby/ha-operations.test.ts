import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { HaPair, type PairOptions } from "../../harness/ha-pair.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { needsProcesses } from "../../harness/in-process.ts";
import { forcePromotion } from "../../harness/promotion.ts";
import { documentedMetrics, exposedMetrics } from "../../harness/runbooks/metrics.ts";
import { until } from "../../harness/until.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

let folder: string;
let pair: HaPair;

beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "ha-operations-"));
});
afterEach(async () => {
  await pair.close();
  rmSync(folder, { recursive: true });
});

async function running(options: PairOptions): Promise<void> {
  pair = await HaPair.make(folder, { named: true, ...options });
  await pair.startBoth();
}

function nornicctl(at: string, ...args: string[]) {
  return runNornicctl(["--endpoint", pair.node(at).url, ...args]);
}

const metrics = async (at: string) => (await httpRequest(`${pair.node(at).url}/metrics`)).text;

interface Lag {
  readonly entries: number;
  readonly bytes: number;
  readonly ms: number;
}

async function lagOf(at: string, peer: string): Promise<Lag> {
  const { peers } = JSON.parse((await nornicctl(at, "--json", "lag")).out);
  const found = peers.find(({ id }: { readonly id: string }) => id === peer);
  return { entries: found.lag_entries, bytes: found.lag_bytes, ms: found.lag_ms };
}

interface Kept {
  readonly at: number;
  readonly event: string;
  readonly epoch: number;
  readonly cause: string;
  readonly entries?: number;
  readonly salvage?: string;
}

async function failovers(at: string): Promise<readonly Kept[]> {
  return JSON.parse((await nornicctl(at, "--json", "history")).out).failovers;
}

describe("operating a pair", () => {
  it("exports the documented metrics, with a frozen standby's lag in entries, bytes and time", async () => {
    needsProcesses();
    await running({ environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" }, witness: true });
    const told = ["Metrics", "Standby metrics", "Peer metrics"].flatMap(documentedMetrics);
    const shown = exposedMetrics(await metrics("a"));
    expect(shown.filter((name) => !told.includes(name))).toEqual([]);
    expect(told.filter((name) => !shown.includes(name))).toEqual([]);

    await pair.write("a", "x");
    const even = () => lagOf("a", "b");
    await until("b has it", async () => (await even()).entries === 0);
    expect(await even()).toEqual({ entries: 0, bytes: 0, ms: 0 });
    pair.node("b").process.kill("SIGSTOP");
    for (let n = 0; n < 20; n += 1) await pair.write("a", `behind${n}`);
    const behind = await until("the lag shows", async () => {
      const lag = await even();
      return lag.entries >= 20 && lag.ms > 0 && lag;
    });
    expect(behind.bytes).toBeGreaterThan(20 * 20);
    expect((await nornicctl("a", "lag", "--max", "19")).code).toBe(2);
    const value = (text: string, name: string) =>
      Number(new RegExp(`^${name}\\{peer="b"\\} (.+)$`, "m").exec(text)?.[1]);
    // The command reads the current state, but the gauges are sampled periodically.
    const text = await until("the gauges show the lag", async () => {
      const sampled = await metrics("a");
      return value(sampled, "nornicdb_standby_lag_entries") >= 20 && sampled;
    });
    expect(value(text, "nornicdb_standby_lag_seconds")).toBeGreaterThan(0);
    expect(value(text, "nornicdb_replication_lag_bytes")).toBeGreaterThan(20 * 20);
    pair.node("b").process.kill("SIGCONT");
    await until("b has all", async () => (await even()).entries === 0);

    expect((await nornicctl("a", "switchover")).code).toBe(0);
    await until("b leads", async () => (await pair.health("b")).role === "primary");
    await until(
      "a tells of no standby",
      async () => !(await metrics("a")).includes('lag_bytes{peer="b"}'),
    );
  });

  it("HA-33 promote says that a sync primary refuses writes without its standby", async () => {
    await running({ environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "sync" } });
    await pair.kill("a");
    const promote = () => nornicctl("b", "promote", "--force", "--others-stopped");
    const out = await forcePromotion((...args) => nornicctl("b", ...args));
    expect(out).toContain("sync_fallback");
    expect(await promote()).toMatchObject({
      code: 75,
      err: expect.stringContaining("sync_fallback"),
    });
  });

  it("without an arbiter, a sync primary continues alone after a fallback and a promotion", async () => {
    await running({ environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "sync" } });
    await pair.leads("a");
    expect((await pair.write("a", "before")).status).toBe(201);
    await pair.kill("b");
    await pair.kill("a");
    await pair.launch("a", { environment: { NORNICDB_CLUSTER_HA_SYNC_FALLBACK: "async:0s" } });
    expect((await pair.write("a", "refused")).body).toMatchObject({ outcome: "not_applied" });
    await forcePromotion((...args) => nornicctl("a", ...args));
    expect((await pair.write("a", "after")).body.receipt).toMatchObject({ durability: "local" });
    expect([await pair.has("a", "before"), await pair.has("a", "refused")]).toEqual([true, false]);
  });

  it("HB-32 a salvage replay does not overwrite a user that has changed since", async () => {
    await running({ environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" }, witness: true });
    const cypher = async (at: string, statement: string) => {
      await pair.leads(at);
      const { status, text } = await httpRequest(`${pair.node(at).url}/query`, "POST", {
        statement,
      });
      expect(status, text).toBeLessThan(300);
    };
    const names = ["app", "other"];
    for (const name of names) await cypher("a", `CREATE USER ${name} SET PASSWORD 'password0'`);
    await pair.replicates("a");
    await pair.kill("b");
    for (const name of names) await cypher("a", `ALTER USER ${name} SET PASSWORD 'password1'`);
    await pair.kill("a");
    await pair.start("b", "standby");
    await forcePromotion((...args) => nornicctl("b", ...args));
    await cypher("b", "ALTER USER app SET PASSWORD 'password2'");
    await pair.start("a", "primary");
    await pair.streams("a");
    const [file] = JSON.parse((await nornicctl("a", "--json", "salvage", "list")).out).files;
    const { out } = await nornicctl("a", "--json", "salvage", "replay", file.id);
    expect(JSON.parse(out)).toMatchObject({
      applied: 1,
      refused: [{ code: "VERSION_MISMATCH", message: expect.stringContaining('"app"') }],
    });
  });

  it("HB-60 history reports a failover with epoch, time, cause and salvaged writes, also after a restart", async () => {
    const startMs = Date.now();
    await running({ environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" }, witness: true });
    await pair.write("a", "both");
    await pair.replicates("a");
    await pair.kill("b");
    for (let n = 0; n < 3; n += 1) await pair.write("a", `lost${n}`);
    await pair.kill("a");
    await pair.start("b", "standby");
    await forcePromotion((...args) => nornicctl("b", ...args));
    await pair.leads("b");
    await pair.start("a", "primary");
    await pair.streams("a");
    const { term } = await pair.health("b");

    const onB = await failovers("b");
    const promotion = onB.find(({ event }) => event === "became_primary");
    expect(promotion).toMatchObject({ epoch: term, cause: expect.stringContaining("operator") });
    expect(promotion?.at).toBeGreaterThanOrEqual(startMs);
    expect(promotion?.at).toBeLessThanOrEqual(Date.now());
    const onA = await failovers("a");
    const [file] = JSON.parse((await nornicctl("a", "--json", "salvage", "list")).out).files;
    const lost = onA.find(({ event }) => event === "salvaged");
    expect(lost).toMatchObject({ epoch: term, salvage: file.id });
    expect(lost?.entries).toBeGreaterThanOrEqual(3);
    expect(lost?.cause).toBe("b took over without them");
    const founded = onA.find(({ event }) => event === "became_primary");
    expect(founded?.cause).toBe("first primary of the pair");
    const story = (await nornicctl("b", "explain", "failover")).out;
    expect(story).toContain("b became primary: promoted by an operator; writes that only ");
    expect(story).toMatch(/^ {2}a reports: the previous process was killed or crashed/m);
    expect(story).toMatch(/^ {2}\d+ entries that only a had are kept in a salvage file\.$/m);
    expect(story).toMatch(new RegExp(`^ {2}next: nornicctl .*salvage show ${file.id}$`, "m"));

    expect(await pair.kill("a", "SIGTERM")).toBe(0);
    await pair.start("a", "primary");
    expect((await failovers("a")).slice(0, onA.length)).toEqual(onA);
    const shown = await nornicctl("a", "history");
    expect(shown.out).toMatch(
      new RegExp(
        `writes salvaged .*\\d+ entries; nornicctl salvage show ${file.id} .epoch ${term}`,
      ),
    );
  });

  it("HB-70 a standby is not promoted while failover is paused, and is promoted once it resumes", async () => {
    await running({ witness: true });
    await pair.write("a", "x");
    await pair.streams("b");
    expect((await nornicctl("a", "failover", "pause", "--for", "2h")).out).toContain(
      "paused until",
    );
    expect((await nornicctl("b", "status")).out).toMatch(/failover +paused until/);
    expect(await metrics("b")).toContain("nornicdb_failover_paused 1");
    await pair.kill("a");
    const held = '"reason":"automatic failover is paused"';
    await until("b holds back", async () => pair.node("b").log().includes(held));
    expect((await pair.health("b")).role).toBe("standby");
    const resumed = await nornicctl("b", "failover", "resume");
    expect([resumed.code, resumed.out]).toEqual([2, expect.stringContaining("failed on a: ")]);
    await pair.leads("b");
    expect(await pair.has("b", "x")).toBe(true);
  });

  it("VF-16 reseeds a standby on request, and refuses to reseed the primary", async () => {
    await running({ witness: true });
    await pair.write("a", "x");
    await pair.streams("b");
    const { out, err } = await nornicctl("b", "reseed", "b");
    expect(out, err).toContain("b was reseeded from a snapshot");
    expect(await pair.has("b", "x")).toBe(true);
    const refused = await nornicctl("a", "reseed", "a");
    expect(refused.err).toMatch(/a is the leader .*\nnext: .*nornicctl step-down/);
  });

  it("HB-22 a read at ALL waits for every node, and names the unresponsive one", async () => {
    needsProcesses();
    await running({ environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" }, witness: true });
    const read = (at: string, level: string, id: string) =>
      httpRequest(`${pair.node(at).url}/nodes/${id}?consistency=${level}`);
    for (const [at, id] of [
      ["a", "x"],
      ["b", "y"],
    ] as const) {
      await pair.write("a", id);
      expect((await read(at, "ALL", id)).status).toBe(200);
      const other = at === "a" ? "b" : "a";
      expect((await read(other, "ONE", id)).status).toBe(200);
    }
    pair.node("b").process.kill("SIGSTOP");
    expect((await read("a", "QUORUM", "x")).status).toBe(200);
    const { status, body } = await read("a", "ALL", "x");
    expect([status, body.code]).toEqual([503, "LAGGING"]);
    expect(body.detail).toContain("b (");
    pair.node("b").process.kill("SIGCONT");
    await until("b answers again", async () => (await read("a", "ALL", "x")).status === 200);
  });
});
