import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { generate } from "selfsigned";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ConfigError, renderProblems } from "../pkg/config/index.ts";
import { loadSettings } from "../pkg/wiring/settings/load-settings.ts";
import { withFilesChecked } from "./check-files.ts";

const folder = mkdtempSync(path.join(tmpdir(), "check-files-"));
const DAY_MS = 86_400_000;

function file(name: string, content: string | Uint8Array): string {
  const at = path.join(folder, name);
  writeFileSync(at, content);
  return at;
}

async function certificate(fromDays: number, toDays: number) {
  const day = (days: number) => new Date(Date.now() + days * DAY_MS);
  const dates = { notBeforeDate: day(fromDays), notAfterDate: day(toDays) };
  return generate([{ name: "commonName", value: "a" }], { keyType: "ec", ...dates });
}

function check(env: Record<string, string>): { problems: string; warnings: string } {
  try {
    const { warnings } = withFilesChecked(loadSettings({ env, flags: {} }));
    return { problems: "", warnings: renderProblems(warnings) };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { problems: renderProblems(error.problems), warnings: "" };
  }
}

const CLUSTER = { NORNICDB_CLUSTER_MODE: "raft", NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688" };
const tokens = (at: string) => check({ NORNICDB_AUTH_TOKENS_FILE: at });

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("configured files", () => {
  it("reads a tokens file as startup does, with any line ending", () => {
    const text = "# rights\r\nread prometheus 0123456789abcdef\r\n";
    for (const [at, bytes] of [
      Buffer.from(text),
      Buffer.from(`\ufeff${text}`),
      Buffer.from(text.replaceAll("\r\n", "\r")),
    ].entries()) {
      expect(tokens(file(`good-${at}`, bytes))).toEqual({ problems: "", warnings: "" });
    }
    const prefix = "NORNICDB_AUTH_TOKENS_FILE: ";
    expect(tokens("/not/there").problems).toContain(`${prefix}/not/there cannot be read: ENOENT`);
    const wrong = file("wrong", "prometheus 0123456789abcdef\n");
    expect(tokens(wrong).problems).toContain(`${prefix}${wrong}: tokens file, line 1: the role`);
  });

  it("reports a missing or too short secret file", () => {
    const secret = (at: string) => check({ ...CLUSTER, NORNICDB_CLUSTER_SECRET_FILE: at }).problems;
    expect(secret("/not/there")).toContain(
      "NORNICDB_CLUSTER_SECRET_FILE: /not/there cannot be read",
    );
    expect(secret(file("short", "too short\n"))).toContain(
      "contains 9 bytes; at least 16 are needed",
    );
    expect(secret(file("long", "0123456789abcdef\n"))).toBe("");
  });

  describe("certificates", () => {
    let good: Awaited<ReturnType<typeof certificate>>;
    beforeAll(async () => {
      good = await certificate(-1, 365);
    });
    const tls = (cert: string, key: string, more: Record<string, string> = {}) =>
      check({
        ...CLUSTER,
        NORNICDB_CLUSTER_TLS_ENABLED: "true",
        NORNICDB_CLUSTER_TLS_CERT_FILE: file("cert", cert),
        NORNICDB_CLUSTER_TLS_KEY_FILE: file("key", key),
        NORNICDB_CLUSTER_TLS_CA_FILE: file("ca", good.cert),
        ...more,
      });

    it("rejects an expired, not yet valid, mismatched or missing certificate, naming its setting", async () => {
      expect(tls(good.cert, good.private)).toEqual({ problems: "", warnings: "" });
      const cases: [string, string, string][] = [];
      const old = await certificate(-9, -2);
      const early = await certificate(2, 9);
      cases.push([old.cert, old.private, "NORNICDB_CLUSTER_TLS_CERT_FILE: the certificate in"]);
      cases.push([old.cert, old.private, " expired at "]);
      cases.push([early.cert, early.private, " is not valid before "]);
      cases.push([good.cert, old.private, "NORNICDB_CLUSTER_TLS_KEY_FILE: "]);
      cases.push([good.cert, "no key", "is not a private key in PEM"]);
      cases.push(["no certificate", good.private, "contains no PEM certificate"]);
      for (const [cert, key, said] of cases) expect(tls(cert, key).problems).toContain(said);
    });

    it("checks the client-facing certificate too, but only warns about its dates", async () => {
      const pair = (cert: string, key: string) =>
        check({
          NORNICDB_TLS_ENABLED: "true",
          NORNICDB_TLS_CERT_FILE: file("own", cert),
          NORNICDB_TLS_KEY_FILE: file("own-key", key),
        });
      expect(pair(good.cert, good.private)).toEqual({ problems: "", warnings: "" });
      const old = await certificate(-9, -2);
      expect(pair(old.cert, old.private).warnings).toContain("NORNICDB_TLS_CERT_FILE: the cert");
      expect(pair(good.cert, old.private).problems).toContain("NORNICDB_TLS_KEY_FILE: ");
      const short = await generate(undefined, { keySize: 512, algorithm: "sha1" });
      expect(pair(short.cert, short.private).problems).toContain("cannot be used for TLS");
    });

    it("warns about a certificate that expires soon", async () => {
      const soon = await certificate(-9, 9);
      expect(tls(soon.cert, soon.private).warnings).toContain("renew it before");
    });
  });
});
