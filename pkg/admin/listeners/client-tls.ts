import { readFileSync } from "node:fs";
import type { Config } from "../../config/index.js";

/** Certificate and key in PEM format. */
export interface ClientTls {
  readonly cert: string;
  readonly key: string;
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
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
