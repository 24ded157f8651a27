import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { availableParallelism, loadavg } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { ROOT } from "../../harness/nornicd.ts";

const RULES = path.join(ROOT, "examples/monitoring/nornicdb.rules.yml");
const POLL_MS = 500;
/** The scrape interval and timeout. A scrape takes 2 s when the node's storage hangs. */
const INTERVAL = "3s";
const POLLS_MAX = 1_200;
/** The alerts for each severity, which accompany the specific ones. */
const PROBLEM_ALERTS = /^Nornic\w+Problem\b/;
/** Alerts that may legitimately fire at any time on a loaded host. */
const LOAD_ALERTS = /^Nornic(SlowDisk|SlowWrites|BusyThread|UnknownOutcomes)\b/;
/** The load average per core above which the host counts as loaded. */
const BUSY_LOAD = 1.5;

interface Alert {
  readonly state: "pending" | "firing";
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: { readonly summary: string };
}

interface Rule {
  readonly name: string;
  readonly health: string;
  readonly lastError?: string;
}

/**
 * A Prometheus server with the shipped alert rules. Node `n1` of cluster `a` is instance `a-n1`.
 */
export class Prometheus {
  readonly #url: string;
  readonly #targets: string;
  readonly #process: ChildProcess;
  readonly #watched = new Map<string, string>();
  readonly #known = new Map<string, readonly RegExp[]>();

  private constructor(url: string, targets: string, process: ChildProcess) {
    this.#url = url;
    this.#targets = targets;
    this.#process = process;
  }

  static async start(folder: string): Promise<Prometheus> {
    const [port] = await freePorts(1);
    const targets = path.join(folder, "targets.json");
    const config = path.join(folder, "prometheus.yml");
    mkdirSync(folder, { recursive: true });
    copyFileSync(RULES, path.join(folder, "nornicdb.rules.yml"));
    writeFileSync(targets, "[]");
    const settings = {
      global: {
        scrape_interval: INTERVAL,
        scrape_timeout: INTERVAL,
        evaluation_interval: INTERVAL,
      },
      rule_files: ["nornicdb.rules.yml"],
      scrape_configs: [
        { job_name: "nornicdb", file_sd_configs: [{ files: [targets], refresh_interval: "1s" }] },
      ],
    };
    writeFileSync(config, JSON.stringify(settings));
    const address = `127.0.0.1:${port}`;
    const child = spawn(
      "prometheus",
      [
        `--config.file=${config}`,
        `--storage.tsdb.path=${path.join(folder, "series")}`,
        `--web.listen-address=${address}`,
        "--log.level=warn",
      ],
      { stdio: ["ignore", "ignore", "inherit"] },
    );
    const prometheus = new Prometheus(`http://${address}`, targets, child);
    while (
      (await httpRequest(`http://${address}/-/ready`).catch(() => undefined))?.status !== 200
    ) {
      if (child.exitCode !== null) throw new Error(`Prometheus exited with ${child.exitCode}`);
      await sleep(POLL_MS);
    }
    return prometheus;
  }

  /** @param nodes - URLs by node id */
  watch(cluster: string, nodes: Readonly<Record<string, string>>): void {
    for (const [id, url] of Object.entries(nodes))
      this.#watched.set(`${cluster}-${id}`, new URL(url).host);
    const groups = [...this.#watched].map(([instance, target]) => ({
      targets: [target],
      labels: { instance },
    }));
    writeFileSync(`${this.#targets}.new`, JSON.stringify(groups));
    renameSync(`${this.#targets}.new`, this.#targets);
  }

  /** Waits for the first scrape of a node. Prometheus cannot see counter increases before it. */
  async waitForScrape(instance: string): Promise<void> {
    const query = encodeURIComponent(`nornicdb_node_info{instance="${instance}"}`);
    const found = async () =>
      (await this.#get(`query?query=${query}`)) as { readonly result: readonly unknown[] };
    while ((await found()).result.length === 0) await sleep(POLL_MS);
  }

  /**
   * Waits until the given alerts fire for a cluster. Each is `name: summary`, with `*` as a
   * wildcard.
   * @param also - alerts that may fire too, in addition to those of earlier calls
   * @throws Error if any other alert fires, or on timeout
   */
  async waitForAlerts(
    cluster: string,
    wanted: readonly string[],
    also: readonly string[] = [],
  ): Promise<void> {
    const patterns = wanted.map(toPattern);
    const known = [...(this.#known.get(cluster) ?? []), ...patterns, ...also.map(toPattern)];
    this.#known.set(cluster, known);
    const seen = new Set<string>();
    for (let polls = 0; polls < POLLS_MAX; polls += 1) {
      for (const line of await this.#firing(cluster)) {
        seen.add(line);
        if (PROBLEM_ALERTS.test(line)) continue;
        if (LOAD_ALERTS.test(line) || known.some((pattern) => pattern.test(line))) continue;
        throw new Error(`unexpected alert: ${line}`);
      }
      if (patterns.every((pattern) => [...seen].some((line) => pattern.test(line)))) return;
      await sleep(POLL_MS);
    }
    throw new Error(
      `expected these alerts:\n${wanted.join("\n")}\nbut saw:\n${[...seen].join("\n")}`,
    );
  }

  /** The alerts that are firing for a cluster. */
  async #firing(cluster: string): Promise<readonly string[]> {
    const { alerts } = (await this.#get("alerts")) as { readonly alerts: readonly Alert[] };
    const isOfCluster = ({ labels: { cluster_id: id, instance = "" } }: Alert) =>
      id === cluster || instance.startsWith(`${cluster}-`);
    return alerts
      .filter((alert) => alert.state === "firing" && isOfCluster(alert))
      .map(({ labels, annotations }) => `${labels.alertname}: ${annotations.summary}`);
  }

  /** All alerts that have ever fired, except those explained by recent load on the host. */
  async fired(): Promise<readonly string[]> {
    const query = 'max_over_time(ALERTS{alertstate="firing"}[1d])';
    const { result } = (await this.#get(`query?query=${encodeURIComponent(query)}`)) as {
      readonly result: readonly { readonly metric: Readonly<Record<string, string>> }[];
    };
    const isBusy = loadavg().some((load) => load > BUSY_LOAD * availableParallelism());
    return result
      .map(({ metric }) => `${metric.alertname} ${JSON.stringify(metric)}`)
      .filter((line) => !isBusy || !LOAD_ALERTS.test(line));
  }

  /** Rules that Prometheus could not evaluate. */
  async broken(): Promise<readonly string[]> {
    const { groups } = (await this.#get("rules")) as {
      readonly groups: readonly { readonly rules: readonly Rule[] }[];
    };
    return groups
      .flatMap(({ rules }) => rules)
      .filter(({ health }) => health !== "ok")
      .map(({ name, health, lastError }) => `${name}: ${health} ${lastError}`);
  }

  async close(): Promise<void> {
    const exited = once(this.#process, "exit");
    this.#process.kill("SIGTERM");
    await exited;
  }

  async #get(what: string): Promise<unknown> {
    const { status, text, body } = await httpRequest(`${this.#url}/api/v1/${what}`);
    if (status !== 200) throw new Error(text);
    return body.data;
  }
}

function toPattern(text: string): RegExp {
  const parts = text.split("*").map((part) => part.replace(/[.+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`^${parts.join(".*")}$`);
}
