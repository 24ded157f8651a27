import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer as createProxy } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect, type Server } from "node:net";
import path from "node:path";
import { Readable } from "node:stream";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import { openStore } from "../../../pkg/backup/stores/open-store.ts";
import { loadConfig } from "../../../pkg/config/index.ts";
import { systemRandom, systemTimers } from "../../../pkg/runtime/node/index.ts";
import { toBackupAccess } from "../../../pkg/wiring/backup/backup-setup.ts";
import { testDirectory } from "../../harness/access.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

it("reaches a bucket with a private CA, directly and through a proxy", async () => {
  const authority = await makeAuthority("private");
  const { certificate: cert, key } = await issueCertificate(authority, "bucket");
  const ca = path.join(testDirectory(), "ca.pem");
  writeFileSync(ca, authority.cert);
  const port = await listen(
    createServer({ cert, key }, (_, reply) =>
      reply.end("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"),
    ),
  );
  const tunnels: unknown[] = [];
  const proxyPort = await listen(
    createProxy().on("connect", ({ url, headers }, client) => {
      client.on("error", () => {});
      if (headers["proxy-authorization"] !== `Basic ${btoa("ann:p@ss")}`)
        return void client.end("HTTP/1.1 407 Sign in\r\n\r\n");
      tunnels.push(url);
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(connect(port, "127.0.0.1").on("error", () => {})).pipe(client);
    }),
  );
  const open = (more: object) => {
    const env = {
      NORNICDB_BACKUP_URL: "s3://bucket/p",
      NORNICDB_BACKUP_S3_ENDPOINT: `https://127.0.0.1:${port}`,
      NORNICDB_BACKUP_S3_ACCESS_KEY_ID: "id",
      NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY: "secret",
      NORNICDB_BACKUP_S3_RETRY_TIMEOUT: "1ms",
      ...more,
    };
    const { location } = toBackupAccess(loadConfig({ env }).config, "s3://bucket/p");
    return openStore(location, systemTimers, systemRandom);
  };
  const list = async (more: object) => {
    const store = await open(more);
    return store
      .list()
      .catch(({ hint }) => hint)
      .finally(() => store.close());
  };
  const through = (user: string) =>
    list({ NORNICDB_BACKUP_S3_PROXY: `http://${user}@127.0.0.1:${proxyPort}` });
  expect(await list({})).toContain("NORNICDB_BACKUP_S3_CA_FILE");
  expect(await list({ NORNICDB_BACKUP_S3_CA_FILE: ca })).toEqual([]);
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const unusable of [`${ca}.missing`, path.dirname(ca), "package.json"]) {
    vi.stubEnv("AWS_CA_BUNDLE", unusable);
    expect(await list({})).toContain("NORNICDB_BACKUP_S3_CA_FILE");
  }
  vi.stubEnv("AWS_CA_BUNDLE", ca);
  expect(await through("ann:wrong")).toBe("check NORNICDB_BACKUP_S3_PROXY");
  expect([await through("ann:p%40ss"), tunnels]).toEqual([[], [`127.0.0.1:${port}`]]);

  const running = await open({ NORNICDB_BACKUP_S3_CA_FILE: ca });
  onTestFinished(() => running.close());
  await running.rehearse();
  writeFileSync(ca, (await makeAuthority("another")).cert);
  expect(await running.list()).toEqual([]);
  await expect(running.rehearse()).rejects.toThrow("certificate");
  expect(await list({ NORNICDB_BACKUP_S3_CA_FILE: ca })).toContain("NORNICDB_BACKUP_S3_CA_FILE");
  rmSync(ca);
  await expect(running.rehearse()).rejects.toThrow("ca_file cannot be read");
});

function directoryStore(root: string, record = testDirectory()) {
  const volume = { path: path.join(record, "volume"), isWritable: true };
  const location = { url: pathToFileURL(root).href, s3: undefined, freeBytesMin: 0, volume };
  return openStore(location, systemTimers, systemRandom);
}

it(
  "gives an object that root writes to the directory's owner",
  requires("namespaces"),
  async () => {
    const root = testDirectory();
    chownSync(root, 10_001, 10_001);
    await (await directoryStore(root)).put("writer", Readable.from([]));
    expect(statSync(path.join(root, "writer")).uid).toBe(10_001);
  },
);

it.each([".", "main", "nornic/main"])(
  "BK-19 writes nothing to %s below an unmounted volume",
  requires("namespaces"),
  async (below) => {
    const mount = testDirectory();
    const record = testDirectory();
    const put = async () =>
      (await directoryStore(path.join(mount, below), record)).put("writer", Readable.from([]));
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", mount]);
    await put().finally(() => execFileSync("umount", [mount]));
    await expect(put()).rejects.toMatchObject({ hint: expect.stringContaining("mount the") });
    expect(readdirSync(mount)).toEqual([]);
  },
);

it(
  "BK-30 a rehearsal fails on a read-only volume, as an upload does",
  requires("namespaces"),
  async () => {
    const volume = memoryVolume(1);
    onTestFinished(() => volume.destroy());
    const store = await directoryStore(volume.directory);
    await store.rehearse();
    execFileSync("mount", ["-o", "remount,ro", volume.directory]);
    await expect(store.rehearse()).rejects.toThrow("EROFS");
    await expect(store.put("writer", Readable.from([]))).rejects.toThrow("EROFS");
  },
);
