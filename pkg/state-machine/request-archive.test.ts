import { expect, it, onTestFinished } from "vitest";
import { override } from "../../test/simulation/accidents/override.ts";
import { seededRandom } from "../../test/support/index.ts";
import { SEGMENT_IDS_MAX } from "./archive-segment.ts";
import { ARCHIVE_LIMITS, RequestArchive } from "./request-archive.ts";

const HOUR_MS = 3_600_000;

/** Stores an archive as a table does, and returns its rows in the order of their keys. */
function tableOf(): (archive: RequestArchive) => Buffer[] {
  const rows = new Map<number, Buffer>();
  return (archive) => {
    archive.save({
      put: (key, chunk) => rows.set(key, chunk),
      delete(first, last) {
        for (const key of rows.keys()) if (key >= first && key <= last) rows.delete(key);
      },
    });
    archive.onSaved();
    return [...rows].sort(([a], [b]) => a - b).map(([, chunk]) => chunk);
  };
}

it("SM-35 keeps every id for 24 hours and at most 25, whenever it is saved or reloaded", () => {
  const random = seededRandom(1);
  const [save, saveOnce] = [tableOf(), tableOf()];
  const steady = new RequestArchive();
  let reloaded = new RequestArchive();
  const added: number[] = [];
  let nowMs = 0;
  for (let index = 1; index <= 3_000; index += 1) {
    nowMs += random.chance(1, 200) ? random.between(0, 10 * HOUR_MS) : random.between(0, 5_000);
    const isDated = random.chance(1, 3);
    const isUndone = random.chance(1, 10);
    for (const archive of [steady, reloaded]) {
      archive.add(`id-${index}`, index, nowMs, isDated);
      if (isUndone) archive.removeLast();
    }
    if (!isUndone) added[index] = nowMs;
    if (random.chance(1, 20)) save(reloaded);
    if (random.chance(1, 100)) reloaded = new RequestArchive(save(reloaded));
  }
  expect(reloaded.toChunks()).toEqual(steady.toChunks());
  expect(new RequestArchive(save(reloaded)).toChunks()).toEqual(steady.toChunks());
  expect(new RequestArchive(saveOnce(steady)).toChunks()).toEqual(steady.toChunks());
  const ages = Array.from(added, (atMs = -Infinity) => (nowMs - atMs) / HOUR_MS);
  const kept = ages.filter((_, index) => steady.has(`id-${index}`, nowMs));
  expect(kept.filter((age) => age <= 24)).toEqual(ages.filter((age) => age <= 24));
  expect(Math.max(...kept)).toBeLessThanOrEqual(25);
  expect(kept.length).toBeLessThan(added.filter(() => true).length);
});

it("SM-35 forgets the oldest dated ids at their limit, and no others", () => {
  expect(ARCHIVE_LIMITS.undatedIdsMax).toBeGreaterThan(10_000_000);
  onTestFinished(override(ARCHIVE_LIMITS, { undatedIdsMax: 2, datedIdsMax: 10 }));
  const archive = new RequestArchive();
  archive.add("undated", 1, 0, false);
  for (let at = 0; at <= SEGMENT_IDS_MAX; at += 1) archive.add(`dated-${at}`, at + 2, 0, true);
  const ids = ["undated", "dated-0", `dated-${SEGMENT_IDS_MAX}`];
  expect(ids.map((id) => archive.has(id, 0))).toEqual([true, false, true]);
  expect(archive.isFull(0)).toBe(false);
  archive.add("second", 70_000, 0, false);
  expect([24 * HOUR_MS, 24 * HOUR_MS + 1].map((ms) => archive.isFull(ms))).toEqual([true, false]);
});

it("refuses a corrupt chunk, and one whose predecessor is missing", () => {
  const archive = new RequestArchive();
  for (let index = 1; index <= 250; index += 1) archive.add(`id-${index}`, index, 0, false);
  const [first, second, third] = tableOf()(archive) as [Buffer, Buffer, Buffer];
  expect(() => new RequestArchive([first, third])).toThrow("corrupt");
  expect(() => new RequestArchive([first, second.fill(0, 40, 44), third])).toThrow("corrupt");
});
