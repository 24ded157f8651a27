/** Members that run `scripted-application.cjs`, which does what the test tells it. */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { clusterEnvironments, type EmbeddedMode, type Environment } from "./embedded-cluster.ts";
import { NORNICCTL, ROOT } from "./nornicd.ts";
import { isRunning, Machine, POLLS } from "./supervised.ts";
import { until } from "./until.ts";

const SOURCE = path.join(ROOT, "test/harness/workloads/scripted-application.cjs");

export interface Outcome {
  readonly value?: unknown;
  readonly error?: string;
}

export class Scripted extends Machine {
  /** The members are not started. Each lists `files`, unless the settings say otherwise. */
  static async create(mode: EmbeddedMode, settings: Environment = {}): Promise<Scripted[]> {
    const files = { "app.cjs": readFileSync(SOURCE, "utf8") };
    const environments = await clusterEnvironments(mode, { NORNICDB_FILES: "files", ...settings });
    return environments.map((env) => new Scripted(env, files, []));
  }

  get isActive(): boolean {
    return this.current.child.signalCode === null && isRunning(this.instance.pid);
  }

  start(): this {
    this.run(["node", "app.cjs"]);
    return this;
  }

  async stop(): Promise<void> {
    expect(await this.current.signal("SIGTERM"), this.current.err).toBe(0);
  }

  async kill(): Promise<void> {
    await this.current.signal("SIGKILL");
  }

  /** Runs code in the instance, which may fail or be ended for it. */
  async attempt(code: string): Promise<Outcome> {
    const { current, instance } = this;
    const before = current.printed("outcome").length;
    current.child.stdin?.write(`${JSON.stringify(code)}\n`);
    const outcome = async (): Promise<Outcome | false> => {
      const line = current.printed("outcome")[before];
      if (line !== undefined) return JSON.parse(line);
      return !isRunning(instance.pid) && { error: "the instance has ended" };
    };
    return until("the instance has run the code", outcome, POLLS);
  }

  async evaluate(code: string): Promise<unknown> {
    const { value, error } = await this.attempt(code);
    expect(error, this.current.err).toBeUndefined();
    return value;
  }

  /** The text of each file below a directory, without the node's own files. */
  texts(directory = "files"): Record<string, string> {
    if (!existsSync(this.at(directory))) return {};
    const names = readdirSync(this.at(directory), { recursive: true, encoding: "utf8" });
    return Object.fromEntries(
      names.flatMap((name) => {
        const file = this.at(`${directory}/${name}`);
        const isFile = statSync(file, { throwIfNoEntry: false })?.isFile();
        return isFile && !name.includes(".nornic-") ? [[name, readFileSync(file, "utf8")]] : [];
      }),
    );
  }

  async ctl(...args: string[]): Promise<string> {
    const program = this.node([NORNICCTL, ...args]);
    expect(await program.exited, program.err).toBe(0);
    return program.lines.join("\n");
  }

  /** The path and the text of each file that this member has set aside. */
  async setAside(): Promise<Record<string, string>> {
    const { files } = JSON.parse(await this.ctl("files", "list", "--set-aside", "--json"));
    return Object.fromEntries(files.map((one) => [one.path, readFileSync(one.file, "utf8")]));
  }
}

/** Waits until an instance runs, and returns that member first. */
export async function activeFirst(members: readonly Scripted[]): Promise<Scripted[]> {
  const find = async () => members.find((one) => one.isActive);
  const active = await until("an instance runs", find, POLLS);
  return [active, ...members.filter((one) => one !== active)];
}
