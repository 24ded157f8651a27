import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { Agent, request } from "undici";
import { expect } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { type Authority, issueCertificate, makeAuthority } from "../certificates.ts";
import { HaPair } from "../ha-pair.ts";
import { httpRequest } from "../http-request.ts";
import { NORNICCTL, type Nornicd, startNornicd } from "../nornicd.ts";
import { RaftCluster } from "../raft-cluster.ts";
import { RegionsCluster } from "../regions-cluster.ts";
import { runNode } from "../run-program.ts";
import { until } from "../until.ts";
import { Writer } from "../workloads/writer.ts";
import { Machines } from "./machines.ts";
import type { CodeBlock } from "./markdown.ts";
import { Runbook, type Shell } from "./runbook.ts";

const PAGE = "docs/reference/security.md";
/** Its commands that pause and resume failover also run under load. */
const STANDBY_PAGE = "docs/operations/standby.md";
const NO_AUTHORITY: Authority = { cert: "", key: "" };
const OLD_SECRET = "the secret of last year";

type Environment = Readonly<Record<string, string>>;

/** A running deployment in one replication mode. */
interface Deployment {
  start(id: string): Promise<Nornicd>;
  /** Waits until the deployment accepts writes and can fail over. */
  ready(): Promise<unknown>;
  /** Kills the leader, then performs the operator's failover steps if the mode has any. */
  failOver(token: string): Promise<unknown>;
  close(): Promise<unknown>;
}

export interface DeploymentKind {
  readonly name: string;
  readonly ids: readonly string[];
  /** The nodes that clients write to, by replication group. */
  readonly clients: readonly (readonly string[])[];
  /** Matches the runbook commands that do not apply to this deployment. */
  readonly inapplicable: RegExp;
  make(folder: string, settings: (id: string) => Environment): Promise<Deployment>;
}

/** A standalone node has no peers, so only its client-facing certificate is rotated. */
const STANDALONE: DeploymentKind = {
  name: "a standalone node",
  ids: ["n1"],
  clients: [["n1"]],
  inapplicable: /secret|ca\.pem|journalctl|failover/,
  make: async (folder, more) => {
    const dataDir = path.join(folder, "store");
    let node: Nornicd | undefined;
    const start = async () => {
      node = await startNornicd({ dataDir, environment: more("n1") });
      return node;
    };
    return {
      start,
      ready: async () => {},
      failOver: async () => node?.kill("SIGKILL").then(start),
      close: async () => node?.kill("SIGKILL"),
    };
  },
};

/** The default timeouts. With shorter ones, a pause on a loaded machine causes a failover. */
const DEFAULT_PAIR = {
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "1000",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "5s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "3s",
  NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "200ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "5s",
};
const DEFAULT_REGIONS = {
  NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "1s",
  NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT: "100ms",
  NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT: "500ms",
  NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "100ms",
};

function pairOf(witness: boolean): DeploymentKind {
  return {
    name: witness ? "a pair with a witness" : "a pair without an arbiter",
    ids: witness ? ["w", "a", "b"] : ["a", "b"],
    clients: [["a", "b"]],
    inapplicable: /^$/,
    make: async (folder, more) => {
      const environment = DEFAULT_PAIR;
      const pair = await HaPair.make(folder, { named: true, witness, environment, more });
      const boot: Readonly<Record<string, () => Promise<Nornicd>>> = {
        w: async () => pair.node("w"),
        a: () => pair.start("a", "primary"),
        b: () => pair.start("b", "standby"),
      };
      return {
        start: (id) => (boot[id] as () => Promise<Nornicd>)(),
        ready: () =>
          until("b can be promoted", async () => {
            return (await httpRequest(`${pair.node("b").url}/sync`)).status === 200;
          }),
        failOver: async (token) => {
          await pair.kill("a");
          if (witness) return;
          const promote = ["--endpoint", pair.node("b").url, "promote", "--others-stopped"];
          await until("b is promoted", async () => {
            const { code } = await runNode([NORNICCTL, ...promote], { NORNICDB_TOKEN: token });
            return code === 0;
          });
        },
        close: () => pair.close(),
      };
    },
  };
}

const VOTERS = ["n1", "n2", "n3"];
const CLUSTER: DeploymentKind = {
  name: "a cluster of three",
  ids: VOTERS,
  clients: [VOTERS],
  inapplicable: /failover/,
  make: async (folder, more) => {
    const cluster = await RaftCluster.make(folder, VOTERS);
    return {
      start: (id) => cluster.start(id, VOTERS, more(id)),
      ready: () => cluster.leader(),
      failOver: async () => cluster.kill(await cluster.leader(), "SIGKILL"),
      close: () => cluster.close(),
    };
  },
};

const EUROPE = ["eu1", "eu2", "eu3"];
const REGIONS: DeploymentKind = {
  name: "two regions",
  ids: [...EUROPE, "us1"],
  clients: [EUROPE, ["us1"]],
  inapplicable: /failover/,
  make: async (folder, more) => {
    // With `semi_sync` every write depends on the cross-region connection.
    const environment = { ...DEFAULT_REGIONS, NORNICDB_CLUSTER_CROSS_REGION_MODE: "semi_sync" };
    const regions = await RegionsCluster.make(folder, { nodes: { eu: 3, us: 1 }, environment });
    return {
      start: (id) => regions.start(id, undefined, more(id)),
      ready: () => Promise.all(["eu", "us"].map((region) => regions.leader(region))),
      failOver: async () => regions.kill(await regions.leader("eu")),
      close: () => regions.close(),
    };
  },
};

/** Between them, these have every kind of connection; a region of three is also a Raft cluster. */
export const DISTINCT_KINDS = [STANDALONE, pairOf(true), REGIONS];
export const KINDS = [...DISTINCT_KINDS, CLUSTER, pairOf(false)];

/** TLS settings of a standalone node. */
const CLIENT_TLS =
  "tls: {enabled: true, cert_file: /etc/nornic/node.pem, key_file: /etc/nornic/node.key}";

/** Runs the runbook's rotation of secrets, certificates and tokens while clients write. */
export class LiveChanges {
  readonly steps: readonly (readonly [number, CodeBlock])[];
  writers: readonly Writer[] = [];
  readonly #kind: DeploymentKind;
  readonly #folder = mkdtempSync(path.join(tmpdir(), "live-changes-"));
  readonly #page: Runbook;
  readonly #standbyPage: Runbook;
  #machines: Machines | undefined;
  #deployment: Deployment | undefined;
  #first: Authority = NO_AUTHORITY;
  #authority: Authority = NO_AUTHORITY;
  /** How many times alice's token has been rotated. */
  #tokenRotations = 0;
  #connections = new Agent();

  constructor(kind: DeploymentKind) {
    this.#kind = kind;
    this.#page = new Runbook(PAGE, {
      cwd: this.#folder,
      attemptsMax: 100,
      shells: (step) => this.#shells(step),
    });
    this.#standbyPage = new Runbook(STANDBY_PAGE, {
      cwd: this.#folder,
      shells: (step) => this.#shells(step),
    });
    const pausing = this.#standbyPage.steps(({ text }) => /failover (pause|resume)/.test(text));
    this.steps = [...this.#page.steps(), ...pausing].filter(
      ([, { text }]) => !kind.inapplicable.test(text),
    );
  }

  get #running(): Machines {
    return this.#machines as Machines;
  }

  #file(id: string, name: string): string {
    return path.join(this.#running.settingsOf(id), name);
  }

  #token(which: number): string {
    return `token-${which}-of-alice`;
  }

  #shells(step: CodeBlock): readonly Shell[] {
    const { url } = this.#running.node(this.#kind.clients[0]?.[0] as string);
    const tokens = [
      ["first-token-of-alice", this.#token(this.#tokenRotations)],
      ["second-token-of-alice", this.#token(this.#tokenRotations + 1)],
    ] as const;
    return this.#running.shells(step).map(({ environment, substitutions = [] }) => ({
      environment: {
        ...environment,
        A: url,
        NORNICDB_TOKEN: this.#token(this.#tokenRotations),
      },
      substitutions: [...substitutions, ...tokens],
    }));
  }

  /** @param writers - the number of clients per replication group */
  async open(writers: number): Promise<void> {
    const { ids, clients, make } = this.#kind;
    const start = (id: string) => (this.#deployment as Deployment).start(id);
    this.#machines = await Machines.open(this.#folder, ids, start);
    this.#first = await makeAuthority("first");
    this.#authority = this.#first;
    await this.#issue(this.#first, "");
    for (const id of ids) this.#configure(id);
    const ports = await freePorts(ids.length);
    this.#deployment = await make(this.#folder, (id) => ({
      NORNICDB_CONFIG: this.#file(id, "nornicd.yaml"),
      // A fixed port lets clients find a node after its restart.
      NORNICDB_HTTP_ADDR: `127.0.0.1:${ports[ids.indexOf(id)]}`,
    }));
    await Promise.all(ids.map((id) => this.#running.start(id)));
    await this.#deployment.ready();
    this.#connections = new Agent({ connect: { ca: this.#first.cert } });
    this.writers = clients.flatMap((group) => {
      const urls = group.map((id) => this.#running.node(id).url);
      return Array.from({ length: writers }, (_, at) => {
        const options = { name: `w${at}-`, connections: this.#connections };
        return new Writer(urls, this.#token(this.#tokenRotations), options);
      });
    });
    await this.#written();
  }

  #configure(id: string): void {
    const shown = this.#page.of("yaml").find(({ text }) => text.includes("cluster:")) as CodeBlock;
    const text =
      this.#kind === STANDALONE ? shown.text.replace(/^cluster:[\s\S]*/m, CLIENT_TLS) : shown.text;
    const here = text.replaceAll("/etc/nornic", this.#running.settingsOf(id));
    writeFileSync(this.#file(id, "nornicd.yaml"), here);
    writeFileSync(this.#file(id, "secret"), OLD_SECRET);
    writeFileSync(this.#file(id, "tokens"), `admin alice ${this.#token(this.#tokenRotations)}\n`);
  }

  /** Writes a certificate from this CA to each machine, as `node.pem` or `node.pem.new`. */
  async #issue(by: Authority, more: "" | ".new"): Promise<void> {
    for (const id of this.#kind.ids) {
      const issued = await issueCertificate(by, [
        id === "w" ? "witness" : id,
        `${id.slice(0, 2)}.${id}`,
      ]);
      writeFileSync(this.#file(id, `node.pem${more}`), issued.certificate);
      writeFileSync(this.#file(id, `node.key${more}`), issued.key);
      writeFileSync(this.#file(id, `ca.pem${more}`), `${by.cert}\n`);
    }
  }

  /**
   * Runs one runbook step with its manual actions, then waits until every client has written again.
   */
  async follow(step: CodeBlock): Promise<void> {
    for (const [text, work] of this.#before) if (step.text.includes(text)) await work();
    const reloads = this.#reloads();
    await (this.#page.blocks.includes(step) ? this.#page : this.#standbyPage).follow(step);
    if (step.text.includes("systemctl reload")) {
      await until("every node has reloaded its files", async () =>
        this.#reloads().every((count, at) => count > (reloads[at] as number)),
      );
    }
    for (const [text, work] of this.#after) if (step.text.includes(text)) work();
    await this.#written();
  }

  /** The number of `reloaded` events in each node's log. */
  #reloads(): readonly number[] {
    return this.#running.running().map((node) => node.log().split('"event":"reloaded"').length);
  }

  /** Manual actions that the runbook requires before a command. */
  readonly #before: readonly (readonly [string, () => Promise<unknown>])[] = [
    ["cat /etc/nornic/node.pem.new >", () => this.#issue(this.#authority, ".new")],
    [
      "cat /etc/nornic/ca.pem.new >>",
      async () => {
        this.#authority = await makeAuthority("another");
        await this.#issue(this.#authority, ".new");
      },
    ],
    ["cat /etc/nornic/ca.pem.new > ", () => this.#page.follow(this.#renewal())],
  ];

  /** Manual actions that the runbook requires after a command. */
  readonly #after: readonly (readonly [string, () => unknown])[] = [
    [
      "openssl rand",
      () => {
        const made = path.join(this.#folder, "secret.new");
        for (const id of this.#kind.ids) copyFileSync(made, this.#file(id, "secret.new"));
      },
    ],
    [
      "echo 'admin alice",
      () => {
        for (const writer of this.writers) writer.signIn(this.#token(this.#tokenRotations + 1));
      },
    ],
    ["/ first-token-of-alice$/d", () => (this.#tokenRotations += 1)],
  ];

  #renewal(): CodeBlock {
    return this.#page.of("sh").find(({ text }) => text.includes("node.pem.new >")) as CodeBlock;
  }

  /** Waits until every client has had more writes acknowledged. */
  async #written(): Promise<void> {
    await Promise.all(this.writers.map((writer) => writer.more()));
  }

  /** @returns the longest write latency of any client since the previous call */
  longestMs(): number {
    const longest = Math.max(...this.writers.map((writer) => writer.longestMs));
    for (const writer of this.writers) writer.longestMs = 0;
    return longest;
  }

  /** Kills the leader and waits until every client has written again. */
  async failOver(): Promise<void> {
    await this.#deployment?.ready();
    await this.#deployment?.failOver(this.#token(this.#tokenRotations));
    await this.#written();
  }

  /**
   * Asserts that the original token, secret and certificate are rejected, then restores the node.
   */
  async expectOldRefused(): Promise<void> {
    const id = this.#kind.ids.at(-1) as string;
    const { statusCode, body } = await request(`${this.#running.node(id).url}/metrics`, {
      headers: { authorization: `Bearer ${this.#token(0)}` },
      dispatcher: this.#connections,
    });
    await body.dump();
    expect(statusCode).toBe(401);
    if (this.#kind === STANDALONE) return;
    const certificate = await issueCertificate(this.#first, [id, `${id.slice(0, 2)}.${id}`]);
    await this.#expectRefused(id, { secret: OLD_SECRET }, /the cluster secrets differ/);
    const old = { "node.pem": certificate.certificate, "node.key": certificate.key };
    await this.#expectRefused(id, old, /unable to verify the first certificate/);
  }

  /** @param sign - the log message that proves the rejection; it must not have appeared before */
  async #expectRefused(id: string, old: Readonly<Record<string, string>>, sign: RegExp) {
    const isLogged = () => this.#running.running().some((node) => sign.test(node.log()));
    expect(isLogged()).toBe(false);
    const now = Object.keys(old).map((name) => [name, readFileSync(this.#file(id, name))] as const);
    await this.#running.stop(id);
    for (const [name, content] of Object.entries(old)) writeFileSync(this.#file(id, name), content);
    await this.#running.start(id);
    await until(`${id} is refused: ${sign}`, async () => isLogged());
    for (const [name, content] of now) writeFileSync(this.#file(id, name), content);
    const node = this.#running.node(id);
    node.process.kill("SIGHUP");
    await until(
      `${id} is accepted again`,
      async () => (await httpRequest(`${node.url}/readyz`)).status === 200,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.writers.map((writer) => writer.stop()));
    await this.#connections.close();
    await this.#machines?.close();
    await this.#deployment?.close();
    rmSync(this.#folder, { recursive: true });
  }
}
