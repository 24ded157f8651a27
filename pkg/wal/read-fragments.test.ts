import { expect, it } from "vitest";
import {
  DIRECTORY,
  entry,
  type LogFixture,
  newLogFixture,
  openLog,
} from "../../test/simulation/log-fixture.ts";
import type { Entry } from "../replication/ports/index.ts";
import { readFragments } from "./read-fragments.ts";

/** An entry replaces those from its index on. */
async function write(entries: readonly Entry[]): Promise<LogFixture> {
  const fixture = newLogFixture(1);
  const log = await openLog(fixture);
  for (const one of entries) {
    if (one.index <= log.last.index) log.truncateSuffix(one.index);
    log.append([one]);
    await log.sync();
  }
  await log.close();
  return fixture;
}

function readWithout({ disk }: LogFixture, corrupt: string): [string[], boolean] {
  for (const [path, bytes] of disk.snapshotFiles()) {
    const offset = Buffer.from(bytes).indexOf(corrupt);
    if (offset >= 0) disk.corrupt(path, offset, 1);
  }
  const { fragments, isEndKnown } = readFragments({ fileSystem: disk, directory: DIRECTORY });
  const texts = fragments.map((one) =>
    [...one.batchesAfter(0)]
      .flat()
      .map(({ payload }) => Buffer.from(payload))
      .join(),
  );
  return [texts, isEndKnown];
}

const numbered = (...texts: string[]): Entry[] => texts.map((text, at) => entry(at + 1, 1, text));

it("reads the entries after a corrupt record, without those that were truncated", async () => {
  const entries = [...numbered("one", "two", "three", "stale"), entry(4, 2, "four")];
  expect(readWithout(await write(entries), "two")).toEqual([["one", "three,four"], true]);
  expect(readWithout(await write(entries), "stale")).toEqual([["one,two,three", "four"], true]);
  expect(readWithout(await write(entries), "four")).toEqual([["one,two,three"], false]);
});

it("does not take a log inside a corrupt entry's payload for its own entries", async () => {
  const inner = (await write(numbered("w", "x", "y", "z"))).disk.snapshotFiles().values();
  const payload = Buffer.concat([Buffer.from("blob"), ...inner]);
  const outer = await write([
    entry(1, 1, "one"),
    { ...entry(2, 1, ""), payload },
    entry(3, 1, "three"),
  ]);
  expect(readWithout(outer, "blob")).toEqual([["one"], false]);
});
