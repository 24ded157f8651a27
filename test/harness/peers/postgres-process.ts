import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.js";

const DEBIAN_VERSIONS = "/usr/lib/postgresql";

/** Debian keeps the server programs out of `PATH`, in one directory per major version. */
export function postgresProgram(name: string): string {
  const versions = existsSync(DEBIAN_VERSIONS) ? readdirSync(DEBIAN_VERSIONS) : [];
  const programs = versions
    .sort((a, b) => Number(b) - Number(a))
    .map((version) => path.join(DEBIAN_VERSIONS, version, "bin", name));
  return programs.find((program) => existsSync(program)) ?? name;
}

/** PostgreSQL refuses to run as root, so root runs it as `nobody`. */
function unprivilegedUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const id = (flag: string) => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
  return { uid: id("-u"), gid: id("-g") };
}

/** A temporary PostgreSQL server on loopback, by default without durability. `postgres` needs no password. */
export class PostgresProcess {
  private constructor(
    readonly port: number,
    private readonly folder: string,
    private readonly child: ChildProcess,
    private readonly exited: Promise<unknown>,
  ) {}

  static async start({ isDurable = false } = {}): Promise<PostgresProcess> {
    const folder = mkdtempSync(path.join(tmpdir(), "postgres-"));
    try {
      return await PostgresProcess.#startIn(folder, isDurable);
    } catch (error) {
      rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  }

  static async #startIn(folder: string, isDurable: boolean): Promise<PostgresProcess> {
    const user = unprivilegedUser();
    if (user !== undefined) chownSync(folder, user.uid, user.gid);
    const options = { ...user, cwd: folder };
    const init = ["-D", folder, "-U", "postgres", "-A", "trust", "--no-sync", "--no-locale"];
    await promisify(execFile)(postgresProgram("initdb"), init, options);
    const [port] = (await freePorts(1)) as [number];
    const settings = [
      "listen_addresses=127.0.0.1",
      "unix_socket_directories=",
      `fsync=${isDurable ? "on" : "off"}`,
    ];
    const args = ["-D", folder, "-p", String(port), ...settings.flatMap((one) => ["-c", one])];
    const child = spawn(postgresProgram("postgres"), args, {
      ...options,
      stdio: ["ignore", "ignore", "pipe"],
    });
    const exited = once(child, "exit");
    await new Promise<void>((resolve, reject) => {
      let log = "";
      const onData = (chunk: string) => {
        log += chunk;
        if (!log.includes("ready to accept connections")) return;
        child.stderr.off("data", onData).resume();
        resolve();
      };
      child.stderr.setEncoding("utf8").on("data", onData);
      exited.then(() => reject(new Error(`postgres exited during startup:\n${log}`)), reject);
    });
    return new PostgresProcess(port, folder, child, exited);
  }

  /** Disconnects all clients and deletes the data. */
  async stop(): Promise<void> {
    this.child.kill("SIGQUIT");
    await this.exited;
    rmSync(this.folder, { recursive: true, force: true });
  }
}
