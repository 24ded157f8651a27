/** Compares a driver under `run` with its original, in processes that differ only in the preload. */

import { execFile } from "node:child_process";
import { readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { serialize } from "node:v8";
import { expect } from "vitest";
import { freePorts, loopback } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { LAUNCHER, ROOT } from "../../harness/nornicd.ts";
import { NODE_SQLITE3 } from "../../harness/prerequisites.ts";
import { Machine, POLLS, Program } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { run } from "../nornicctl.ts";
import { type DriverName, expectSameTrace, stepsOf } from "./driver-steps.ts";

const TRACES = path.join(ROOT, "test/harness/workloads/driver-traces.cjs");

/** A member whose instance is a shell, so that each program that it starts belongs to the launch. */
export class TracedMember {
  readonly env: Record<string, string>;
  readonly hasPipes: boolean;
  readonly machine: Machine;
  readonly #run: Program;
  #programs = 0;

  constructor(env: Record<string, string>, hasPipes: boolean) {
    this.env = env;
    this.hasPipes = hasPipes;
    this.machine = new Machine();
    symlinkSync(NODE_SQLITE3, this.machine.at("node_modules/sqlite3"));
    symlinkSync(path.join(ROOT, "node_modules/libsql"), this.machine.at("node_modules/libsql"));
    const command = [process.execPath, LAUNCHER, "run", "--instances", "all", "--", "/bin/sh"];
    const settings = {
      ...env,
      NORNICDB_LOCAL_FILES: "actual.json",
      ...(!hasPipes && { PATH: "" }),
    };
    this.#run = new Program(command, this.machine.directory, settings);
  }

  /** Runs Node.js under the preload, and requires that it succeeds. */
  async node(...args: readonly string[]): Promise<void> {
    const marker = `exited-${++this.#programs}`;
    const quoted = [process.execPath, ...args].map((word) => `'${word}'`);
    this.#run.child.stdin?.write(`${quoted.join(" ")} </dev/null; echo ${marker} $?\n`);
    await until("the program has exited", async () => this.#run.printed(marker)[0], 4 * POLLS);
    expect(this.#run.printed(marker), this.#run.err).toEqual(["0"]);
  }

  async lead(): Promise<void> {
    const { NORNICDB_ADMIN_ADDR: address, NORNICDB_CLUSTER_NODE_ID: id } = this.env;
    const isLeader = async () => (await fetch(`http://${address}/readyz/leader`)).ok;
    if (await isLeader()) return;
    const transfer = await run(["transfer-leader", id, "--endpoint", `http://${address}`], {});
    expect(transfer.exit, transfer.err).toBe(0);
    await until(`${id} leads`, isLeader);
  }

  /** @returns the number of pipes that the program had at its end */
  async compare(driver: DriverName, seed: number, label: string): Promise<number> {
    const { machine } = this;
    const steps = await stepsOf(driver, seed);
    writeFileSync(machine.at("steps"), serialize(steps));
    rmSync(machine.at("real.db"), { force: true });
    const real = [TRACES, driver, "real.db", "steps", "expected.json"];
    await promisify(execFile)(process.execPath, real, { cwd: machine.directory });
    await this.node(TRACES, driver, "app.db", "steps", "actual.json");
    const [actual, expected] = ["actual.json", "expected.json"].map((name) =>
      JSON.parse(readFileSync(machine.at(name), "utf8")),
    );
    expectSameTrace(actual.trace, expected.trace, steps, `${label}, seed ${seed}, step`);
    return actual.pipes;
  }
}

/** Starts three Raft members, of which the last lacks `mkfifo`. */
export async function tracedMembers(): Promise<TracedMember[]> {
  const ports = await freePorts(3);
  const members = (await clusterEnvironments("raft")).map(
    (env, at) => new TracedMember({ ...env, NORNICDB_ADMIN_ADDR: loopback(ports[at]) }, at < 2),
  );
  await Promise.all(members.map((member) => member.node("--version")));
  return members;
}
