import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { type Nornicd, startNornicd } from "../nornicd.ts";
import { expectHealthy } from "../verdicts.ts";
import type { CodeBlock } from "./markdown.ts";
import { installPrograms, type Shell } from "./runbook.ts";

/** The comment that says on which machines a runbook step runs. `each node` means all of them. */
const WHERE = /^# on (.+)$/m;

type Boot = (id: string) => Promise<Nornicd>;

/**
 * Simulates the machines of a runbook, with one node each. A machine has its own configuration and
 * data directories, and stand-ins for `systemctl` and `journalctl`.
 */
export class Machines {
  readonly #folder: string;
  readonly #ids: readonly string[];
  readonly #boot: Boot;
  readonly #nodes = new Map<string, Nornicd>();
  /**
   * Maps the runbook's addresses to loopback ports: those of `a.db.example`, and
   * `a-new.db.example:7688` for a node that moves.
   */
  readonly #addresses = new Map<string, string>();
  readonly #manager: Server;

  private constructor(folder: string, ids: readonly string[], boot?: Boot) {
    this.#folder = folder;
    this.#ids = ids;
    this.#boot = boot ?? ((id) => this.#bootHere(id));
    this.#manager = createServer((request, response) => {
      this.#handleSystemctl(request).then(
        (text) => response.end(text),
        (error: unknown) => response.writeHead(500).end(String(error)),
      );
    });
  }

  /** @param boot - starts a machine's node; by default it uses the file written by `configure` */
  static async open(folder: string, ids: readonly string[], boot?: Boot): Promise<Machines> {
    const machines = new Machines(folder, ids, boot);
    const shown = [
      // Substituted first, because such a name may end with the name of another machine.
      ...ids.map((id) => `${id}-new.db.example:7688`),
      ...ids.flatMap((id) => [7688, 7474, 8080].map((port) => `${id}.db.example:${port}`)),
    ];
    const ports = await freePorts(shown.length);
    for (const [at, address] of shown.entries()) {
      machines.#addresses.set(address, `127.0.0.1:${ports[at]}`);
    }
    for (const id of ids) {
      mkdirSync(machines.settingsOf(id), { recursive: true });
      mkdirSync(machines.dataOf(id), { recursive: true });
    }
    mkdirSync(machines.#backups);
    installPrograms(path.join(folder, "bin"), {
      systemctl: 'exec curl --silent --show-error --fail-with-body "$MACHINE/$1" >&2',
      journalctl: 'exec curl --silent --show-error --fail "$MACHINE/log"',
    });
    await new Promise<void>((done) => machines.#manager.listen(0, "127.0.0.1", done));
    return machines;
  }

  settingsOf(id: string): string {
    return path.join(this.#folder, id, "etc");
  }

  dataOf(id: string): string {
    return path.join(this.#folder, id, "data");
  }

  /**
   * Writes the runbook's YAML, with local paths and addresses, and a cluster secret to the machine.
   */
  configure(id: string, yaml: string): void {
    const own = yaml.replace("{addr: 0.0.0.0:7474}", `{addr: ${id}.db.example:7474}`);
    writeFileSync(path.join(this.settingsOf(id), "nornicd.yaml"), this.localize(id, own));
    this.#chooseEntry(id);
    writeFileSync(path.join(this.settingsOf(id), "secret"), "the secret of all nodes");
  }

  /**
   * All entries of `peers` are on this host, so `node_from_peers` needs the id of the entry that has
   * the machine's address. shared-configuration.test.ts runs the file as printed.
   */
  #chooseEntry(id: string): void {
    const file = path.join(this.settingsOf(id), "nornicd.yaml");
    const yaml = existsSync(file) ? readFileSync(file, "utf8") : "";
    const own = [id, `${id}-new`].map((host) => this.#addresses.get(`${host}.db.example:7688`));
    const [, nodeId] = new RegExp(`(\\w+):(${own.join("|")})\\b`).exec(yaml) ?? [];
    const setting = /^( {2}node_from_peers: true)(\n {2}node_id: .*)?/m;
    if (nodeId !== undefined)
      writeFileSync(file, yaml.replace(setting, `$1\n  node_id: ${nodeId}`));
  }

  /** Replaces the runbook's paths and addresses in a text by those of the machine. */
  localize(id: string, text: string): string {
    return this.#substitutionsOf(id).reduce(
      (now, [shown, real]) => now.replaceAll(shown, real),
      text,
    );
  }

  #bootHere(id: string): Promise<Nornicd> {
    return startNornicd({
      dataDir: this.dataOf(id),
      environment: {
        NORNICDB_CONFIG: path.join(this.settingsOf(id), "nornicd.yaml"),
        NORNICDB_HTTP_ADDR: this.#addresses.get(`${id}.db.example:7474`) as string,
      },
    });
  }

  #substitutionsOf(id: string): (readonly [string, string])[] {
    return [
      ["/etc/nornic", this.settingsOf(id)],
      ["/var/lib/nornic", this.dataOf(id)],
      ["/var/lib/app", path.join(this.#folder, id, "app")],
      ...this.#backupPaths,
      ...this.#addresses,
    ];
  }

  get #backupPaths(): (readonly [string, string])[] {
    return [
      ["/mnt/backups/nornic/main", path.join(this.#backups, "main")],
      ["/var/backups", this.#backups],
    ];
  }

  get #backups(): string {
    return path.join(this.#folder, "backups");
  }

  node(id: string): Nornicd {
    const node = this.#nodes.get(id);
    if (node === undefined) throw new Error(`no node is running on ${id}`);
    return node;
  }

  running(): readonly Nornicd[] {
    return [...this.#nodes.values()];
  }

  /** Requires that every running server passes `doctor` on its machine, and has no problem. */
  expectHealthy(): Promise<void> {
    const envOf = (id: string, url: string) => ({
      NORNICDB_CONFIG: path.join(this.settingsOf(id), "nornicd.yaml"),
      NORNICDB_HTTP_ADDR: new URL(url).host,
    });
    return expectHealthy([...this.#nodes].map(([id, { url }]) => ({ url, env: envOf(id, url) })));
  }

  async start(id: string): Promise<void> {
    if (this.#nodes.has(id)) return;
    this.#chooseEntry(id);
    this.#nodes.set(id, await this.#boot(id));
  }

  async stop(id: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await this.#nodes.get(id)?.kill(signal);
    this.#nodes.delete(id);
  }

  /** The machines on which a step runs. A step that names no machine runs once. */
  shells(step: CodeBlock): readonly Shell[] {
    const where = WHERE.exec(step.text)?.[1];
    // Keeps commands such as `doctor` from using the default ports of the test host.
    const environment = { NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" };
    if (where === undefined) {
      return [{ environment, substitutions: [...this.#backupPaths, ...this.#addresses] }];
    }
    const named = where.includes("each node") ? this.#ids : where.match(/\w+/g);
    const { port } = this.#manager.address() as AddressInfo;
    return this.#ids
      .filter((id) => named?.includes(id))
      .map((id) => ({
        environment: { ...environment, MACHINE: `http://127.0.0.1:${port}/${id}` },
        substitutions: this.#substitutionsOf(id),
      }));
  }

  async close(): Promise<void> {
    this.#manager.close();
    await Promise.all(this.#ids.map((id) => this.stop(id, "SIGKILL")));
  }

  async #handleSystemctl({ url = "" }: IncomingMessage): Promise<string> {
    const [, id = "", subcommand] = url.split("/");
    if (subcommand === "log") return this.node(id).log();
    if (subcommand === "reload") this.node(id).process.kill("SIGHUP");
    else if (subcommand === "stop") await this.stop(id);
    else if (subcommand === "start") await this.start(id);
    else if (subcommand === "restart") await this.stop(id).then(() => this.start(id));
    else throw new Error(`the systemctl stand-in does not support ${subcommand}`);
    return "";
  }
}
