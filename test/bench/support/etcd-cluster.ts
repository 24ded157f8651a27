import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import path from "node:path";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { waitFor } from "./processes.ts";

/** Three etcd members on loopback with default timeouts, for comparison in the same run. */
export interface EtcdCluster {
  readonly leaderUrl: string;
  readonly members: readonly { readonly url: string; readonly process: ChildProcess }[];
  stop(): void;
}

interface EtcdStatus {
  readonly leader?: string;
  readonly header: { readonly member_id: string };
}

/** @returns undefined if `etcd` is not installed */
export async function startEtcd(directory: string): Promise<EtcdCluster | undefined> {
  if (spawnSync("etcd", ["--version"]).status !== 0) return undefined;
  const ports = await freePorts(6);
  const members = ["e1", "e2", "e3"].map((name, at) => ({
    name,
    client: `http://127.0.0.1:${ports[2 * at]}`,
    peer: `http://127.0.0.1:${ports[2 * at + 1]}`,
  }));
  const initial = members.map(({ name, peer }) => `${name}=${peer}`).join(",");
  const children: ChildProcess[] = members.map(({ name, client, peer }) =>
    spawn(
      "etcd",
      [
        ["--name", name],
        ["--data-dir", path.join(directory, name)],
        ["--listen-client-urls", client],
        ["--advertise-client-urls", client],
        ["--listen-peer-urls", peer],
        ["--initial-advertise-peer-urls", peer],
        ["--initial-cluster", initial],
        ["--quota-backend-bytes", "8589934592"],
        ["--logger", "zap"],
        ["--log-level", "error"],
      ].flat(),
      { stdio: "ignore" },
    ),
  );
  const stop = () => {
    for (const child of children) child.kill("SIGKILL");
  };
  try {
    const leaderUrl = await waitFor("an etcd leader", async () => {
      for (const { client } of members) {
        const response = await fetch(`${client}/v3/maintenance/status`, {
          method: "POST",
          body: "{}",
        });
        const status = (await response.json()) as EtcdStatus;
        if (status.leader === status.header.member_id) return client;
      }
      return undefined;
    });
    const running = members.map(({ client }, at) => ({
      url: client,
      process: children[at] as ChildProcess,
    }));
    return { leaderUrl, members: running, stop };
  } catch (error) {
    stop();
    throw error;
  }
}
