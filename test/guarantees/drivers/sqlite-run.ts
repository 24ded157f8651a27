import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { expect } from "vitest";
import { LAUNCHER, ROOT } from "../../harness/nornicd.ts";
import { ApplicationNode, applicationDriver } from "./application.ts";
import type { Unchecked } from "./driver.ts";

const APPLICATION = path.join(ROOT, "test/harness/workloads/driver-application.cjs");

/** A member under `run`, whose instance runs the statements with `better-sqlite3`. */
class LaunchedNode extends ApplicationNode {
  readonly #run: ChildProcessWithoutNullStreams;
  readonly #exited: Promise<unknown>;
  readonly #pending: PromiseWithResolvers<Unchecked>[] = [];
  readonly #hasPipes: boolean;

  constructor(env: Unchecked, logger: Unchecked, hasPipes: boolean) {
    super(env);
    this.#hasPipes = hasPipes;
    const cwd = `${env.NORNICDB_DATA_DIR}-application`;
    mkdirSync(cwd, { recursive: true });
    const args = [LAUNCHER, "run", "--instances", "all", "--", process.execPath, APPLICATION];
    const PATH = hasPipes ? process.env.PATH : "";
    this.#run = spawn(process.execPath, args, {
      cwd,
      env: { ...process.env, ...env, NORNICDB_SQLITE_FILE: "app.db", PATH },
    });
    createInterface({ input: this.#run.stdout }).on("line", (line) =>
      this.#pending.shift()?.resolve(JSON.parse(line)),
    );
    createInterface({ input: this.#run.stderr }).on("line", (line) =>
      logger.log("info", "run_output", line),
    );
    this.#exited = once(this.#run, "close").then(([code]) => {
      for (const call of this.#pending) call.reject(new Error(`run has exited with ${code}`));
    });
  }

  async all(sql: string, ...values: unknown[]): Promise<Unchecked[]> {
    const response = Promise.withResolvers<Unchecked>();
    this.#pending.push(response);
    this.#run.stdin.write(`${JSON.stringify({ sql, values })}\n`);
    const { rows, error, pipes } = await response.promise;
    expect(pipes > 0, "the instance has a pipe").toBe(this.#hasPipes);
    if (error !== undefined) throw error;
    return rows;
  }

  blocking() {
    return this.all.bind(this);
  }

  async close(): Promise<void> {
    this.#run.kill("SIGTERM");
    await this.#exited;
  }
}

const launched = (name: string, hasPipes: boolean) =>
  applicationDriver(
    name,
    "SQLITE_CONSTRAINT_PRIMARYKEY",
    (env, logger) => new LaunchedNode(env, logger, hasPipes),
  );

export const underRun = launched("sqlite-run", true);

/** Without `mkfifo`, every call passes through the link thread and the socket. */
export const underRunWithoutPipes = launched("sqlite-run-no-pipes", false);
