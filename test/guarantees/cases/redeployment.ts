import { mkdirSync, readdirSync, renameSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect } from "vitest";
import type { Environment } from "../../harness/embedded-cluster.ts";
import { seededRandom } from "../../support/index.ts";
import { scaled } from "../../support/lane-sampling.ts";
import type { Content, Driver } from "../drivers/driver.ts";
import type { Cluster } from "../harness/cluster.ts";
import { type Guarantee, SINGLE_THREAD } from "../harness/guarantee.ts";
import { TestNode } from "../harness/node.ts";
import { expectRefusal } from "../harness/steps.ts";

const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);

/** A standalone service whose instances come and go, and the model of its acknowledged writes. */
export class Service {
  readonly #model: Content = {};
  readonly #cluster: Cluster;
  readonly #mount: string;
  readonly #keyFile: string;
  readonly #settings: Environment;
  #driver: Driver;
  #node: TestNode;

  constructor(cluster: Cluster, settings: Environment = {}) {
    this.#cluster = cluster;
    this.#driver = cluster.driver;
    this.#mount = cluster.newPath();
    this.#keyFile = cluster.newPath();
    mkdirSync(path.join(this.#mount, "nornic"), { recursive: true });
    writeFileSync(this.#keyFile, "k".repeat(32));
    this.#settings = {
      NORNICDB_BACKUP_URL: pathToFileURL(path.join(this.#mount, "nornic", "main")).href,
      NORNICDB_BACKUP_INTERVAL: "50ms",
      NORNICDB_BACKUP_ENCRYPTION_KEY_FILE: this.#keyFile,
      NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
      ...settings,
    };
    this.#node = cluster.newNode(this.#settings);
  }

  start(): Promise<void> {
    return this.#node.start();
  }

  stop(): Promise<void> {
    return this.#node.stop();
  }

  async write(): Promise<void> {
    const key = this.#cluster.unique("key");
    await this.#node.put(key, "1");
    this.#model[key] = this.#driver.stored?.("1") ?? "1";
  }

  /** Starts an instance on an empty disk while a client writes to the running one. */
  async overlap(): Promise<void> {
    const next = this.#cluster.newNode(this.#settings, this.#driver);
    let hasStarted = false;
    const client = async (): Promise<void> => {
      for (; !hasStarted; await sleep(40)) await this.write();
      await this.write();
    };
    const starting = next.start().finally(() => {
      hasStarted = true;
    });
    await Promise.all([starting, expectRefusal(client(), "NO_LEADER", "another instance")]);
    const former = this.#node;
    expect(await former.handle.health()).toMatchObject({ healthy: false, state: "unavailable" });
    this.#node = next;
    await this.write();
    await former.stop();
  }

  async startWithoutWriteAccess(): Promise<void> {
    await this.stop();
    // Unlike permissions, a directory in the object's place also stops root.
    const record = path.join(this.#mount, "nornic", "main", "writer");
    rmSync(record);
    mkdirSync(record);
    this.#node = this.#cluster.newNode(this.#settings, this.#driver);
    await this.start();
    expect(await this.#node.read()).toEqual(this.#model);
    await expectRefusal(this.write(), "NO_LEADER", "does not own its backup");
    expect((await this.#node.handle.health()).reason).toContain("EISDIR");
    rmdirSync(record);
    await expect.poll(async () => (await this.#node.handle.health()).state).toBe("ready");
  }

  async upgradeOnEmptyDisk(): Promise<void> {
    await this.stop();
    this.#driver = this.#driver.upgraded!();
    this.#node = this.#cluster.newNode(this.#settings, this.#driver);
    await this.start();
  }

  async upgradeInPlace(): Promise<void> {
    // Without the setting, the stop uploads no snapshot.
    await this.stop();
    await this.#node.start({ NORNICDB_BACKUP_RESTORE_IF_EMPTY: "false" });
    await this.#untilHealthy();
    await this.write();
    await this.stop();
    this.#driver = this.#driver.upgraded!();
    this.#node = new TestNode(this.#driver, this.#node.env);
    await this.start();
  }

  async changeOffline(): Promise<void> {
    await this.stop();
    this.#writeDirectly();
    await this.start();
  }

  async changeOnline(): Promise<void> {
    await this.#untilHealthy();
    const { snapshotAtMs } = await this.#backup();
    this.#writeDirectly();
    await expect.poll(async () => (await this.#backup()).snapshotAtMs).not.toBe(snapshotAtMs);
  }

  #writeDirectly(): void {
    const key = this.#cluster.unique("direct");
    this.#driver.putDirectly!(this.#node.dataDir, key, "1");
    this.#model[key] = "1";
  }

  async changeKey(): Promise<void> {
    const { timeline } = await this.#backup();
    writeFileSync(this.#keyFile, this.#cluster.unique("k".repeat(32)));
    await expect.poll(async () => (await this.#backup()).timeline).not.toBe(timeline);
  }

  async loseMount(): Promise<void> {
    const volume = this.#cluster.newPath();
    await this.stop();
    renameSync(this.#mount, volume);
    mkdirSync(this.#mount);
    await this.start();
    await this.write();
    await expect.poll(async () => (await this.#backup()).error).toMatch("mount the");
    expect(readdirSync(this.#mount)).toEqual([]);
    rmdirSync(this.#mount);
    renameSync(volume, this.#mount);
  }

  async #backup() {
    return (await this.#node.handle.health()).backup!;
  }

  async #untilHealthy(): Promise<void> {
    const { lastIndex } = await this.#node.handle.health();
    await expect
      .poll(() => this.#backup())
      .toMatchObject({ state: "archiving", archivedIndex: lastIndex });
  }

  /** Once the node calls its backup healthy, the running program must restore the model from it. */
  async expectRestorable(after: string): Promise<void> {
    await this.#untilHealthy();
    const key = { NORNICDB_BACKUP_ENCRYPTION_KEY_FILE: this.#keyFile };
    const copy = this.#cluster.newNode(key, this.#driver);
    await copy.ctl("restore", "--from", this.#settings.NORNICDB_BACKUP_URL as string);
    delete copy.env.NORNICDB_BACKUP_ENCRYPTION_KEY_FILE;
    await copy.start();
    expect(await copy.read().finally(() => copy.stop()), after).toEqual(this.#model);
  }
}

const STEPS = [
  "overlap",
  "upgradeOnEmptyDisk",
  "upgradeInPlace",
  "changeOffline",
  "changeOnline",
  "changeKey",
  "loseMount",
] as const;

const NEEDS: Readonly<Record<string, keyof Driver>> = {
  upgradeOnEmptyDisk: "upgraded",
  upgradeInPlace: "upgraded",
  changeOffline: "putDirectly",
  changeOnline: "putDirectly",
};

const POLICIES: readonly Environment[] = [
  {},
  { NORNICDB_BACKUP_RETENTION: "0s", NORNICDB_BACKUP_RETAIN_SNAPSHOTS: "2" },
  { NORNICDB_BACKUP_APPEND_ONLY: "true" },
];

/** Runs every step once, in an order that the seed determines. */
async function runSequence(cluster: Cluster, seed: number): Promise<void> {
  const random = seededRandom(`${cluster.driver.name}-${seed}`);
  const service = new Service(cluster, random.pick(POLICIES));
  const left = STEPS.filter((step) => cluster.driver[NEEDS[step] ?? "put"] !== undefined);
  const done: string[] = [];
  try {
    await service.start();
    await service.write();
    while (left.length > 0) {
      const step = left.splice(random.below(left.length), 1)[0]!;
      done.push(step);
      await service[step]();
      if (random.chance(3, 4)) await service.write();
      await service.expectRestorable(`seed ${seed}: ${done.join(", ")}`);
    }
  } finally {
    await service.stop();
  }
}

export const redeployment: readonly Guarantee[] = [
  {
    title: "BK-17 an empty node serves reads until it can write to its backup",
    setup: SINGLE_THREAD,
    modes: ["standalone"],
    async run(cluster) {
      const service = new Service(cluster);
      try {
        await service.start();
        await service.write();
        await service.startWithoutWriteAccess();
        await service.write();
        await service.expectRestorable("write access");
      } finally {
        await service.stop();
      }
    },
  },
  {
    title:
      "BK-17 BK-18 BK-19 a healthy backup restores after redeployments, upgrades and changes of its setup",
    setup: SINGLE_THREAD,
    modes: ["standalone"],
    async run(cluster) {
      for (let run = 0; run < scaled(1, 3); run += 1) await runSequence(cluster, FIRST_SEED + run);
    },
  },
];
