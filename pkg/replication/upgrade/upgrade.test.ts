import { expect, it } from "vitest";
import { settle } from "../../../test/support/index.ts";
import type { JsonValue, NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Write } from "../mode/tickets.ts";
import { decodeLevel, type FormatInfo } from "../ports/index.ts";
import { FormatLevelCache } from "./format-level-cache.ts";
import { Upgrade } from "./upgrade.ts";

const NEW = { level: 1, newest: 2 };
const OLD = new ReplicationError("CONFLICT", 'mode raft has no "format"');
const SILENT = new ReplicationError("COMMIT_UNKNOWN", "b did not answer");

/** Builds a leader with one other member. Its proposals are applied immediately. */
async function setup(
  response: () => JsonValue | ReplicationError,
  neighbour?: () => FormatInfo | ReplicationError,
  newest = 2,
) {
  let level = 1;
  const cache = await FormatLevelCache.of({ format: () => ({ level, newest }) });
  const proposed: Write[] = [];
  const upgrade = new Upgrade({
    self: "a",
    level: cache,
    others: async () => [{ node: "b" as NodeId, response: response() }],
    neighbours: neighbour && (async () => [{ name: "region us", response: neighbour() }]),
    append: (write) => {
      proposed.push(write);
      level = decodeLevel(write.payload)?.level ?? 0;
      const result = { index: 1, replayed: false, ok: true, value: null } as never;
      void cache.refresh().then(() => {
        write.onResult({ result, term: 1, durability: "quorum" });
      });
    },
  });
  return { upgrade, proposed };
}

it("UP-1 raises the level once every member supports it", async () => {
  const { upgrade, proposed } = await setup(() => NEW);
  expect(await upgrade.handlers["finish upgrade"]({})).toMatchObject({ level: 2, raised: true });
  expect(proposed).toMatchObject([{ kind: "level" }]);
  expect(await upgrade.handlers["finish upgrade"]({})).toMatchObject({ level: 2, raised: false });
  expect(proposed).toHaveLength(1);
});

it.each([
  ["is older", OLD, "old", "b runs an older version, which applies up to level 1"],
  ["is silent", SILENT, "silent", "b does not answer"],
])(
  "UP-1 UP-2 refuses to raise the level while a member %s, and names it",
  async (_, response, state, text) => {
    const { upgrade, proposed } = await setup(() => response);
    await expect(upgrade.handlers["finish upgrade"]({})).rejects.toMatchObject({
      code: "CONFLICT",
      message: expect.stringContaining(text),
    });
    expect(proposed).toEqual([]);
    const status = await upgrade.handlers["upgrade status"]({});
    expect(await upgrade.handlers["upgrade status"]({ brief: true })).toEqual(NEW);
    expect(status).toMatchObject({ level: 1, members: [{ node: "a", state: "ready" }, { state }] });
  },
);

it("UP-5 a region waits for the other regions, and follows one that has raised the level", async () => {
  let other: FormatInfo | ReplicationError = SILENT;
  const { upgrade, proposed } = await setup(
    () => NEW,
    () => other,
  );
  const finish = () => upgrade.handlers["finish upgrade"]({});
  await expect(finish()).rejects.toThrow("region us does not answer");
  other = { level: 1, newest: 1 };
  await expect(finish()).rejects.toThrow("region us runs an older version");
  upgrade.tick(true, 0);
  await settle();
  expect(await upgrade.survey()).toEqual(NEW);
  expect(proposed).toEqual([]);
  upgrade.follow(2);
  upgrade.tick(false, 5_000);
  upgrade.tick(true, 5_000);
  await settle();
  expect(proposed).toHaveLength(1);

  const late = await setup(() => OLD);
  expect(await late.upgrade.survey()).toEqual({ level: 1, newest: 1 });
  late.upgrade.follow(2);
  late.upgrade.tick(true, 5_000);
  await settle();
  expect(late.proposed).toEqual([]);
});

it.each([2, 3])(
  "UP-5 a region follows to level 2 and no further, with a member that supports %i",
  async (newest) => {
    const { upgrade, proposed } = await setup(
      () => ({ level: 1, newest }),
      () => ({ level: 2, newest: 2 }),
      3,
    );
    upgrade.follow(2);
    for (const atMs of [0, 5_000]) {
      upgrade.tick(true, atMs);
      await settle();
    }
    expect(proposed.map(({ payload }) => decodeLevel(payload)?.level)).toEqual([2]);
  },
);
