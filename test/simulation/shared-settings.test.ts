import { expect, it } from "vitest";
import { ReleaseCluster, store } from "../support/release-cluster.ts";

it("MR-69 both nodes of a pair report another sync mode until it is corrected", async () => {
  const cluster = await ReleaseCluster.of("ha_standby", store);
  const [standby] = cluster.followers() as [string];
  const host = cluster.host(standby);
  const { config } = host;
  const reasonsWith = async (syncMode: string): Promise<unknown[]> => {
    Object.assign(host, { config: { ...config, ha: { ...config.ha, syncMode } } });
    await cluster.deploy([standby], store, "close");
    const reasons = [];
    for (const name of cluster.names) reasons.push((await cluster.health(name)).reason);
    return reasons;
  };
  const warning = expect.stringMatching(/^cluster.ha.sync_mode is a?sync on \w+ and a?sync here/);
  expect(await reasonsWith("async")).toEqual([warning, warning]);
  expect(cluster.events("warn")).toContain("settings_differ");
  expect(await reasonsWith("sync")).toEqual([null, null]);
});
