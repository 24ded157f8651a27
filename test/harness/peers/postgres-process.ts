import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";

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
  readonly port: number;
  private readonly folder: string;
  private readonly child: ChildProcess;
  private readonly exited: Promise<unknown>;

  private constructor(port: number, folder: string, child: ChildProcess, exited: Promise<unknown>) {
    this.port = port;
    this.folder = folder;
    this.child = child;
    this.exited = exited;
  }

  static start({ isDurable = false } = {}): Promise<PostgresProcess> {
    const init = ["-U", "postgres", "-A", "trust", "--no-sync", "--no-locale"];
    return PostgresProcess.#start("initdb", init, isDurable);
  }

  /** From then on, a commit waits until the standby has synced it. */
  async addSynchronousStandby(): Promise<PostgresProcess> {
    const connection = ["-h", "127.0.0.1", "-p", String(this.port), "-U", "postgres"];
    const copy = [...connection, "--write-recovery-conf", "--checkpoint=fast"];
    const standby = await PostgresProcess.#start("pg_basebackup", copy, true);
    const commands = [
      "ALTER SYSTEM SET synchronous_standby_names = '*'",
      "SELECT pg_reload_conf()",
    ];
    const args = [...connection, ...commands.flatMap((one) => ["-c", one])];
    await promisify(execFile)(postgresProgram("psql"), args);
    return standby;
  }

  /** @param program - fills the data directory */
  static async #start(
    program: string,
    args: readonly string[],
    isDurable: boolean,
  ): Promise<PostgresProcess> {
    const folder = mkdtempSync(path.join(tmpdir(), "postgres-"));
    try {
      const user = unprivilegedUser();
      if (user !== undefined) chownSync(folder, user.uid, user.gid);
      await promisify(execFile)(postgresProgram(program), ["-D", folder, ...args], {
        ...user,
        cwd: folder,
      });
      return await PostgresProcess.#startIn(folder, isDurable);
    } catch (error) {
      rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  }

  static async #startIn(folder: string, isDurable: boolean): Promise<PostgresProcess> {
    const options = { ...unprivilegedUser(), cwd: folder };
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
        if (!/ready to accept (read-only )?connections/.test(log)) return;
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
