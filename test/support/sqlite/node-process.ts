import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import type { SqliteDefinition } from "../../../pkg/api/sqlite.ts";
import type { Environment, LogLine } from "../../harness/embedded-cluster.ts";
import { bundleUrl } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";

const PROGRAM = new URL("../../harness/workloads/sqlite-node.mjs", import.meta.url);

/** A node of `openSqlite` in its own process, which is killed after the test. */
export class SqliteProcess {
  readonly env: Environment;
  readonly file: string;
  readonly lines: LogLine[] = [];
  readonly #definition: SqliteDefinition;
  readonly #bundle: string;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #child: ChildProcess | undefined;
  #calls = 0;

  /** @param bundle - the URL of the module that exports `openSqlite` */
  constructor(env: Environment, definition: SqliteDefinition, bundle = bundleUrl("sqlite")) {
    this.#bundle = bundle;
    this.env = env;
    this.file = path.join(`${env.NORNICDB_DATA_DIR}`, "sqlite/main.db");
    this.#definition = definition;
    this.start();
    onTestFinished(() => this.kill());
  }

  start(): void {
    this.#child = fork(PROGRAM, [JSON.stringify(this.#definition), this.#bundle], {
      env: this.env,
      execArgv: [],
      serialization: "advanced",
    });
    this.#child.on(
      "message",
      (message: { id: number; value: unknown; error?: object; log?: LogLine }) => {
        const { id, value, error, log } = message;
        if (log) this.lines.push(log);
        else if (error) this.#pending.get(id)?.reject(Object.assign(new Error(), error));
        else this.#pending.get(id)?.resolve(value);
        this.#pending.delete(id);
      },
    );
    this.#child.on("exit", () => {
      this.#child = undefined;
      for (const call of this.#pending.values()) call.reject(new Error("the node has exited"));
      this.#pending.clear();
    });
  }

  async kill(): Promise<void> {
    if (this.#child?.kill("SIGKILL")) await once(this.#child, "exit");
  }

  async suspend(durationMs: number): Promise<void> {
    this.#child?.kill("SIGSTOP");
    await sleep(durationMs);
    this.#child?.kill("SIGCONT");
  }

  /** Calls a method of the database or its replicator. */
  async call<T>(method: string, ...args: unknown[]): Promise<T> {
    if (this.#child === undefined) throw new Error("the node is stopped");
    const response = Promise.withResolvers<unknown>();
    this.#calls += 1;
    this.#pending.set(this.#calls, response);
    this.#child.send({ id: this.#calls, method, args }, () => {});
    return response.promise as Promise<T>;
  }
}

export function leaderOf(nodes: readonly SqliteProcess[]): Promise<SqliteProcess> {
  return until("a node leads", async () => {
    const leads = await Promise.all(nodes.map((node) => node.call("isLeader").catch(() => false)));
    return nodes[leads.indexOf(true)];
  });
}

/** Tries one node after the other until SQLite has answered. */
export async function callAny<T>(
  nodes: readonly SqliteProcess[],
  first: number,
  method: string,
  ...args: unknown[]
): Promise<T> {
  for (let at = first; ; at += 1) {
    try {
      return await (nodes[at % nodes.length] as SqliteProcess).call<T>(method, ...args);
    } catch (error) {
      if (/^(SQLITE|INVALID|STORAGE|KEY)/.test(`${(error as { code?: string }).code}`)) throw error;
      await sleep(20);
    }
  }
}
