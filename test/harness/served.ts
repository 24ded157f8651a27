/** Members that run `server-application.cjs` under `run`, each with a port and an admin listener. */

import { readFileSync } from "node:fs";
import path from "node:path";
import { type Environment, freePorts } from "../../cmd/testing/launcher/index.ts";
import { NORNICCTL, ROOT } from "./nornicd.ts";
import { Machine, POLLS } from "./supervised.ts";
import { until } from "./until.ts";

export const SERVER = ["node", "server.cjs"];
const SOURCE = path.join(ROOT, "test/harness/workloads/server-application.cjs");

export class Server extends Machine {
  static async create(settings: Environment = {}, files = {}): Promise<Server> {
    const [port, admin] = await freePorts(2);
    const env = { ...settings, PORT: `${port}`, NORNICDB_ADMIN_ADDR: `127.0.0.1:${admin}` };
    return new Server(env, { "server.cjs": readFileSync(SOURCE, "utf8"), ...files });
  }

  get id(): string {
    return this.settings.NORNICDB_CLUSTER_NODE_ID as string;
  }

  /** The instances that its current `run` has started. */
  get starts(): number {
    return this.current.printed("started").length;
  }

  request(route: string): Promise<Response> {
    return fetch(`http://127.0.0.1:${this.settings.PORT}${route}`);
  }

  admin(route: string): Promise<Response> {
    return fetch(`http://${this.settings.NORNICDB_ADMIN_ADDR}${route}`);
  }

  async passes(probe: string): Promise<boolean> {
    const response = await this.admin(probe);
    await response.text();
    return response.ok;
  }

  async serves(polls = POLLS): Promise<void> {
    await until("the member serves", () => this.passes("/serving"), polls);
  }

  /** The exit code of `nornicctl`, followed by its output. */
  async ctl(...args: string[]): Promise<string> {
    const program = this.node([NORNICCTL, ...args]);
    return `exit ${await program.exited}\n${program.err}${program.lines.join("\n")}`;
  }
}

/** Waits until the application serves, and returns that member first. */
export function servingFirst(servers: readonly Server[], polls = POLLS): Promise<Server[]> {
  const find = async () => {
    for (const server of servers)
      if (await server.passes("/serving")) return [server, ...servers.filter((s) => s !== server)];
    return undefined;
  };
  return until("a member serves", find, polls);
}
