import { describe, expect, it } from "vitest";
import { expiredObjects } from "./archive/retention.ts";
import { buildCatalog } from "./catalog.ts";
import { pointName, segmentName, type TimelineName } from "./names.ts";
import { planRecovery } from "./recovery/plan.ts";
import { chooseHistory } from "./recovery/target.ts";

const HOUR = 3_600_000;

function timeline(sequence: number, start: number, parent?: { readonly id: string }) {
  const name: TimelineName = { id: `00000${sequence}-0000000a`, start, parent: parent?.id };
  return {
    id: name.id,
    snapshot: (index: number, term: number, hour: number) =>
      pointName(name, "snapshot", { index, term, timeMs: hour * HOUR }),
    log: (first: number, index: number, term: number, hour: number) =>
      segmentName(name, { first, index, term, timeMs: hour * HOUR, commands: 1 }),
  };
}

const catalogOf = (names: readonly string[]) =>
  buildCatalog(names.map((name) => ({ name, sizeBytes: 1 })));
const idsOf = (names: readonly string[]) => catalogOf(names).histories.map(({ id }) => id);

const first = timeline(1, 0);
const BASE = [first.snapshot(0, 0, 0), first.log(1, 10, 1, 1)];
const second = timeline(2, 10, first);

describe("histories", () => {
  it("BK-2 a late upload of entries that the next leader also has is no divergence", () => {
    const next = [second.log(11, 15, 1, 2), second.log(16, 20, 2, 2)];
    expect(idsOf([...BASE, first.log(11, 15, 1, 3), ...next])).toEqual([second.id]);
  });

  it("BK-2 the higher term wins over a longer and later history, whose segments it never uses", () => {
    const names = [
      ...BASE,
      first.log(11, 90, 1, 9),
      first.snapshot(90, 1, 9),
      second.log(11, 99, 2, 2),
    ];
    const [current, lost] = catalogOf(names).histories;
    expect([current?.id, lost?.id]).toEqual([second.id, first.id]);
    const { snapshot, segments } = planRecovery(current!, 95);
    expect([snapshot, ...segments].map(({ name }) => name)).toEqual([...BASE, names.at(-1)]);
  });

  it("refuses to choose between unrelated databases that wrote at the same time", () => {
    const clone = timeline(2, 5);
    const names = [
      ...BASE,
      clone.snapshot(5, 9, 2),
      clone.log(6, 7, 9, 3),
      first.log(11, 12, 1, 3),
    ];
    expect(() => chooseHistory(catalogOf(names), "", {})).toThrow("written at the same time");
    const later = catalogOf([...names, first.log(13, 14, 1, 4)]);
    expect(chooseHistory(later, "", {}).id).toBe(first.id);
    expect(() => chooseHistory(later, "", { atMs: 2.5 * HOUR })).toThrow("at the same time");
  });

  it("BK-2 a node that starts on an empty disk does not hide the backup", () => {
    const wiped = timeline(2, 0);
    const unused = [wiped.snapshot(0, 0, 5), wiped.log(1, 2, 1, 5).replace(/1$/, "0")];
    expect(chooseHistory(catalogOf([...BASE, ...unused]), "", {}).id).toBe(first.id);
  });

  it("points to the backups of regions", () => {
    const catalog = catalogOf(BASE.map((name) => `eu/${name}`));
    const hint = "each region has its own: --from s3://b/eu";
    expect(() => chooseHistory(catalog, "s3://b", {})).toThrow(expect.objectContaining({ hint }));
  });
});

describe("retention", () => {
  const expired = (names: readonly string[], hour: number, snapshotsMin = 1) =>
    expiredObjects(catalogOf(names), { retentionMs: 10 * HOUR, snapshotsMin }, hour * HOUR);

  it("BK-5 keeps the last snapshot before the window, the minimum number, and foreign objects", () => {
    const later = [
      first.log(11, 20, 1, 5),
      first.snapshot(20, 1, 5),
      first.log(21, 30, 1, 9),
      "notes",
    ];
    expect(expired([...BASE, ...later], 14)).toEqual([]);
    expect(expired([...BASE, ...later], 15)).toEqual(BASE);
    expect(expired([...BASE, ...later], 99, 2)).toEqual([]);
  });

  it("BK-5 leaves no hole after a snapshot that only a superseded history needs", () => {
    const current = [
      second.log(11, 20, 2, 3),
      second.snapshot(20, 2, 3),
      second.log(21, 22, 2, 20),
    ];
    const lost = first.log(11, 12, 1, 4);
    expect(expired([...BASE, lost, ...current], 13.5)).toEqual([]);
    expect(expired([...BASE, lost, ...current], 15)).toEqual([...BASE, lost]);
  });

  it("BK-5 keeps an old history until the new one covers the whole window", () => {
    const wiped = timeline(2, 0);
    const names = [...BASE, wiped.snapshot(0, 0, 50), wiped.log(1, 2, 1, 50)];
    expect([expired(names, 59), expired(names, 60)]).toEqual([[], BASE]);
  });
});
