/** Each kind of listener keeps its certificate when the renewed one would be rejected. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { freePorts, spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { testDirectory } from "../../harness/access.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import { doctorOf } from "../../harness/verdicts.ts";

const fingerprintOf = ({ cert }) => new X509Certificate(cert).fingerprint;
const day = (offset: number) => new Date(Date.now() + offset * 86_400_000);
const FUTURE = { notBeforeDate: day(1), notAfterDate: day(2) };
const PAST = { notBeforeDate: day(-2), notAfterDate: day(-1) };
const CLIENT_ONLY = { usage: { serverAuth: false } };

it.each([
  [[], "TLS", ["HTTP"], FUTURE, "clients would reject .* not valid before"],
  [["sqlite"], "TLS", ["HRANA", "ADMIN"], CLIENT_ONLY, "clients would reject .* serverAuth"],
  [["--witness"], "TLS", ["HTTP"], FUTURE, "clients would reject .* not valid before"],
  [["sqlite"], "TLS", ["HRANA"], PAST, "clients would reject .* expired"],
  [["--witness"], "CLUSTER_TLS", ["CLUSTER_BIND"], CLIENT_ONLY, "peers would reject .* key usage"],
])("nornicd %j with %s on %j", async (args, section, listeners, defect, verdict) => {
  const directory = testDirectory();
  const authority = await makeAuthority("ours");
  const install = async (traits = {}) => {
    const tls = await issueCertificate(authority, "witness", undefined, undefined, traits);
    writeFileSync(`${directory}/cert`, tls.certificate);
    writeFileSync(`${directory}/key`, tls.key);
    return { ca: authority.cert, cert: tls.certificate, key: tls.key };
  };
  const client = await install();
  writeFileSync(`${directory}/ca`, authority.cert);
  const [http, ...ports] = await freePorts(1 + listeners.length);
  const environment = {
    NORNICDB_DATA_DIR: `${directory}/data`,
    ...(args[0] === "--witness" && {
      NORNICDB_HTTP_ADDR: `127.0.0.1:${http}`,
      NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0",
    }),
    [`NORNICDB_${section}_ENABLED`]: "true",
    [`NORNICDB_${section}_CERT_FILE`]: `${directory}/cert`,
    [`NORNICDB_${section}_KEY_FILE`]: `${directory}/key`,
    ...(section !== "TLS" && { NORNICDB_CLUSTER_TLS_CA_FILE: `${directory}/ca` }),
    ...Object.fromEntries(
      listeners.map((name, at) => [`NORNICDB_${name}_ADDR`, `127.0.0.1:${ports[at]}`]),
    ),
  };
  const server = spawnServer({ program: NORNICD, args, environment });
  onTestFinished(async () => void (await server.kill("SIGKILL")));
  await server.ready;
  const verified = async (port: number) => {
    const socket = connect({ host: "127.0.0.1", port, ...client });
    await once(socket, "secureConnect");
    const { fingerprint } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint;
  };

  await install(defect);
  await expect
    .poll(() => doctorOf(environment, "--ca-file", `${directory}/ca`), { interval: 500 })
    .toMatch(new RegExp(`secret_not_loaded.*${verdict}`));
  for (const port of ports) expect(await verified(port)).toBe(fingerprintOf(client));
  const renewed = await install();
  for (const port of ports) await expect.poll(() => verified(port)).toBe(fingerprintOf(renewed));
});
