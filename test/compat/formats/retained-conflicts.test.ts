import { expect, it } from "vitest";
import { parseChange } from "../../../pkg/storage/crdt/codec/change-codec.ts";
import { encodeResolution } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { REGION_LIMITS } from "../../../pkg/storage/crdt/limits.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { exchange, openRegions, type Region } from "../../simulation/regions-serial/region.ts";
import { type Cases, expectFixture } from "./fixture.ts";

function open(level: number) {
  const regions = openRegions(2, "manual");
  const [eu, us] = regions as [Region, Region];
  for (const region of regions) region.store.rules.level = level;
  const patch = (region: Region, properties: Record<string, string>) =>
    region.execute({ operations: [{ op: "patch_node", id: "a", properties }] });
  eu.execute({ operations: [{ op: "put_node", id: "a" }] });
  exchange(regions);
  const close = () => {
    for (const region of regions) region.connection.close();
  };
  return { regions, eu, us, patch, [Symbol.dispose]: close };
}

it.each([14, 15])("MR-78 format level %i pins how conflicts end under manual", (level) => {
  using world = open(level);
  const { regions, eu, us, patch } = world;
  for (const region of regions) {
    const { name } = region;
    patch(region, { w: name, x: name, y: name, z: name });
  }
  exchange(regions);
  const cases: Cases = {};
  const record = (name: string, body: () => unknown): readonly string[] => {
    const seq = eu.meta.have.get(eu.name) ?? 0;
    cases[`${name} result`] = JSON.stringify(body());
    cases[`${name} change`] = eu.changesAfter(seq).join();
    exchange(regions);
    cases[`${name} conflicts`] = JSON.stringify(us.conflicts());
    const rows = us.connection.prepare("SELECT * FROM region_things").raw().all() as string[][];
    cases[`${name} metadata`] = rows.map(([, text]) => text).join(" ");
    return us
      .conflicts()
      .map(({ field }) => field.slice("property:".length))
      .sort();
  };
  const resolve = (name: string, choice: object) => () => {
    const id = `n:a/property:${name}/eu:2,us:1`;
    return eu.command({ op: "resolve", id, choice: choice as never });
  };
  const assigned = record("assignment", () => patch(eu, { x: "later" }));
  const resolved = record("resolution", resolve("y", { keep: "winner" }));
  if (level === 14) expect([assigned, resolved]).toEqual([["w", "y", "z"], []]);
  else {
    expect([assigned, resolved]).toEqual([
      ["w", "x", "y", "z"],
      ["w", "x", "z"],
    ]);
    record("tagged value", resolve("w", { value: { $float: 1 } }));
    record("deletion", () => eu.execute({ operations: [{ op: "delete_node", id: "a" }] }));
    expect(() => parseChange(JSON.parse(cases["deletion change"] as string), 14)).toThrow(
      "intents",
    );
    exchange(regions, true);
    for (const region of regions) region.collect();
    expect(record("entity", resolve("x", { keep: "current", entity: true }))).toEqual([]);
    exchange(regions, true);
    us.collect();
    expect(us.connection.prepare("SELECT * FROM region_things").all()).toEqual([]);
  }
  expectFixture(`manual-conflicts-${level}`, cases);
});

it.each([
  [{ keep: "current" }, "keeping the current data"],
  [{ keep: "winner", entity: true }, "resolving a whole entity"],
  [{ value: { $float: 1 } }, "the float 1.0"],
] as const)("MR-79 below format level 15, the choice %j is refused by name", (choice, feature) => {
  expect(() => encodeResolution("id", choice, 14)).toThrow(`${feature} needs format level 15`);
});

it("MR-78 a write is refused at the entity's limit, until its conflicts are resolved", () => {
  using world = open(15);
  const { regions, eu, patch } = world;
  const names = Array.from({ length: REGION_LIMITS.retainedConflictsMax }, (_, at) => `p${at}`);
  const all = (value: string) => Object.fromEntries(names.map((name) => [name, value]));
  for (const region of regions) patch(region, { ...all(region.name), last: region.name });
  exchange(regions);
  patch(eu, all("later"));
  const write = () =>
    eu.apply(encodeOperations([{ op: "patch_node", id: "a", properties: { last: "later" } }]));
  expect(write()).toMatchObject({ code: "CONFLICT", message: expect.stringContaining("--entity") });
  const id = "n:a/property:last/eu:2,us:1";
  eu.command({ op: "resolve", id, choice: { keep: "current", entity: true } });
  expect([write().ok, eu.conflicts()]).toEqual([true, []]);
});
