import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { VERSION } from "../../base/version.ts";
import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import type { Gauge, Metrics } from "../../runtime/index.ts";
import { expiryOf, issuersOf, toCertificates } from "../../runtime/node/certificates.ts";
import { freeBytes, volumeBytes } from "../../runtime/node/volume.ts";

/** The identity, disk space and certificate expiry of a node or a witness. */
export class ProcessGauges {
  readonly #directories: Readonly<Record<string, string>>;
  readonly #free: Gauge;
  readonly #size: Gauge;
  readonly #expires: Gauge;

  /**
   * Reads the TLS certificates at startup, as the network listeners do, so that the expiry gauge
   * describes the certificates in use.
   */
  constructor(config: Config, nodeId: string, metrics: Metrics) {
    const { cluster, dataDir, region, witness } = config;
    // A witness has no WAL directory.
    this.#directories = witness ? { data: dataDir } : { data: dataDir, log: cluster.dataDir };
    const labels = ["cluster_id", "node_id", "region", "version"];
    const info = metrics.gauge(
      "nornicdb_node_info",
      "Always 1; the labels identify the node",
      labels,
    );
    info.set(1, {
      cluster_id: cluster.clusterId,
      node_id: nodeId,
      // The alerts expect one leader for each value.
      region: (isActiveActive(config) && region.id) || "",
      version: VERSION,
    });
    this.#free = metrics.gauge("nornicdb_disk_free_bytes", "Free bytes on the directory's volume", [
      "folder",
    ]);
    this.#size = metrics.gauge(
      "nornicdb_disk_size_bytes",
      "Size of the directory's volume in bytes",
      ["folder"],
    );
    this.#expires = metrics.gauge(
      "nornicdb_certificate_expiry_timestamp_seconds",
      "Unix time at which a certificate in use, or one of its issuers, expires",
      ["shown_to"],
    );
    this.readCertificates(config);
  }

  /** Call after the listeners have reloaded their certificates. */
  readCertificates({ clientTls, tls, witness, mode }: Config): void {
    if (clientTls.enabled) this.#setExpiry("clients", clientTls.certFile);
    if (tls.enabled && (witness || mode !== "standalone"))
      this.#setExpiry("peers", tls.certFile, tls.caFile);
  }

  /** Call before each scrape. */
  measure(): void {
    for (const [folder, path] of Object.entries(this.#directories)) {
      try {
        this.#free.set(freeBytes(path), { folder });
        this.#size.set(volumeBytes(path), { folder });
      } catch {
        // The volume cannot be measured, so remove its gauges. The node reports the disk failure
        // separately.
        this.#free.forget({ folder });
        this.#size.forget({ folder });
      }
    }
  }

  #setExpiry(shownTo: string, certFile: string | null, caFile: string | null = null): void {
    const [own, ...intermediates] = certificatesIn(certFile);
    if (own === undefined) return;
    const chain = [own, ...issuersOf(own, [...intermediates, ...certificatesIn(caFile)])];
    this.#expires.set(Math.min(...chain.map(expiryOf)) / 1000, { shown_to: shownTo });
  }
}

function certificatesIn(file: string | null): readonly X509Certificate[] {
  try {
    return file === null ? [] : toCertificates(readFileSync(file, "utf8"));
  } catch {
    // The listener that uses the file reports this.
    return [];
  }
}
