import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import * as sdk from "../../../pkg/backup/stores/s3-sdk.ts";
import { S3Store } from "../../../pkg/backup/stores/s3-store.ts";
import { systemRandom, systemTimers } from "../../../pkg/runtime/node/index.ts";
import { bootstrapFromBackup } from "../../guarantees/cases/backup.ts";
import { graph } from "../../guarantees/drivers/graph.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import { testDirectory } from "../../harness/access.ts";
import { backupStatus } from "../../harness/backup-rounds.ts";
import { HttpFaultProxy } from "../../harness/faults/http-fault-proxy.ts";
import { runFaultyRestores } from "../../harness/faulty-restores.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { BUCKET, KEYS, SeaweedProcess } from "../../harness/peers/seaweed-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";
import { SqliteService } from "./redeployments.ts";

const MIB = 1024 * 1024;
const SNAPSHOT = "000001-00000000-at-0/snapshot-0000000000000000-0-20260101T000000000Z";

async function* inPieces(bytes: Uint8Array) {
  for (let at = 0; at < bytes.length; at += 700_001) yield bytes.subarray(at, at + 700_001);
}

async function hashOf(source: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of source) hash.update(piece);
  return hash.digest("hex");
}

describe("a backup in an S3 bucket", requires("seaweedfs"), () => {
  let server: SeaweedProcess;
  let proxy: HttpFaultProxy;
  const storeAt = (prefix: string, overrides = {}) =>
    new S3Store(
      `s3://${prefix}`,
      { ...server.access(proxy.port), ...overrides },
      { sdk, timers: systemTimers, random: systemRandom },
    );
  const count = (pattern: RegExp) => proxy.requests.filter((one) => pattern.test(one)).length;
  const openUploads = async () => JSON.stringify(await server.client.listMultipartUploads());

  beforeAll(async () => {
    server = await SeaweedProcess.start();
    proxy = await HttpFaultProxy.start(server.port);
  });
  beforeEach(() => {
    proxy.faultOf = () => undefined;
    proxy.requests.length = 0;
  });
  afterAll(async () => {
    proxy?.close();
    await server?.close();
  });

  it("BK-17 BK-24 BK-26 BK-27 redeployments lose nothing and need no operator", {
    ...requires("history"),
    timeout: 600_000,
  }, async () => {
    const service = new SqliteService(server, proxy);
    await service.startWithPreviousRelease();
    for (let round = 0; round < repeated(1, 5); round += 1) {
      await service.failingRelease();
      await service.twoSuccessors();
      await service.keyRotation();
      await service.migration();
    }
    await service.stopWithoutUpload();
  });

  // The guarantees run this case on a directory.
  it(
    "BK-20 three emptied Raft nodes return from an append-only bucket by their settings",
    repetition(),
    async () => {
      const { endpoint, accessKeyId, secretAccessKey } = server.access(server.port);
      const settings = {
        ...bootstrapFromBackup.setup.settings,
        NORNICDB_BACKUP_URL: `s3://${BUCKET}/emptied`,
        NORNICDB_BACKUP_APPEND_ONLY: "true",
        NORNICDB_BACKUP_S3_ENDPOINT: endpoint,
        NORNICDB_BACKUP_S3_ACCESS_KEY_ID: accessKeyId,
        NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY: secretAccessKey,
      };
      const cluster = new Cluster(graph, "raft", { settings });
      onTestFinished(() => cluster.destroy());
      await cluster.bootstrap();
      await bootstrapFromBackup.run(cluster);
    },
  );

  it("signs with the current content of the secret's file", async () => {
    const secretAccessKeyFile = path.join(testDirectory(), "secret");
    writeFileSync(secretAccessKeyFile, "former");
    const store = storeAt(`${BUCKET}/rotated`, { secretAccessKey: "former", secretAccessKeyFile });
    await expect(store.list()).rejects.toThrow("403");
    writeFileSync(secretAccessKeyFile, `${server.access(server.port).secretAccessKey}\n`);
    expect(await store.list()).toEqual([]);
  });

  it.each([
    ["accessKeyId", "secretAccessKey"],
    ["secretAccessKey", "accessKeyId"],
  ] as const)(
    "BK-26 keeps the accepted key while %s has changed and %s has not",
    async (...order) => {
      const folder = testDirectory();
      const fileOf = (half: string) => path.join(folder, half);
      const files = {
        accessKeyIdFile: fileOf("accessKeyId"),
        secretAccessKeyFile: fileOf("secretAccessKey"),
      };
      const store = storeAt(`${BUCKET}/rotated`, files);
      for (const half of order) {
        writeFileSync(fileOf(half), KEYS[1]![half]);
        expect(await Promise.all([store.list(), store.list()])).toEqual([[], []]);
      }
      const revoked = storeAt(`${BUCKET}/rotated`, { ...files, accessKeyId: "revoked" });
      expect(await revoked.list()).toEqual([]);
    },
  );

  it("BK-30 a rehearsal leaves no object or upload, also after a failed abort", async () => {
    const store = storeAt(`${BUCKET}/rehearsed`, { retryTimeoutMs: 1 });
    proxy.faultOf = (request) => (request.startsWith("DELETE") ? "throttle" : undefined);
    for (const _ of [1, 2]) await expect(store.rehearse()).rejects.toThrow("503");
    expect(count(/^POST/)).toBe(1);
    expect(await openUploads()).toContain("rehearsed");
    proxy.faultOf = () => undefined;
    await store.rehearse();
    expect(await openUploads()).not.toContain("rehearsed");
    expect(await store.list()).toEqual([]);
  });

  it("lists more than one page, and nothing from a longer prefix", async () => {
    const names = Array.from({ length: 1_010 }, (_, at) => `t${at % 3}/object-${at}`);
    const { client } = server;
    await client.putObject("paged-other/t0/object", "x");
    for (let at = 0; at < names.length; at += 50)
      await Promise.all(
        names.slice(at, at + 50).map((one) => client.putObject(`paged/${one}`, "x")),
      );
    const listed = await storeAt(`${BUCKET}/paged`).list();
    expect(listed.map(({ name }) => name).sort()).toEqual(names.sort());
    expect(count(/continuation-token/)).toBe(1);
    for (const range of [
      { after: "t1/object-50" },
      { prefix: "t1/object-9", after: "t1/object-95" },
    ]) {
      const part = await storeAt(`${BUCKET}/paged`).list(range);
      const expected = names.filter(
        (one) => one > range.after && one.startsWith(range.prefix ?? ""),
      );
      expect(part.map(({ name }) => name).sort()).toEqual(expected);
    }
  });

  it.each(["a (b)", "ü!*'+&=<%20"])("signs and lists the prefix %s", async (prefix) => {
    const store = storeAt(`${BUCKET}/${prefix}`);
    const bytes = randomBytes(9);
    await store.put("t/o", inPieces(bytes));
    expect(await store.list()).toEqual([{ name: "t/o", sizeBytes: 9 }]);
    expect(await hashOf(store.get("t/o"))).toBe(await hashOf(inPieces(bytes)));
  });

  it("BK-6 BK-13 a restore under faults is exact, or leaves its target untouched", async () => {
    const counts = await runFaultyRestores({ server, programs: [undefined], restores: 4 });
    expect(counts.faults).toBeGreaterThan(0);
  });

  it.each(["throttle", "reset", "lose response"] as const)(
    "repeats every request of a multipart upload and a ranged download after the fault: %s",
    async (fault) => {
      const store = storeAt(`${BUCKET}/multipart ${fault}`);
      const bytes = randomBytes(17 * MIB);
      proxy.faultOf = () => (proxy.requests.length % 2 === 1 ? fault : undefined);
      await store.put("large", inPieces(bytes));
      expect(count(/^PUT .*partNumber/)).toBe(6);
      proxy.requests.length = 0;
      expect(await hashOf(store.get("large"))).toBe(await hashOf(inPieces(bytes)));
      expect(count(/^GET/)).toBe(6);
      await store.delete("large");
      expect(await store.list()).toEqual([]);
    },
  );

  it("aborts a failed upload, and later one that a crashed process left", async () => {
    const store = storeAt(`${BUCKET}/aborted`, { retryTimeoutMs: 200 });
    proxy.faultOf = (request) => (request.includes("partNumber=2") ? "throttle" : undefined);
    await expect(store.put(SNAPSHOT, inPieces(randomBytes(9 * MIB)))).rejects.toThrow("status 503");
    expect([await store.list(), await openUploads()]).toEqual([
      [],
      expect.not.stringContaining("aborted"),
    ]);
    await server.client.getMultipartUploadId(`aborted/${SNAPSHOT}`);
    await store.removeIncomplete(Date.UTC(2026, 0, 1));
    expect(await openUploads()).toContain("aborted");
    await store.removeIncomplete(Date.UTC(2026, 0, 2));
    expect(await openUploads()).not.toContain("aborted");
  });

  it("names a missing object or bucket and wrong credentials, without retries", async () => {
    await expect(hashOf(storeAt(BUCKET).get("absent"))).rejects.toThrow("object absent is missing");
    await expect(storeAt("absent").list()).rejects.toThrow("NoSuchBucket");
    const denied = storeAt(BUCKET, { secretAccessKey: "wrong" }).list();
    await expect(denied).rejects.toThrow("status 403, SignatureDoesNotMatch");
    expect(proxy.requests).toHaveLength(3);
  });

  it("BK-4 accepts writes while the bucket hangs, reports it, and catches up", async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "backup-s3-"));
    const url = `s3://${BUCKET}/outage`;
    const environment = { ...server.environment(proxy.port), NORNICDB_BACKUP_URL: url };
    const node = await startNornicd({ dataDir: folder, environment });
    onTestFinished(async () => {
      await node.kill("SIGKILL");
      rmSync(folder, { recursive: true });
    });
    const state = (wanted: string) => async () => (await backupStatus(node)).state === wanted;
    await until("the backup runs", state("archiving"));
    proxy.faultOf = () => "hang";
    proxy.requests.length = 0;
    for (let at = 0; at < 20 || proxy.requests.length === 0; at += 1)
      expect((await httpRequest(`${node.url}/nodes/n${at % 20}`, "PUT", {})).status).toBeLessThan(
        300,
      );
    proxy.faultOf = () => "reset";
    proxy.dropConnections();
    await until("the failure is reported", state("failing"));
    const status = await run(["status", "--endpoint", node.url]);
    expect([status.exit, status.out]).toEqual([
      2,
      expect.stringMatching(/^backup .*failing: s3:/m),
    ]);
    const metrics = (await httpRequest(`${node.url}/metrics`)).text;
    expect(metrics).toContain(`nornicdb_backup_failing{url="${url}"} 1`);
    proxy.faultOf = () => undefined;
    await until("the backup resumes", state("archiving"));
    await node.kill("SIGKILL");
    const verified = await run(["backup", "verify", "--json"], environment);
    expect(JSON.parse(verified.out)).toMatchObject({ valid: true, first: 0, nodes: 20 });
    expect(node.log()).not.toContain(server.access().secretAccessKey);
  });
});
