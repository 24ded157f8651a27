import { onTestFinished } from "vitest";
import {
  clusterEnvironments,
  type EmbeddedMode,
  type Environment,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import { bundleUrl } from "../../harness/nornicd.ts";
import { NODE_SQLITE3 } from "../../harness/prerequisites.ts";
import { SqliteProcess } from "./node-process.ts";

export const { startDrivers }: typeof import("./driver-bundle.ts") = await import(
  bundleUrl("own-sqlite-drivers")
);

/** The name under which the drivers open the replicated database. No such file is created. */
export const FILE = "replicated.db";

/** Starts a node in this process, and returns both drivers for it. It is closed after the test. */
export function driversOn(env: Environment) {
  const drivers = startDrivers(env, recordingLogger([]), (file) => file === FILE, NODE_SQLITE3);
  onTestFinished(() => drivers.close());
  return drivers;
}

/** Returns the drivers of a follower or standby. The other nodes are processes, and the first leads. */
export async function driversOnFollower(
  mode: EmbeddedMode,
  settings?: Environment,
  bundle?: string,
) {
  const envs = await clusterEnvironments(mode, settings);
  const others = envs.slice(0, -1).map((env) => new SqliteProcess(env, {}, bundle));
  const drivers = driversOn(envs.at(-1) as Environment);
  await Promise.all(others.map((one) => one.call("ready")));
  if (mode === "raft" && !(await others[0]?.call("isLeader")))
    await others[0]?.call("transferLeadership", { target: "a" });
  return { ...drivers, others };
}

/** Calls a method of the package `sqlite3`, and resolves with its result. */
export function promised(target: object, method: string, ...args: unknown[]): Promise<unknown> {
  return new Promise((resolve, reject) =>
    Reflect.get(target, method).call(target, ...args, (error: unknown, value: unknown) =>
      error ? reject(error) : resolve(value),
    ),
  );
}
