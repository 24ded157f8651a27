import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import {
  type Environment,
  loopbackAddresses,
  nodeEnvironment,
  numberedIds,
} from "../../../cmd/testing/launcher/index.ts";
import type { Load } from "./load.ts";
import type { Handlers } from "./member.ts";

export class Member {
  readonly #checkout: string;
  readonly #env: Environment;
  #child!: ChildProcess;

  constructor(checkout: string, env: Environment) {
    this.#checkout = checkout;
    this.#env = env;
  }

  /** Resolves when the node has served a linearizable read. */
  async start(): Promise<void> {
    this.#child = fork(new URL("./member.ts", import.meta.url), [this.#checkout], {
      env: this.#env,
    });
    this.#child.on("exit", (code) => {
      if (code) throw new Error(`a node of ${this.#checkout} has failed`);
    });
    await once(this.#child, "message");
  }

  async call<Name extends keyof Handlers>(
    name: Name,
    load?: Load,
  ): Promise<Awaited<ReturnType<Handlers[Name]>>> {
    this.#child.send([name, load]);
    return (await once(this.#child, "message"))[0];
  }

  residentMib(): number {
    const status = readFileSync(`/proc/${this.#child.pid}/status`, "utf8");
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
  }

  async kill(): Promise<void> {
    if (this.#child.kill("SIGKILL")) await once(this.#child, "exit");
  }
}

/** Three Raft processes with a replicated SQLite database. */
export class Cluster {
  members: readonly Member[] = [];
  readonly #folder = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));

  async start(checkout: string, settings: Environment): Promise<void> {
    const voters = numberedIds(3);
    const addresses = await loopbackAddresses(voters);
    const addressOf = (id: string): string => addresses.get(id) as string;
    this.members = voters.map((id) => {
      const env = nodeEnvironment(
        { mode: "raft", voters },
        id,
        path.join(this.#folder, id),
        addressOf,
      );
      return new Member(checkout, { ...env, ...settings });
    });
    await Promise.all(this.members.map((member) => member.start()));
  }

  async find(role: "leader" | "follower"): Promise<Member> {
    for (const member of this.members)
      if ((await member.call("status")).isLeader === (role === "leader")) return member;
    throw new Error(`the cluster has no ${role}`);
  }

  async destroy(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
