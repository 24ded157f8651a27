/** The example application and its proxy, as processes on this machine. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import path from "node:path";
import { text } from "node:stream/consumers";
import { listProcesses } from "../../../pkg/runtime/node/processes.ts";

const EXAMPLE = path.resolve("examples/deploy/application");
const REQUEST_TIMEOUT_MS = 10_000;

export const PLAIN = [path.join(EXAMPLE, "app.mjs")];
export const UNDER_RUN = [
  path.resolve("dist/cmd/nornic-replication/main.js"),
  ...["run", "--", process.execPath, ...PLAIN],
];

/** The example keeps its database and its uploads there. */
export const LISTED = { NORNICDB_FILES: "storage" };

const children = new Set<ChildProcess>();

function launch(
  program: string,
  args: readonly string[],
  cwd: string,
  settings: NodeJS.ProcessEnv = {},
) {
  mkdirSync(cwd, { recursive: true });
  const env = { ...process.env, ...settings };
  const child = spawn(program, args, { cwd, env, stdio: ["ignore", "ignore", "pipe"] });
  children.add(child);
  child.stderr.resume();
  return child.once("close", () => children.delete(child));
}

export function startApplication(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
  return launch(process.execPath, args, cwd, env);
}

export interface Upstream {
  readonly port: number;
  readonly adminPort: number;
}

/** Starts HAProxy with the example's configuration, in which only the addresses are replaced. */
export async function startProxy(
  cwd: string,
  port: number,
  upstreams: readonly Upstream[],
): Promise<void> {
  const remaining = [...upstreams];
  const configuration = readFileSync(path.join(EXAMPLE, "haproxy.cfg"), "utf8")
    .replace(/bind \S+/, `bind 127.0.0.1:${port}`)
    .replace(/(?<=^\s*server \S+ ).*/gm, (line) => {
      const upstream = remaining.shift();
      const options = /^\S+ port \d+(.*)/.exec(line)?.[1];
      if (upstream === undefined || options === undefined)
        throw new Error(`haproxy.cfg has an unexpected server: ${line}`);
      return `127.0.0.1:${upstream.port} port ${upstream.adminPort}${options}`;
    });
  writeFileSync(path.join(cwd, "haproxy.cfg"), configuration);
  const proxy = launch("haproxy", ["-n", "2000", "-f", "haproxy.cfg"], cwd);
  await once(proxy, "spawn");
}

/** The application below a `run`. */
export function applicationOf(run: ChildProcess): number {
  const found = listProcesses()?.find(
    ({ pid, parent }) =>
      parent === run.pid && readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("app.mjs"),
  );
  if (found === undefined) throw new Error("this member runs no application");
  return found.pid;
}

export async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (children.has(child) && child.kill(signal)) await once(child, "close");
}

export async function stopAll(): Promise<void> {
  await Promise.all([...children].map((child) => stop(child, "SIGKILL")));
}

/** One request on a new connection. @returns the body of a response with status 200 */
export function send(port: number, route: string, body?: string): Promise<string | undefined> {
  const method = body === undefined ? "GET" : "POST";
  const headers = { "content-type": "application/json" };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const options = { host: "127.0.0.1", port, path: route, method, headers, signal, agent: false };
  return new Promise<string | undefined>((resolve, reject) => {
    request(options, (response) => {
      text(response).then((all) => resolve(response.statusCode === 200 ? all : undefined), reject);
    })
      .on("error", reject)
      .end(body);
  }).catch(() => undefined);
}
