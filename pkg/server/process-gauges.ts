import { readFileSync } from "node:fs";
import { VERSION } from "../base/version.js";
import type { Config } from "../config/index.js";
import type { Gauge, Metrics } from "../runtime/index.js";
import { freeBytes, volumeBytes } from "../runtime/node/index.js";
import { endOf, toCertificates } from "../wiring/index.js";

/** What a process tells of itself, whatever it serves: its names, its disks, its certificates. */
export class ProcessGauges {
  readonly #folders: Readonly<Record<string, string>>;
  readonly #free: Gauge;
  readonly #size: Gauge;
  readonly #expires: Gauge;

  /** Certificates are read as they are now, which is when the parts that use them read them. */
  constructor(config: Config, nodeId: string, metrics: Metrics) {
    const { cluster, dataDir, region, mode, witness } = config;
    // A witness has no log of its own beside its data.
    this.#folders = witness ? { data: dataDir } : { data: dataDir, log: cluster.dataDir };
    const labels = ["cluster_id", "node_id", "region", "version"];
    const info = metrics.gauge("nornicdb_node_info", "1, with the names of the node", labels);
    info.set(1, {
      cluster_id: cluster.clusterId,
      node_id: nodeId,
      region: (mode === "multi_region" && region.id) || "",
      version: VERSION,
    });
    this.#free = metrics.gauge("nornicdb_disk_free_bytes", "Free on the folder's volume", [
      "folder",
    ]);
    this.#size = metrics.gauge("nornicdb_disk_size_bytes", "Size of the folder's volume", [
      "folder",
    ]);
    this.#expires = metrics.gauge(
      "nornicdb_certificate_expiry_timestamp_seconds",
      "Unix time at which a certificate in use expires",
      ["shown_to"],
    );
    this.readCertificates(config);
  }

  /** Call when those who use them have read theirs again. */
  readCertificates({ clientTls, tls, witness, mode }: Config): void {
    if (clientTls.enabled) this.#tell("clients", clientTls.certFile);
    if (tls.enabled && (witness || mode !== "standalone")) this.#tell("peers", tls.certFile);
  }

  /** Call before metrics are read. */
  measure(): void {
    for (const [folder, path] of Object.entries(this.#folders)) {
      try {
        this.#free.set(freeBytes(path), { folder });
        this.#size.set(volumeBytes(path), { folder });
      } catch {
        // A volume that is gone is told of no more; the node itself says what that means for it.
        this.#free.forget({ folder });
        this.#size.forget({ folder });
      }
    }
  }

  #tell(shownTo: string, file: string | null): void {
    const [own] = file === null ? [] : toCertificates(readFileSync(file, "utf8"));
    if (own !== undefined) this.#expires.set(endOf(own) / 1000, { shown_to: shownTo });
  }
}
