import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { type LogLine, recordingLogger } from "../../harness/embedded-cluster.ts";
import type { HttpFaultProxy } from "../../harness/faults/http-fault-proxy.ts";
import { BUCKET, KEYS, type SeaweedProcess } from "../../harness/peers/seaweed-process.ts";
import { importReleased } from "../../harness/released.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { scratchDirectory, sqlite, type TestDatabase } from "../../support/sqlite/cluster.ts";

const isReady = async ({ replicator }: TestDatabase): Promise<boolean> =>
  (await replicator.health()).state === "ready";

/** An `openSqlite` service without a durable disk, and the ways in which it is redeployed. */
export class SqliteService {
  readonly #migrations = ["CREATE TABLE t (v)"];
  readonly #rows: number[] = [];
  readonly #lines: LogLine[] = [];
  readonly #secretFile = path.join(scratchDirectory(), "secret");
  readonly #env: Record<string, string>;
  readonly #proxy: HttpFaultProxy;
  #key = 0;
  #running!: TestDatabase;

  constructor(server: SeaweedProcess, proxy: HttpFaultProxy) {
    this.#proxy = proxy;
    this.#env = {
      NORNICDB_BACKUP_URL: `s3://${BUCKET}/redeployed`,
      NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
      NORNICDB_BACKUP_S3_ENDPOINT: server.access(proxy.port).endpoint,
      NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY_FILE: this.#secretFile,
      NORNICDB_CLUSTER_THREADS: "single",
    };
    writeFileSync(this.#secretFile, KEYS[0]!.secretAccessKey);
  }

  async #open(more: string[] = [], settings = {}, release = sqlite): Promise<TestDatabase> {
    const id = { NORNICDB_BACKUP_S3_ACCESS_KEY_ID: KEYS[this.#key]!.accessKeyId };
    const database = await release.openSqlite({
      dataDir: scratchDirectory(),
      env: { ...this.#env, ...id, ...settings },
      migrations: [...this.#migrations, ...more],
      logger: recordingLogger(this.#lines),
    });
    onTestFinished(() => database.close().catch(() => {}));
    return database;
  }

  async #write(): Promise<void> {
    const rows = await this.#running.query<{ v: number }>("SELECT v FROM t ORDER BY v");
    expect(rows.map(({ v }) => v)).toEqual(this.#rows);
    await this.#running.execute("INSERT INTO t VALUES (?)", [rows.length]);
    this.#rows.push(rows.length);
    expect(this.#lines.map(({ event }) => event)).not.toContain("backup_owner_silent");
  }

  async #switchTo(next: TestDatabase, ...others: TestDatabase[]): Promise<void> {
    const former = [this.#running, ...others];
    this.#running = next;
    await this.#write();
    for (const one of former) {
      await expect(one.execute("DELETE FROM t")).rejects.toMatchObject({ code: "NO_LEADER" });
      await one.close();
    }
  }

  async failingRelease(): Promise<void> {
    const migrations = ["DELETE FROM t", "ALTER TABLE missing ADD x"];
    await expect(this.#open(migrations)).rejects.toThrow("no such table");
    await expect.poll(() => isReady(this.#running)).toBe(true);
    await this.#write();
  }

  async twoSuccessors(): Promise<void> {
    this.#proxy.latencyMs = 60;
    const [a, b] = await Promise.all([this.#open(), this.#open()]);
    this.#proxy.latencyMs = 0;
    await expect.poll(async () => (await isReady(a)) !== (await isReady(b))).toBe(true);
    await ((await isReady(a)) ? this.#switchTo(a, b) : this.#switchTo(b, a));
  }

  /** The mounted secret changes at once, and the key id with the next deployment. */
  async keyRotation(): Promise<void> {
    this.#key = 1 - this.#key;
    writeFileSync(this.#secretFile, KEYS[this.#key]!.secretAccessKey);
    await this.#write();
    await this.#switchTo(await this.#open());
  }

  async migration(): Promise<void> {
    this.#migrations.push(`CREATE TABLE t${this.#migrations.length} (v)`);
    await this.#switchTo(await this.#open([], { NORNICDB_CLUSTER_THREADS: "worker" }));
  }

  /** Runs first, because the previous release cannot restore a database of a later format level. */
  async startWithPreviousRelease(): Promise<void> {
    const released = await importReleased<typeof sqlite>("sqlite");
    this.#running = await this.#open([], {}, released);
    await this.#write();
    for (const release of repeated([sqlite], [sqlite, released, sqlite]))
      await this.#switchTo(await this.#open([], {}, release));
  }

  async stopWithoutUpload(): Promise<void> {
    this.#proxy.faultOf = () => "reset";
    await this.#write();
    await expect(this.#running.close()).rejects.toThrow("its backup lacks acknowledged writes");
  }
}
