import { renameSync } from "node:fs";
import {
  type Environment,
  LocalCluster,
  loopbackAddresses,
} from "../../cmd/testing/launcher/index.ts";
import { NORNICD, type Nornicd, spawnNode } from "./nornicd.ts";
import { until } from "./until.ts";

/** A Raft cluster whose nodes the test starts one by one. */
export class RaftCluster extends LocalCluster {
  /** @param environment - applies to every node */
  static async make(
    directory: string,
    ids: readonly string[],
    environment: Environment = {},
  ): Promise<RaftCluster> {
    return new RaftCluster({
      topology: { mode: "raft", voters: ids },
      addresses: await loopbackAddresses(ids),
      directory,
      environment: () => environment,
      process: { program: NORNICD },
      spawn: spawnNode,
    });
  }

  environment(id: string, voters: readonly string[]): Record<string, string> {
    return this.environmentOf(id, { mode: "raft", voters });
  }

  /** @param voters - the initial members; empty for a node that waits to be added */
  start(id: string, voters: readonly string[], environment: Environment = {}): Promise<Nornicd> {
    return this.launch(id, { topology: { mode: "raft", voters }, environment });
  }

  /**
   * Replaces a stopped cluster by a new one on empty disks, and calls `write`. The other nodes are then
   * running, and `kept` is stopped, with its former disk.
   */
  async bootstrapAgainWithout(kept: string, write: () => Promise<void>): Promise<void> {
    const aside = `${this.folder(kept)}-aside`;
    renameSync(this.folder(kept), aside);
    for (const id of this.ids()) this.wipe(id);
    await Promise.all(this.ids().map((id) => this.launch(id)));
    await write();
    await this.kill(kept, "SIGTERM");
    this.wipe(kept);
    renameSync(aside, this.folder(kept));
    await this.leader();
  }

  leader(): Promise<string> {
    return until("a leader is elected", () => this.findLeader());
  }

  async follower(): Promise<string> {
    const leader = await this.leader();
    const found = this.running().find((id) => id !== leader);
    if (found === undefined) throw new Error("no follower is running");
    return found;
  }
}
