import * as fc from "fast-check";
import { expect, it } from "vitest";
import { mergeChunks } from "./merge-chunks.mjs";

const COUNT = 40;

/** Each chunk imports some of the later ones. The first five are entry points. */
const builds = fc
  .array(
    fc.record({
      bytes: fc.oneof(fc.integer({ min: 1, max: 3_000 }), fc.integer({ min: 1, max: 300_000 })),
      imports: fc.uniqueArray(fc.integer({ min: 5, max: COUNT - 1 }), { maxLength: 4 }),
      usesPackage: fc.integer({ min: 0, max: 9 }).map((digit) => digit === 0),
    }),
    { minLength: COUNT, maxLength: COUNT },
  )
  .map((rows) =>
    rows.map(({ bytes, imports, usesPackage }, at) => ({
      fileName: `${at}`,
      modules: { [`/pkg/base/${at}`]: { renderedLength: bytes } },
      code: { length: bytes },
      isEntry: at < 5,
      imports: [...imports.filter((to) => to > at).map(String), usesPackage ? "ws" : "node:fs"],
      dynamicImports: [],
    })),
  );

/** The chunks that a start of `first` loads, if `fileOf` tells which of them share a file. */
function loadedBy(first, chunks, fileOf) {
  const files = new Set([fileOf(first)]);
  const isLoaded = ({ fileName }) => files.has(fileOf(fileName));
  for (const _ of files)
    for (const name of chunks.filter(isLoaded).flatMap(({ imports }) => imports))
      files.add(fileOf(name));
  return chunks.filter(isLoaded);
}

it("merging adds no import cycle, no package and a bounded amount of code to a start", async () => {
  let merges = 0;
  const sizeOf = (loaded) => loaded.reduce((sum, { code }) => sum + code.length, 0);
  const packagesOf = (loaded) => loaded.filter(({ imports }) => imports.includes("ws"));
  await fc.assert(
    fc.property(builds, (chunks) => {
      const moved = mergeChunks(chunks);
      merges += moved.size - new Set(moved.values()).size;
      const fileOf = (name) => moved.get(`/pkg/base/${name}`) ?? name;
      for (const { fileName, isEntry, imports } of chunks) {
        for (const name of imports.filter((one) => fileOf(one) !== fileOf(fileName)))
          expect(loadedBy(name, chunks, fileOf).map((one) => one.fileName)).not.toContain(fileName);
        if (!isEntry) continue;
        const [before, after] = [String, fileOf].map((of) => loadedBy(fileName, chunks, of));
        expect(packagesOf(after)).toEqual(packagesOf(before));
        expect(sizeOf(after)).toBeLessThanOrEqual(1.15 * sizeOf(before) + 200_000);
      }
    }),
    { numRuns: 30 },
  );
  expect(merges).toBeGreaterThan(100);
});
