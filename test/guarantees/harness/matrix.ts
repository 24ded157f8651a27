import { afterAll, describe, it } from "vitest";
import { MODES, type Mode } from "../../../pkg/replication/replicator.ts";
import { requires } from "../../harness/prerequisites.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { GUARANTEES } from "../cases/index.ts";
import type { Driver } from "../drivers/driver.ts";
import { DRIVERS } from "../drivers/index.ts";
import { Cluster } from "./cluster.ts";
import type { Guarantee, Layout, Setup } from "./guarantee.ts";

export interface Cell {
  /** `DRIVER/MODE/TOPIC`. */
  readonly path: string;
  readonly driver: Driver;
  readonly mode: Layout;
  readonly guarantee: Guarantee;
  readonly isInCi: boolean;
}

/** The modes of each driver in CI. A guarantee that lacks the first one runs in `raft`, or in its only mode. */
const CI_MODES: Readonly<Record<string, readonly [Mode, ...Mode[]]>> = {
  graph: ["multi_region"],
  replicator: ["ha_standby"],
  defined: ["ha_standby", "standalone"],
  hrana: ["ha_standby", "raft"],
  sqlite: ["raft"],
  "sqlite-run-no-pipes": ["ha_standby"],
  own: ["raft", "standalone"],
  ledger: ["raft"],
};

const CI_PRIMARY_REGION = /^sqlite\/.*\/request-ids$/;

/** `ledger` runs the same state machine in this mode, and these topics do not use its descriptor. */
export const REPEATS_LEDGER =
  /^own\/raft\/(options|request-ids|reads|errors|lifecycle|format-level|stall|verification|secrets)$/;

/** The declared reason why a driver's kind does not run in a mode; undefined if it does. */
export const unsupportedMode = ({ kind }: Driver, mode: Mode): string | undefined =>
  (kind.unsupported as Partial<Record<Mode, string>>)[mode];

export function cellsOf(driver: Driver, topic: string, guarantee: Guarantee): readonly Cell[] {
  const modes = (guarantee.modes ?? MODES).filter((mode) => !unsupportedMode(driver, mode));
  const [preferred, ...more] = CI_MODES[driver.name] ?? ["raft"];
  const fallback = modes.length === 1 ? modes[0] : "raft";
  const inCi = [modes.includes(preferred) ? preferred : fallback, ...more];
  const layouts: readonly Layout[] = modes.includes("raft") ? [...modes, "primary_region"] : modes;
  return layouts.map((mode) => {
    const path = `${driver.name}/${mode}/${topic}`;
    const isInCi =
      mode === "primary_region"
        ? CI_PRIMARY_REGION.test(path)
        : inCi.includes(mode) && !REPEATS_LEDGER.test(path);
    return { path, driver, mode, guarantee, isInCi };
  });
}

export const CELLS: readonly Cell[] = DRIVERS.flatMap((driver) =>
  Object.entries(GUARANTEES).flatMap(([topic, guarantees]) =>
    guarantees.flatMap((guarantee) => cellsOf(driver, topic, guarantee)),
  ),
);

export function isSelected({ path, isInCi }: Cell): boolean {
  const pattern = process.env.GUARANTEES;
  return pattern === undefined ? repeated(isInCi, true) : new RegExp(pattern).test(path);
}

/** Defines a test for each cell of a driver. Those that are not selected count as skipped. */
export function testGuarantees(driver: Driver, all: readonly Cell[] = CELLS): void {
  for (const mode of [...MODES, "primary_region"]) {
    const cells = all.filter((cell) => cell.driver === driver && cell.mode === mode);
    for (const setup of new Set(cells.map(({ guarantee }) => guarantee.setup))) {
      const sharing = cells.filter(({ guarantee }) => guarantee.setup === setup);
      describe(mode, () => testOnOneCluster(sharing, setup));
    }
  }
}

const NOT_SELECTED = {
  skip: true,
  meta: { skipReason: "a further guarantee cell: needs TEST_SCALE=release or GUARANTEES" },
};

function testOnOneCluster(cells: readonly Cell[], setup: Setup): void {
  const prerequisites = setup.volumeMib === undefined ? {} : requires("namespaces");
  let cluster: Cluster | undefined;
  afterAll(() => cluster?.destroy());
  for (const cell of cells) {
    const options = isSelected(cell) ? prerequisites : NOT_SELECTED;
    it(`${cell.guarantee.title} (${cell.path})`, options, async ({ onTestFailed }) => {
      onTestFailed(async () => {
        process.stderr.write(`${cell.path}: ${cell.guarantee.title}\n${cluster?.logs()}\n`);
        await cluster?.destroy();
        cluster = undefined;
      });
      if (cluster === undefined) {
        cluster = new Cluster(cell.driver, cell.mode, setup);
        await cluster.bootstrap();
      }
      await check(cell.guarantee, cluster);
      await cluster.endCase();
    });
  }
}

function check({ needs, run }: Guarantee, cluster: Cluster): Promise<void> {
  const reason = needs && cluster.driver.kind.unsupported[needs.capability];
  return needs && reason !== undefined ? needs.refused(cluster, reason) : run(cluster);
}
