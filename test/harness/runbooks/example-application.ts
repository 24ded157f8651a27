/** Runs the files of `examples/deploy/application` as processes on this machine. */

import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { LAUNCHER, type Nornicd, ROOT } from "../nornicd.ts";
import { linkedProject } from "./project.ts";
import { installPrograms } from "./runbook.ts";

export const readExample = (name: string): string =>
  readFileSync(path.join(ROOT, "examples/deploy/application", name), "utf8");

export function exampleProject(): string {
  const cwd = linkedProject();
  const driver = "node_modules/better-sqlite3";
  symlinkSync(path.join(ROOT, driver), path.join(cwd, driver));
  for (const name of ["app.mjs", "migrate.mjs"])
    writeFileSync(path.join(cwd, name), readExample(name));
  installPrograms(path.join(cwd, "bin"), {
    "nornic-replication": `exec "${process.execPath}" "${LAUNCHER}" "$@"`,
  });
  return cwd;
}

/**
 * Makes a machine's volume a working directory of the example. Members must spell a listed path
 * alike, so on one host it has to be relative.
 */
export function workOnVolume(project: string, volume: string): string {
  mkdirSync(volume, { recursive: true });
  for (const name of ["app.mjs", "migrate.mjs"]) {
    const script = path.join(volume, name);
    if (!existsSync(script)) symlinkSync(path.join(project, name), script);
  }
  return volume;
}

/** Uploads a text, and returns its signed link. */
export async function upload(url: string, body: string): Promise<string> {
  const response = await fetch(url, { method: "PUT", body });
  expect(response.status).toBe(200);
  return (await response.text()).trim();
}

/**
 * Returns at once, as a service manager does.
 * @param url - of its admin listener
 */
export function startMember(
  cwd: string,
  [program, ...args]: readonly string[],
  env: Record<string, string>,
  url: string,
): Nornicd {
  expect(program).toBe("nornic-replication");
  const unset = { NORNICDB_HTTP_ADDR: undefined, NORNICDB_BOLT_ENABLED: undefined };
  const environment = { ...env, ...unset, HOST: "127.0.0.1" };
  const { ready, ...member } = spawnServer({ program: LAUNCHER, args, cwd, environment });
  ready.catch(() => {});
  onTestFinished(async ({ task }) => {
    await member.kill("SIGKILL");
    if (task.result?.state === "fail") console.log(`${url}\n${member.log()}`);
  });
  return { ...member, url, listening: { event: "listening", http: url } };
}

export function startHaproxy(cwd: string, configuration: string): void {
  writeFileSync(path.join(cwd, "haproxy.cfg"), configuration);
  const proxy = spawn("haproxy", ["-n", "100", "-f", "haproxy.cfg"], { cwd, stdio: "ignore" });
  onTestFinished(() => void proxy.kill("SIGKILL"));
}
