import { mkdirSync } from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { createReplicator, loadConfig, type Replicator } from "nornic-replication";
import {
  encodeObjectOperation,
  type ObjectCatalogue,
  ObjectLeases,
  type ObjectOperation,
  openObjectCatalogue,
} from "nornic-replication/storage";

const HELP = `Runs a replicated object catalogue in this process.
  --folder PATH  directory for the log and the catalogue (default: ./data/objects)
Settings come from the environment, as for nornicd. The default is a standalone node.`;
const LEASE_MS_MAX = 10_000;
const MEGABYTE = 1024 * 1024;

/**
 * A manual clock, so that the example need not wait for leases to expire. An application uses the
 * system clock.
 */
const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => Date.now() };
const advanceClock = (ms: number) => {
  clock.nowMs += ms;
};

const print = (line: string) => process.stdout.write(`${line}\n`);

/** The application's object API on top of the replicator. */
class Objects {
  readonly replicator: Replicator;
  readonly catalogue: ObjectCatalogue;
  readonly leases: ObjectLeases;

  constructor(replicator: Replicator, catalogue: ObjectCatalogue, leases: ObjectLeases) {
    this.replicator = replicator;
    this.catalogue = catalogue;
    this.leases = leases;
  }

  async write(operation: ObjectOperation) {
    const { index, result } = await this.replicator.apply(encodeObjectOperation(operation));
    return { index, result };
  }

  /**
   * A real client uploads the data between the two log entries. The object is invisible until
   * `put_end`.
   */
  async put(key: string, segment: string, offset: number): Promise<void> {
    const replicas = [{ segment, offset, bytes: MEGABYTE }];
    const { index } = await this.write({ op: "put_start", key, replicas });
    await this.write({ op: "put_end", key, put: index });
  }

  /**
   * Looks up an object and grants a lease, which protects it from eviction while the caller reads
   * it.
   */
  get(key: string) {
    return this.leases.get(key, LEASE_MS_MAX);
  }

  async list(): Promise<string> {
    const at = await this.replicator.read("LEADER");
    const page = await this.catalogue.findObjects({ limit: 1_000 }, at);
    return page.items.map(({ key }) => key).join(" ") || "no objects";
  }

  async evict(bytes: number): Promise<string> {
    const { evicted } = await this.leases.evict(bytes);
    return evicted.join(" ") || "no candidates";
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      folder: { type: "string", default: "./data/objects" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    print(HELP);
    return;
  }
  mkdirSync(values.folder, { recursive: true });
  const { config } = loadConfig({ env: { NORNICDB_DATA_DIR: values.folder, ...process.env } });
  const catalogue = await openObjectCatalogue({ path: path.join(values.folder, "objects.db") });
  await using replicator = createReplicator(config, catalogue);
  await replicator.start();
  const leases = new ObjectLeases({ replicator, catalogue, clock, leaseMsMax: LEASE_MS_MAX });
  await tour(new Objects(replicator, catalogue, leases));
}

async function tour(objects: Objects): Promise<void> {
  for (const segment of ["dram-1", "dram-2"]) {
    const address = `${segment}.example:9000`;
    await objects.write({ op: "mount_segment", segment, bytes: 8 * MEGABYTE, address });
  }
  const replicas = [{ segment: "dram-1", offset: 0, bytes: MEGABYTE }];
  const started = await objects.write({ op: "put_start", key: "video", replicas });
  print(`after put_start: ${await objects.list()}`);
  await objects.write({ op: "put_end", key: "video", put: started.index });
  print(`after put_end: ${await objects.list()}`);

  for (let n = 1; n <= 3; n += 1) await objects.put(`page-${n}`, "dram-2", n * MEGABYTE);
  const found = await objects.get("page-1");
  print(`page-1 is at ${found?.replicas[0]?.segment}+${found?.replicas[0]?.offset}`);
  print(`eviction while any object may be leased: ${await objects.evict(MEGABYTE)}`);
  advanceClock(LEASE_MS_MAX);
  await objects.get("video");
  print(`evicted: ${await objects.evict(MEGABYTE)}`);

  await objects.write({ op: "unmount_segment", segment: "dram-2" });
  print(`after unmounting dram-2: ${await objects.list()}`);
  const { shards } = await objects.catalogue.digest();
  print(`non-empty shards: ${shards.filter((sum) => sum !== 0).length}`);
}

main().catch((error: unknown) => {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
});
