import { expect } from "vitest";
import { LocalCluster } from "../../cmd/testing/launcher/index.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { httpRequest } from "./http-request.ts";
import { until } from "./until.ts";

/** Server processes on which `nornicctl doctor --yes` runs, and the keys that they must keep. */
export class DoctoredCluster extends LocalCluster {
  readonly keys: string[] = [];

  async start(...ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.launch(id)));
  }

  async write(count: number): Promise<void> {
    const { url } = this.node(await until("a leader", () => this.findLeader()));
    for (let done = 0; done < count; done += 1) {
      const key = `key-${this.keys.length}`;
      expect((await httpRequest(`${url}/nodes/${key}`, "PUT", {})).status).toBe(201);
      this.keys.push(key);
    }
    await until("the backup is complete", async () => {
      const { backup, commit_index } = (await httpRequest(`${url}/health`)).body.replication;
      return backup.archived_index >= commit_index;
    });
  }

  async lose(...ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.kill(id)));
    for (const id of ids) this.wipe(id);
  }

  async doctor(id: string, ...flags: readonly string[]): Promise<string> {
    const url = this.find(id)?.url;
    const env = {
      ...this.environmentOf(id),
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
      NORNICDB_BOLT_ENABLED: "false",
    };
    const args = ["doctor", "--yes", ...flags, ...(url ? ["--endpoint", url] : [])];
    const { code, out, err } = await runNornicctl(args, env);
    return `exit ${code}\n${err}${out}`;
  }

  async expectComplete(): Promise<void> {
    for (const id of this.ids()) {
      await until(`${id} is ready`, () => this.isOk(id, "/readyz"), 60_000);
      for (const key of this.keys)
        expect(await this.isOk(id, `/nodes/${key}`), `${key} on ${id}`).toBe(true);
    }
  }
}
