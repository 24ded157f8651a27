import { expect, it, onTestFinished } from "vitest";
import { openRegionStorage } from "../../../pkg/api/storage.ts";
import type { RegionId } from "../../../pkg/base/index.ts";
import { RegionAccess } from "../../../pkg/replication/multi-region/region-access.ts";
import { scan } from "../../../pkg/replication/multi-region/verify/scan.ts";
import type { RegionQuery, RegionResults } from "../../../pkg/replication/ports/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { openStateLog } from "../../compat/formats/state-log.ts";

const EU = "eu" as RegionId;
const US = "us" as RegionId;
const NODES = { after: "n:", upTo: "n;" };
const FIRST_PAGE = { kind: "summaries", range: NODES, unless: null } as const;

const keys = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `n:${prefix}${1_000 + at}`);

/** A region's store, which receives its nodes from a merge. */
async function openRegion(initial: readonly string[]) {
  const log = await openStateLog((path) => openRegionStorage({ path }));
  onTestFinished(() => log.machine.close());
  const settings = { self: EU, others: [US], strategy: "manual", driftMsMax: 1_000 } as const;
  await log.apply(encodeRegionOperation({ op: "settle", settings }));
  await log.raiseLevel(9);
  let seq = 0;
  const insert = async (added: readonly string[]) => {
    seq += 1;
    const text = `[[["us",${seq},5,0]],[[[0,true]]],[[]],[],[["v",[[[0,1]]]]]]`;
    const entities = added.map((key) => [key, text] as const);
    const streams = [{ origin: US, id: "b1", timelines: [[1, "b1"]] }] as const;
    const state = { have: [[US, seq]], clock: [5, 0], streams, collected: [], marks: [] } as const;
    await log.apply(encodeRegionOperation({ op: "stage", entities, closed: [] }));
    await log.apply(encodeRegionOperation({ op: "merge", state, pages: 1 }));
  };
  await insert(initial);
  const inspect = async (query: RegionQuery) =>
    (await log.machine.regions.inspect?.(query)) as RegionResults["summaries"];
  return { insert, inspect };
}

type Inspect = (query: RegionQuery) => Promise<unknown>;

function accessTo(inspect: Inspect, remote?: Inspect, monotonicMs = () => 0) {
  const query = async (_region: string, _message: unknown, asked: RegionQuery) => ({
    result: await remote?.(asked),
    history: {},
  });
  const deps = { regions: { inspect }, links: { query }, clock: { monotonicMs } };
  return new RegionAccess({ ...deps, self: EU, lostState: () => undefined } as never);
}

it.each([1, 16, 17, 256, 257])("a page of %i nodes is read 16 at a time", async (count) => {
  const { inspect } = await openRegion(keys("a", count));
  const sizes: number[] = [];
  const access = accessTo(async (query) => {
    const result = await inspect(query);
    sizes.push(result.entities?.length ?? 0);
    return result;
  });
  const whole = await inspect(FIRST_PAGE);
  expect(await access.local(FIRST_PAGE)).toEqual(whole);
  const unchanged = await access.local({ ...FIRST_PAGE, unless: whole.digest });
  expect(unchanged).toEqual({ ...whole, entities: null });
  expect(Math.max(...sizes)).toBe(Math.min(count, 16));
});

it("a busy store returns a shorter page before the request times out", async () => {
  const { inspect } = await openRegion(keys("a", 300));
  let nowMs = 0;
  const slow = (query: RegionQuery) => {
    nowMs += 600;
    return inspect(query);
  };
  const busy = accessTo(slow, undefined, () => nowMs);
  expect((await busy.local(FIRST_PAGE)).entities).toHaveLength(32);
  const result = await scan(
    accessTo(inspect, (query) => busy.local(query)),
    US,
  );
  expect(result).toEqual({ suspects: [], compared: 300, skipped: 0, rest: [] });
});

it("MR-66 a node that arrives while its page is read is in transit", async () => {
  const [own, other] = [await openRegion(keys("b", 40)), await openRegion(keys("b", 40))];
  await other.insert(["n:a"]);
  let reads = 0;
  const inspect = async (query: RegionQuery) => {
    reads += 1;
    if (reads === 2) await own.insert(["n:a"]);
    return own.inspect(query);
  };
  const result = await scan(accessTo(inspect, other.inspect), US);
  expect(result).toEqual({ suspects: [], compared: 40, skipped: 1, rest: [] });
});

it("a page takes one request although the other region keeps inserting into it", async () => {
  const [own, other] = [await openRegion(keys("b", 300)), await openRegion(keys("b", 300))];
  let requests = 0;
  const remote = async (query: RegionQuery) => {
    requests += 1;
    if (requests < 10) await other.insert([`n:a${1_000 + requests}`]);
    return other.inspect(query);
  };
  const result = await scan(accessTo(own.inspect, remote), US, [NODES]);
  expect(requests).toBe(2);
  expect(result).toEqual({ suspects: [], compared: 300, skipped: 1, rest: [] });
});

it("finds each missing node once when the pages end at different keys", async () => {
  // UTF-8, by which the store sorts, orders these prefixes the other way than UTF-16 does.
  const all = [...keys("\uFF21", 270), ...keys("\u{1F600}", 270)];
  const own = await openRegion(all.filter((_, at) => at % 5 !== 0));
  const other = await openRegion(all.filter((_, at) => at % 50 !== 1));
  const { suspects, compared } = await scan(accessTo(own.inspect, other.inspect), US);
  const missing = all.filter((_, at) => at % 5 === 0 || at % 50 === 1);
  expect(suspects.toSorted()).toEqual(missing.toSorted());
  expect(compared).toBe(all.length);
});
