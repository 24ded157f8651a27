import { readFileSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { MODES } from "../../pkg/replication/replicator.ts";
import type { Capability } from "../../pkg/wiring/kinds/state-kind.ts";
import { testDirectory } from "../harness/access.ts";
import { GUARANTEES } from "./cases/index.ts";
import { transactions } from "./cases/transactions.ts";
import { defined } from "./drivers/defined.ts";
import { graph } from "./drivers/graph.ts";
import { hrana } from "./drivers/hrana.ts";
import { DRIVERS } from "./drivers/index.ts";
import { ledger, own } from "./drivers/own.ts";
import { sqlite } from "./drivers/sqlite.ts";
import { sqliteDrivers } from "./drivers/sqlite-drivers.ts";
import { underRun, underRunWithoutPipes } from "./drivers/sqlite-run.ts";
import { CELLS, cellsOf, isSelected, REPEATS_LEDGER, unsupportedMode } from "./harness/matrix.ts";
import { TestNode } from "./harness/node.ts";
import { expectRefusal, raftSettings } from "./harness/steps.ts";

const ALL = Object.values(GUARANTEES).flat();
const IN_CI = CELLS.filter(({ isInCi, mode }) => isInCi && mode !== "primary_region");

it.each(DRIVERS)(
  "CI runs every guarantee for $name in a replicated mode, if it has one",
  (driver) => {
    const cells = CELLS.filter(
      (cell) =>
        cell.driver === driver &&
        (IN_CI.includes(cell) || REPEATS_LEDGER.test(cell.path)) &&
        (cell.mode !== "standalone" || cell.guarantee.modes?.length === 1),
    );
    expect(cells.map(({ guarantee }) => guarantee.title)).toEqual(ALL.map(({ title }) => title));
    const file = new URL(`./${driver.name}.test.ts`, import.meta.url);
    expect(readFileSync(file, "utf8")).toContain(`testGuarantees(${driver.name})`);
  },
);

it("CI runs the cell of ledger for each one that it leaves out as a repetition", () => {
  const ofLedger = IN_CI.filter(({ driver, mode }) => driver === ledger && mode === "raft");
  for (const { guarantee } of CELLS.filter(({ path }) => REPEATS_LEDGER.test(path)))
    expect(ofLedger.map((cell) => cell.guarantee)).toContain(guarantee);
});

it("CI runs every guarantee in each of its modes", () => {
  for (const guarantee of ALL) {
    const modes = IN_CI.filter((cell) => cell.guarantee === guarantee).map(({ mode }) => mode);
    expect(new Set(modes), guarantee.title).toEqual(new Set(guarantee.modes ?? MODES));
  }
});

it("the variable GUARANTEES, if set, selects a cell", () => {
  const ofClients = Object.entries({ ...GUARANTEES, transactions }).flatMap(([topic, all]) =>
    all.flatMap((one) =>
      [hrana, sqliteDrivers, underRun, underRunWithoutPipes].flatMap((client) =>
        cellsOf(client, topic, one),
      ),
    ),
  );
  expect([...CELLS, ...ofClients].some(isSelected)).toBe(true);
});

for (const driver of DRIVERS) {
  for (const mode of MODES.filter((one) => unsupportedMode(driver, one))) {
    it(`${driver.name} refuses ${mode} with the declared reason, and stores nothing`, async () => {
      const env = { ...(await raftSettings({ mode })), NORNICDB_DATA_DIR: testDirectory() };
      const node = new TestNode(driver, env);
      await expectRefusal(node.start(), "INVALID", unsupportedMode(driver, mode));
      expect(node.files().filter((file) => !/^(LOCK|start-failure\.json$)/.test(file))).toEqual([]);
    });
  }
}

const PAGE = new URL("../../docs/reference/compatibility.md", import.meta.url);
const GENERATED = /(?<=<!-- kinds: generated, do not edit -->\n).*(?=<!-- end of kinds -->)/s;

const COLUMNS = {
  graph,
  "`defineStateMachine`": defined,
  SQLite: sqlite,
  "own `StateMachine`": own,
  "with a full `stateKind`": ledger,
};

const ROWS: readonly (readonly [label: string, capability?: Capability])[] = [
  ["`standalone`, `ha_standby`, `raft`, `multi_region` with a primary region"],
  ["`multi_region`, active-active", "multi_region"],
  ["Join, `rejoin`, `reseed`, `verify`"],
  ["Snapshots, continuous backup, restore"],
  ["Deletes on a nearly full disk", "lowDiskDeletes"],
  ["`snapshot save --offline`, `damage`", "offline"],
  ["`salvage list`, `show`, `discard`"],
  ["`salvage replay`", "salvageReplay"],
  ["`skip-entry`", "skipEntry"],
  ["`snapshot_interval`, `snapshot_retain`", "snapshotSettings"],
];

function renderTable(): string {
  const reasons: string[] = [];
  const cellOf = (reason: string | undefined): string => {
    if (reason === undefined) return "yes";
    if (!reasons.includes(reason)) reasons.push(reason);
    return `no (${reasons.indexOf(reason) + 1})`;
  };
  const header = ["mode or operation", ...Object.keys(COLUMNS)];
  const rows = ROWS.map(([label, capability]) => [
    label,
    ...Object.values(COLUMNS).map(({ kind }) => cellOf(capability && kind.unsupported[capability])),
  ]);
  const lineOf = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const notes = reasons.map((text, at) => `${at + 1}. ${text[0]?.toUpperCase()}${text.slice(1)}.`);
  const rule = `${"|---".repeat(header.length)}|`;
  return ["", lineOf(header), rule, ...rows.map(lineOf), "", ...notes, "", ""].join("\n");
}

it("whatever a kind declares unsupported has a row in the manual and a test of its refusal", () => {
  for (const capability of DRIVERS.flatMap(({ kind }) => Object.keys(kind.unsupported))) {
    expect(ROWS.map(([, name]) => name)).toContain(capability);
    expect([...MODES, ...ALL.map(({ needs }) => needs?.capability)]).toContain(capability);
  }
});

it("docs/reference/compatibility.md is up to date; UPDATE=1 regenerates it", () => {
  const page = readFileSync(PAGE, "utf8");
  if (process.env.UPDATE === "1") writeFileSync(PAGE, page.replace(GENERATED, renderTable));
  else expect(GENERATED.exec(page)?.[0]).toBe(renderTable());
});
