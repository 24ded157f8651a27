import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import type { Config } from "../../config/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { expiryOf, servesPurpose, toCertificates } from "../../runtime/node/certificates.ts";
import { systemClock } from "../../runtime/node/index.ts";

/** PEM-encoded TLS material. With `ca`, clients must present a certificate signed by it. */
export interface ClientTls {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string | undefined;
  readonly minVersion?: "TLSv1.2" | "TLSv1.3" | undefined;
}

/** Reads the current TLS files for HTTP, Bolt and SQL; undefined if TLS is disabled. */
export function clientTlsOf({ clientTls }: Config): ClientTls | undefined {
  const { enabled, certFile, keyFile, minVersion } = clientTls;
  if (!enabled || certFile === null || keyFile === null) return undefined;
  return {
    cert: readFileSync(certFile, "utf8"),
    key: readFileSync(keyFile, "utf8"),
    minVersion: `TLSv${minVersion}`,
  };
}

/** @throws Error if the files are not usable together, as in the middle of a renewal */
export function checkClientTls(tls: ClientTls | undefined): void {
  if (tls !== undefined) createSecureContext(tls);
}

/**
 * Reads the TLS files for a reload.
 * @throws if they are unusable, or if clients would reject their certificate but not the current one
 */
export function renewedClientTls(
  config: Config,
  current: ClientTls | undefined,
): ClientTls | undefined {
  const next = clientTlsOf(config);
  checkClientTls(next);
  const defect = next && current && !defectOf(current) && defectOf(next);
  if (!defect) return next;
  throw new ReplicationError("INVALID", `clients would reject the certificate: ${defect}`, {
    reason: "certificate",
  });
}

/** Tests the dates and key usage. The authorities and names that clients expect are unknown. */
function defectOf({ cert }: ClientTls): string | undefined {
  const [own] = toCertificates(cert);
  if (own === undefined) return undefined;
  const nowMs = systemClock.wallMs();
  if (nowMs < Date.parse(own.validFrom)) return `it is not valid before ${own.validFrom}`;
  if (nowMs > expiryOf(own)) return `it expired on ${own.validTo}`;
  return servesPurpose(own, "serverAuth") ? undefined : "its extendedKeyUsage lacks serverAuth";
}

export function tlsOptions({ cert, key, ca, minVersion }: ClientTls) {
  return {
    cert,
    key,
    minVersion: minVersion ?? "TLSv1.2",
    ...(ca === undefined ? {} : { ca, requestCert: true, rejectUnauthorized: true }),
  };
}
