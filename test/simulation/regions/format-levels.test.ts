import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, it } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { openRegionStorage } from "../../../pkg/storage/open-region-storage.ts";

/**
 * Recorded region logs with indexes, constraints and violations, and the results of applying them.
 * Levels 1 and 2 were recorded with commit 12f5ee3. A level never changes, so these files are never
 * rewritten.
 */
interface RecordedLog {
  readonly entries: readonly (Omit<Entry, "payload"> & { readonly payload: string })[];
  readonly outcome: unknown;
}

const folder = mkdtempSync(join(tmpdir(), "region-levels-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it.each([1, 2, 3])("ST-60 a region applies a log of format level %i as recorded", async (level) => {
  const file = new URL(`recorded/level-${level}.json.gz`, import.meta.url);
  const logs: readonly RecordedLog[] = JSON.parse(gunzipSync(readFileSync(file)).toString());
  expect(logs.length).toBeGreaterThan(0);
  for (const [at, { entries, outcome }] of logs.entries()) {
    const storage = await openRegionStorage({ path: join(folder, `${level}-${at}.db`) });
    try {
      const results = storage.applyBatch(
        entries.map((entry) => ({ ...entry, payload: Buffer.from(entry.payload) })),
      );
      const changes = await storage.changes(NO_POSITION.index, 10_000);
      const { conflicts } = storage.conflicts("", 1_000);
      const applied = { results, changes, conflicts, digest: storage.digest() };
      expect(JSON.parse(JSON.stringify(applied))).toEqual(outcome);
    } finally {
      await storage.close();
    }
  }
});
