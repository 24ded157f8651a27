import { pathToFileURL } from "node:url";
import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { type Guarantee, SINGLE_THREAD, THREADED } from "../harness/guarantee.ts";
import { expectRefusal, writeOnce } from "../harness/steps.ts";

async function snapshotWarnings(cluster: Cluster): Promise<readonly string[]> {
  const node = cluster.newNode({ NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: "7" });
  await node.start();
  return node.logged("setting_without_effect");
}

export const options: readonly Guarantee[] = [
  {
    title: "every form of the source opens the same data",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const node = cluster.newNode();
      const { dataDir, env, logger } = node;
      const loaded = node.library.loadConfig({ env });
      const settings = { "cluster.threads": "single" };
      const forms: readonly (readonly [source: unknown, options?: object])[] = [
        [{ env, logger }],
        [dataDir, { settings, logger }],
        [pathToFileURL(dataDir), { settings, logger }],
        [{ dataDir, settings }, { logger }],
        [{ datadir: dataDir, settings, logger }],
        [{ settings: { ...settings, data_dir: dataDir }, logger }],
        [loaded.config, { logger }],
        [loaded, { logger }],
      ];
      const model: Record<string, string> = {};
      for (const [at, form] of forms.entries()) {
        node.lines.length = 0;
        await node.open(...form);
        expect(await node.read()).toEqual(model);
        await node.put(`form-${at}`, "written");
        model[`form-${at}`] = "written";
        await node.stop();
        expect(node.lines).not.toEqual([]);
      }
    },
  },
  {
    title: "a misspelt directory or an invalid setting opens nothing",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const node = cluster.newNode();
      const { dataDir, env } = node;
      const mistakes = {
        dataDri: { env, dataDri: dataDir },
        setings: { env, setings: { "cluster.mode": "raft" } },
        rafft: { env, settings: { "cluster.mode": "rafft" } },
      };
      for (const [name, source] of Object.entries(mistakes)) {
        const message = expect.stringContaining(name);
        await expect(node.open(source)).rejects.toMatchObject({ code: "INVALID", message });
      }
      expect(node.files()).toEqual([]);
    },
  },
  {
    title: "another spelling of requestId is honoured",
    setup: THREADED,
    async run(cluster) {
      for (const name of ["requestID", "request_id", "idempotencyKey"]) {
        const given = { [name]: cluster.unique("request") };
        const retry = await writeOnce(cluster, cluster.follower, given);
        await retry(cluster.leader);
      }
    },
  },
  {
    title: "an unknown or invalid option is rejected by name",
    setup: THREADED,
    async run({ follower }) {
      const ofWrites = {
        requstId: "a",
        requestId: {},
        durability: "disk",
        term: "latest",
        timout: 1,
      };
      for (const [name, value] of Object.entries(ofWrites))
        await expectRefusal(follower.put("refused", "", { [name]: value }), "INVALID", name);
      for (const [name, value] of Object.entries({
        level: "newest",
        after: "yesterday",
        colour: "red",
      }))
        await expectRefusal(follower.read({ [name]: value }), "INVALID", name);
    },
  },
  {
    title: "a write reaches the durability that it asks for, or is refused",
    setup: THREADED,
    async run(cluster) {
      const { follower, layout } = cluster;
      const durability = {
        standalone: "local",
        ha_standby: "persisted",
        raft: "quorum",
        multi_region: "region",
        primary_region: "quorum",
      }[layout];
      const { receipt } = await cluster.put(follower, "durable", "1", { durability });
      expect(receipt.durability).toBe(durability);
      if (durability !== "region")
        await expectRefusal(follower.put("durable", "2", { durability: "region" }), "INVALID");
    },
  },
  {
    title: "a snapshot setting causes a warning only where it has no effect",
    setup: SINGLE_THREAD,
    async run(cluster) {
      expect(await snapshotWarnings(cluster)).toEqual([]);
    },
    needs: {
      capability: "snapshotSettings",
      async refused(cluster, reason) {
        expect(await snapshotWarnings(cluster)).toEqual([expect.stringContaining(reason)]);
      },
    },
  },
];
