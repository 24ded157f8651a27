import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { keepSoleLoser } from "../../../pkg/replication/client/conflict-lookup.ts";
import { ConflictReporter } from "../../../pkg/replication/multi-region/conflict-reporter.ts";
import type { ConflictEvent } from "../../../pkg/replication/ports/conflict-events.ts";
import type { RegionInfo } from "../../../pkg/replication/ports/index.ts";
import { REGION_LIMITS } from "../../../pkg/storage/crdt/limits.ts";
import { AP, EU, type LabNode, put, US } from "../support/regions-lab.ts";
import { Deployment } from "./deployment.ts";

function listen({ client }: LabNode): readonly ConflictEvent[] {
  const events: ConflictEvent[] = [];
  client.onConflict((event) => events.push(event));
  return events;
}

async function disagree(lab: Deployment, ids: readonly string[]): Promise<void> {
  const links = lab.regions.flatMap((a) => lab.regions.filter((b) => a < b).map((b) => ({ a, b })));
  for (const { a, b } of links) lab.cut(a, b, true);
  for (const region of lab.regions) {
    await (await lab.leader(region)).write(ids.map((id) => put(id, { city: region })));
    await lab.time.advance(5);
  }
  for (const { a, b } of links) lab.cut(a, b, false);
  await lab.settled();
}

test("MR-74 every node reports once that a conflict opened, and that a later write ended it", async () => {
  await using lab = await Deployment.open([EU, US], { strategy: "last_write_wins" }, 2);
  const all = lab.nodes.map(listen);
  const others: string[] = [];
  lab.eu.client.onEvent(({ kind }) => others.push(kind));
  await disagree(lab, ["ada"]);
  const id = lab.eu.storage?.conflicts("", 1).conflicts[0]?.id;
  const conflict = { id, key: "n:ada", field: "property:city", conflict: "value" };
  await (await lab.leader(EU)).write([put("ada", { city: US, age: 36 })]);
  await lab.settled();
  // Released programs switch exhaustively over the kinds that `onEvent` delivers.
  expect(others.join()).not.toContain("conflict");
  for (const events of all)
    expect(events).toMatchObject([
      { kind: "conflict", ...conflict },
      { kind: "conflict_ended", ...conflict, how: "overwritten" },
    ]);
  expect(lab.eu.storage?.endedConflicts("", 1).conflicts).toMatchObject([
    { id, losers: [{ value: EU }] },
  ]);
});

test("MR-74 a burst that exceeds the buffer is reported as missed, and later conflicts singly", async () => {
  await using lab = await Deployment.open([EU, US]);
  const events = listen(lab.eu);
  const { conflictChangesMax } = REGION_LIMITS;
  await disagree(
    lab,
    Array.from({ length: conflictChangesMax + 1 }, (_, at) => `n${at}`),
  );
  expect(events[0]?.kind).toBe("conflicts_missed");
  await disagree(lab, ["later"]);
  expect(events.slice(1 + conflictChangesMax)).toMatchObject([{ key: "n:later" }]);
});

test("MR-74 a member that catches up from a snapshot reports that it missed events", async () => {
  await using lab = await Deployment.open([EU, US]);
  const events: ConflictEvent[] = [];
  const storage = lab.eu.storage as NonNullable<LabNode["storage"]>;
  const reporter = new ConflictReporter({
    regions: storage.regions,
    clock: lab.time,
    emit: (event) => events.push(event),
  });
  const poll = () => reporter.seen(storage.regions.facts() as RegionInfo);
  poll();
  await disagree(lab, ["ada"]);
  await storage.restore(Readable.from(await lab.eu.snapshot()));
  poll();
  poll();
  expect(events).toMatchObject([{ kind: "conflicts_missed" }]);
});

test("a choice without a loser's name is refused if there are several", async () => {
  await using lab = await Deployment.open([EU, US, AP]);
  await disagree(lab, ["ada"]);
  const storage = lab.eu.storage as NonNullable<LabNode["storage"]>;
  const keep = (id = "") => lab.run(keepSoleLoser(lab.eu.client, storage, id));
  await expect(keep(storage.conflicts("", 1).conflicts[0]?.id)).rejects.toThrow(
    "has 2 losers (us:1, eu:1)",
  );
  await expect(keep("n:other/life")).rejects.toMatchObject({ code: "NOT_FOUND" });
});
