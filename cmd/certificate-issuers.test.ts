import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { ProcessGauges } from "../pkg/admin/monitoring/process-gauges.ts";
import { loadSettings } from "../pkg/wiring/settings/load-settings.ts";
import { testDirectory } from "../test/harness/access.ts";
import { issueCertificate, makeAuthority } from "../test/harness/certificates.ts";
import { withFilesChecked } from "./check-files.ts";

const DAY_MS = 86_400_000;
const lasting = (days: number) => ({ notAfterDate: new Date(Date.now() + days * DAY_MS) });

it.each([
  { root: 3, intermediate: 300, otherCa: 1, days: 3, file: "ca" },
  { root: 3, intermediate: 300, otherCa: 900, days: 3, file: "ca" },
  { root: 300, intermediate: 5, otherCa: 900, days: 5, file: "cert" },
  { root: 300, intermediate: 300, otherCa: 1, days: 200, file: undefined },
])("the gauge and the check of the files cover a certificate's issuers: %j", async (one) => {
  const root = await makeAuthority("root", lasting(one.root));
  const other = await makeAuthority("other", lasting(one.otherCa));
  const issuer = await makeAuthority("intermediate", { ...lasting(one.intermediate), ca: root });
  const own = await issueCertificate(issuer, "a", undefined, "CommonName", lasting(200));
  const directory = testDirectory();
  const write = (name: string, ...pems: string[]) => {
    writeFileSync(path.join(directory, name), pems.join("\n"));
    return path.join(directory, name);
  };
  const env = {
    NORNICDB_CLUSTER_MODE: "raft",
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688",
    NORNICDB_CLUSTER_TLS_ENABLED: "true",
    NORNICDB_CLUSTER_TLS_CERT_FILE: write("cert", own.certificate, issuer.cert),
    NORNICDB_CLUSTER_TLS_KEY_FILE: write("key", own.key),
    NORNICDB_CLUSTER_TLS_CA_FILE: write("ca", other.cert, root.cert),
  };
  const { config, warnings } = withFilesChecked(loadSettings({ env, flags: {} }));
  const expiring = JSON.stringify(warnings).match(/\w+(?= expires at)/g) ?? [];
  expect(expiring).toEqual(one.file === undefined ? [] : [one.file]);

  const values = new Map();
  const metrics = { gauge: (name: string) => ({ set: (value) => values.set(name, value) }) };
  new ProcessGauges(config, "a", metrics);
  const expiresMs = 1000 * values.get("nornicdb_certificate_expiry_timestamp_seconds");
  expect(Math.round((expiresMs - Date.now()) / DAY_MS)).toBe(one.days);
});
