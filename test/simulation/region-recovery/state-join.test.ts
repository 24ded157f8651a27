import { expect, onTestFinished, test } from "vitest";
import type { RegionId } from "../../../pkg/base/index.ts";
import { deltaPages, readDelta } from "../../../pkg/replication/multi-region/history/delta.ts";
import type { RegionAccess } from "../../../pkg/replication/multi-region/region-access.ts";
import type { DeltaQuery } from "../../../pkg/replication/multi-region/wire/history-wire.ts";
import type { CopiedState, RegionQuery } from "../../../pkg/replication/ports/index.ts";
import { openSession } from "../../../pkg/storage/crdt/apply/open-session.ts";
import {
  CONFLICT_MARKS,
  openConflictsOf,
} from "../../../pkg/storage/crdt/conflicts/open-conflicts.ts";
import { REGION_LIMITS } from "../../../pkg/storage/crdt/limits.ts";
import { REGION_RULES } from "../../../pkg/storage/crdt/merge/rules.ts";
import { includes } from "../../../pkg/storage/crdt/merge/version-vector.ts";
import { SqliteRegionStore } from "../../../pkg/storage/crdt/store/sqlite-regions.ts";
import { encodeUserCommand } from "../../../pkg/storage/users/user-command.ts";
import { storedUser } from "../../../pkg/storage/users/user-rules.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { randomOperations } from "../regions/random-operations.ts";
import { STRATEGIES } from "../regions-serial/program.ts";
import { openRegions, Region } from "../regions-serial/region.ts";
import { SETUP, THEMES } from "../regions-serial/statements.ts";
import { schemaOperations, userOperations } from "./merge-workload.ts";

const STEPS = 60;
const OBSERVER = "observer" as RegionId;
const byId = (a: { id: string }, b: { id: string }): number => (a.id < b.id ? -1 : 1);

/** A region that merges states, and its oracle, which receives the same writes as changes. */
class Twins {
  readonly changes: string[] = [];
  readonly #stores = new Map<Region, SqliteRegionStore>();
  #staged: { state: CopiedState; pages: number } | undefined;

  readonly subject: Region;
  readonly oracle: Region;

  constructor(subject: Region, oracle: Region) {
    this.subject = subject;
    this.oracle = oracle;
    for (const one of [subject, oracle])
      this.#stores.set(one, new SqliteRegionStore(one.connection));
  }

  write(body: (region: Region) => void): void {
    body(this.subject);
    const isObserved = this.oracle.name === OBSERVER;
    if (!isObserved) body(this.oracle);
    const writer = isObserved ? this.subject : this.oracle;
    this.changes.push(...writer.changesAfter(this.changes.length));
  }

  async stage({ subject: source }: Twins): Promise<void> {
    const { subject } = this;
    const local = (query: RegionQuery) => subject.store.rules.inspect(query);
    const there = (query: RegionQuery) => source.store.rules.inspect(query);
    const remote = (_: RegionId, query: RegionQuery | DeltaQuery) =>
      "delta" in query
        ? readDelta({ local: there } as unknown as RegionAccess, query)
        : there(query);
    const pin = subject.name;
    const state = remote(source.name, { kind: "pin", region: subject.name, pin }) as CopiedState;
    subject.command({ op: "unstage" });
    this.#staged = { state, pages: 0 };
    const access = { local, remote } as unknown as RegionAccess;
    const from = { region: source.name, pin, have: state.have };
    for await (const { entities, closed } of deltaPages(access, from, [...subject.meta.have])) {
      const keys = local({ kind: "unmerged", entities, ...state }) as string[];
      subject.command({
        op: "stage",
        entities: entities.filter(([key]) => keys.includes(key)),
        closed,
      });
      this.#staged.pages += 1;
    }
  }

  merge(): void {
    if (this.#staged === undefined) return;
    do {
      this.subject.restart();
      this.subject.command({ op: "merge", ...this.#staged });
    } while (this.subject.store.rules.region?.history?.merge !== undefined);
    this.#staged = undefined;
  }

  /** Gives the oracle exactly the changes that the subject claims to have, and compares them. */
  check(all: readonly Twins[], label: string): readonly string[] {
    const { have } = this.subject.meta;
    for (let round = 0; round < STEPS && !includes(this.oracle.meta.have, have); round += 1) {
      for (const {
        subject: { name: from },
        changes,
      } of all) {
        const texts = changes.slice(this.oracle.meta.have.get(from) ?? 0, have.get(from) ?? 0);
        if (texts.length > 0)
          this.oracle.command({ op: "receive", from, upTo: 0, contains: new Map(), texts });
      }
    }
    const expected = this.#content(this.oracle);
    expect(this.#content(this.subject), label).toEqual(expected);
    return expected.open.map(({ kind }) => kind);
  }

  #content(region: Region) {
    const store = this.#stores.get(region) as SqliteRegionStore;
    store.reload();
    const options = { rules: REGION_RULES, resolver: undefined };
    const session = openSession(store, region.store.rules.region as never, options);
    return {
      tables: [
        "SELECT id, labels, properties FROM nodes ORDER BY id",
        "SELECT id, from_id, to_id, type, properties FROM edges ORDER BY id",
        "SELECT label, property FROM indexes ORDER BY 1, 2",
      ].map((sql) => region.connection.prepare(sql).raw().all().join("\n")),
      counts: region.store.rules.counts,
      user: storedUser(store.tableRows, "ann"),
      open: store
        .markedKeys(CONFLICT_MARKS, "", 1_000)
        .flatMap((key) => openConflictsOf(key, session))
        .sort(byId),
      closed: region.meta.closed,
    };
  }
}

function randomWrite(
  random: SeededRandom,
  step: number,
  theme: (typeof THEMES)[number] | undefined,
): (region: Region) => void {
  const kind = random.below(16);
  const users = encodeUserCommand(userOperations(random));
  if (kind === 0) return (region) => region.apply(users);
  if (kind === 1) {
    return (region) => {
      const [first] = region
        .conflicts()
        .filter(({ field }) => field === "life")
        .sort(byId);
      if (first !== undefined) region.resolve(first, region.name);
    };
  }
  const increment = [{ op: "increment_node", id: "a", property: "n", by: step }] as const;
  const operations =
    kind < 7 ? schemaOperations(random) : kind < 9 ? increment : randomOperations(random);
  const request = theme !== undefined && kind > 3 ? random.pick(theme(random)) : { operations };
  return (region) => region.execute(request, idsOfStep(step));
}

function idsOfStep(step: number) {
  let id = 10 ** 15 + 1_000 * step;
  return { context: { newId: () => String(++id) } };
}

/** @returns the kinds of conflict that were compared */
async function run(seed: number): Promise<readonly string[]> {
  const random = seededRandom(`state-join/${seed}`);
  const count = 2 + random.below(2);
  const strategy = random.pick(STRATEGIES);
  const theme = random.chance(1, 2) ? random.pick(THEMES) : undefined;
  // The change that recreates an entity depends on whether its tombstone is still there. If the
  // subjects collect tombstones, the oracles therefore apply their changes instead of writing too.
  const collects = seed % 2 === 1;
  const subjects = openRegions(count, strategy);
  const names = subjects.map(({ name }) => name);
  const all = subjects.map(
    (one) => new Twins(one, new Region(collects ? OBSERVER : one.name, names, strategy)),
  );
  const kinds: string[] = [];
  Object.assign(REGION_LIMITS, { mergeEntitiesMax: random.pick([1, 10_000]) });
  const heal = async (): Promise<void> => {
    const [hub, ...rest] = all as [Twins, ...Twins[]];
    for (const [to, from] of [
      ...rest.map((one) => [hub, one] as const),
      ...rest.map((one) => [one, hub] as const),
    ]) {
      await to.stage(from);
      to.merge();
      kinds.push(...to.check(all, `seed ${seed}, healing`));
    }
  };
  for (const [at, request] of SETUP.entries())
    all[0]?.write((one) => one.execute(request, idsOfStep(STEPS + at)));
  await heal();
  for (let step = 0; step < STEPS; step += 1) {
    const twins = random.pick(all);
    const other = random.pick(all.filter((one) => one !== twins));
    const wallMs = 2_000_000 + 10 * step + random.below(50);
    for (const one of all.flatMap(({ subject, oracle }) => [subject, oracle])) one.wallMs = wallMs;
    const kind = random.below(12);
    if (kind < 6) twins.write(randomWrite(random, step, theme));
    else if (kind < 8) await twins.stage(other);
    else if (kind < 10) twins.merge();
    else twins.subject.pull(other.subject);
    if (kind >= 10 && collects) twins.subject.collect();
    if (kind >= 8) kinds.push(...twins.check(all, `seed ${seed}, step ${step}`));
  }
  await heal();
  for (const { subject, oracle, changes } of all) {
    for (const one of all)
      expect(one.subject.meta.have.get(subject.name) ?? 0).toBe(changes.length);
    subject.connection.close();
    oracle.connection.close();
  }
  return kinds;
}

test("MR-70 merging states gives the content and conflicts of delivering every change", async () => {
  const limits = { ...REGION_LIMITS };
  onTestFinished(() => void Object.assign(REGION_LIMITS, limits));
  const first = Number(process.env.SIM_SEED ?? 0);
  const kinds = new Set<string>();
  // Fewer seeds do not produce every kind of conflict.
  const count = Math.max(12, runsOf(96));
  for (let seed = first; seed < first + count; seed += 1)
    for (const kind of await run(seed)) kinds.add(kind);
  // The replay of a few seeds cannot produce every kind.
  if (process.env.SIM_SEED !== undefined) return;
  expect([...kinds]).toEqual(
    expect.arrayContaining([
      "value",
      "update_delete",
      "edge_end",
      "increment",
      expect.stringMatching(/violation/),
    ]),
  );
});

test("MR-70 a merge lists a voucher that both regions have redeemed", async () => {
  const oracles = openRegions(2, "manual");
  const all = openRegions(2, "manual").map((one, at) => new Twins(one, oracles[at] as Region));
  const [eu, us] = all as [Twins, Twins];
  const create = "CREATE (:Voucher {worth: 10}), (:Account {n: 0})";
  eu.write((one) => one.execute({ cypher: create }, idsOfStep(0)));
  us.subject.pull(eu.subject);
  us.check(all, "before");
  const cypher = "MATCH (v:Voucher), (a:Account) SET a.n = a.n + v.worth DELETE v";
  for (const twins of all) twins.write((one) => one.execute({ cypher }));
  await eu.stage(us);
  await us.stage(eu);
  for (const twins of all) {
    twins.merge();
    twins.check(all, "after");
    expect(twins.subject.conflicts()).toMatchObject([{ field: "consumed" }]);
  }
});
