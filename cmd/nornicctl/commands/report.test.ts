import { mkdtempSync, readFileSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { run, stubNode } from "../../../test/support/nornicctl.ts";

const SETTINGS = {
  NORNICDB_HTTP_ADDR: "127.0.0.1:0",
  NORNICDB_BOLT_ENABLED: "false",
  NORNICDB_AUTH: "ada:Seeded-password-1",
  NORNICDB_CLUSTER_SECRET: "Seeded-cluster-secret-2",
  NORNICDB_TOKEN: "Seeded-token-3",
};

describe("nornicctl report", () => {
  it("NC-51 contains diagnostics and settings, but no secrets or user data", async () => {
    const reason = 'damaged: node "Ada \\"Lovelace\\"", edge "e\\\\"; 3 records are missing';
    const { url } = await stubNode({ status: "unhealthy", reason });
    const file = join(mkdtempSync(join(tmpdir(), "report-")), "report.json");
    const data = ["--data-dir", mkdtempSync(join(tmpdir(), "report-data-"))];
    const { exit, out } = await run(["report", file, "--endpoint", url, ...data], SETTINGS);
    expect([exit, out]).toEqual([0, expect.stringContaining(`${file}: `)]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const text = readFileSync(file, "utf8");
    expect(text).not.toMatch(/Seeded|Lovelace/);
    const { pages, settings, doctor, metrics, version } = JSON.parse(text);
    expect(pages["/health"].reason).toBe('damaged: node "…", edge "…"; 3 records are missing');
    expect(settings.config).toMatchObject({ mode: "standalone", cluster: { secret: "(set)" } });
    expect(doctor.findings.length).toBeGreaterThan(3);
    expect([metrics, version]).toEqual([[], expect.stringMatching(/^\d/)]);
  });
});
