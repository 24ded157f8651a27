import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import type { Config } from "../../config/index.js";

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

export function tlsOptions({ cert, key, ca, minVersion }: ClientTls) {
  return {
    cert,
    key,
    minVersion: minVersion ?? "TLSv1.2",
    ...(ca === undefined ? {} : { ca, requestCert: true, rejectUnauthorized: true }),
  };
}
