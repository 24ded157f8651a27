import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { BACKUP_LIMITS } from "../../pkg/backup/limits.ts";
import { MODES } from "../../pkg/replication/replicator.ts";
import { ENTRY_LIMITS } from "../../pkg/sqlite/limits.ts";
import { MACHINE_LIMITS } from "../../pkg/state-machine/limits.ts";
import { REGION_LIMITS } from "../../pkg/storage/crdt/limits.ts";
import { STORAGE_LIMITS } from "../../pkg/storage/limits.ts";
import { OBJECT_LIMITS } from "../../pkg/storage/objects/limits.ts";
import { NORNICCTL, NORNICD, ROOT } from "../harness/nornicd.ts";
import { runNode } from "../harness/run-program.ts";
import { anchors, commandTexts } from "../harness/runbooks/markdown.ts";
import { run } from "../support/nornicctl.ts";

const read = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");

function files(folder: string, pattern: RegExp): string[] {
  return readdirSync(path.join(ROOT, folder), { recursive: true, encoding: "utf8" })
    .map((name) => `${folder}/${name}`)
    .filter((name) => pattern.test(name))
    .sort();
}

const pages = [
  "README.md",
  "CHANGELOG.md",
  ...files("pkg", /\.md$/),
  ...files("cmd", /\.md$/),
  ...files("test", /\.md$/),
  ...files("docs", /\.md$/),
  ...files("examples", /\.md$/),
];
const rows = (page: string): string[][] =>
  [...read(page).matchAll(/^\| (?!---)(.+) \|$/gm)].map(([, cells]) =>
    (cells as string).split(" | ").map((cell) => cell.trim()),
  );

describe("pages", () => {
  it.each(pages)("%s: has no broken links", (page) => {
    const text = read(page).replace(/^```[\s\S]*?^```/gm, "");
    const broken: string[] = [];
    for (const [, target] of text.matchAll(/\]\(([^)\s]+)\)/g)) {
      const [file, anchor] = (target as string).split("#") as [string, string?];
      if (/^[a-z]+:/.test(file)) continue;
      const at = file === "" ? page : path.join(path.dirname(page), file);
      const isValid =
        existsSync(path.join(ROOT, at)) && (anchor === undefined || anchors(read(at)).has(anchor));
      if (!isValid) broken.push(target as string);
    }
    expect(broken).toEqual([]);
  });

  it("every npm script that a page names exists", () => {
    const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
    const unknown = pages.flatMap((page) =>
      commandTexts(read(page)).flatMap((text) =>
        [...text.matchAll(/\bnpm (?:run (?:--silent )?([\w:-]+)|(start|test)\b)/g)]
          .map((found) => found[1] ?? (found[2] as string))
          .filter((name) => !Object.hasOwn(scripts, name))
          .map((name) => `${page}: npm run ${name}`),
      ),
    );
    expect(unknown).toEqual([]);
  });

  it("every subcommand of nornicd and nornicctl that a page names exists", async () => {
    const used = new Map<string, Set<string>>();
    const invocation = /\b(nornicctl|nornicd|npm start)(?: --)? ((?:[a-z]+)(?: [a-z]+)?)/g;
    for (const page of pages) {
      for (const text of commandTexts(read(page))) {
        for (const [, program, words] of text.matchAll(invocation)) {
          const name = program === "nornicctl" ? "nornicctl" : "nornicd";
          used.set(name, (used.get(name) ?? new Set()).add(words as string));
        }
      }
    }
    const unknown: string[] = [];
    for (const [name, all] of used) {
      const program = name === "nornicctl" ? NORNICCTL : NORNICD;
      const known = await subcommands(program, []);
      for (const words of all) {
        const [first, second] = words.split(" ") as [string, string?];
        if (!known.has(first)) unknown.push(`${name} ${first}`);
        else if (second !== undefined) {
          const below = await subcommands(program, [first]);
          if (below.size > 0 && !below.has(second)) unknown.push(`${name} ${words}`);
        }
      }
    }
    expect(used.size).toBe(2);
    expect(unknown).toEqual([]);
  });
});

it("nornicd --help names every mode", async () => {
  const { out } = await runNode([NORNICD, "--help"]);
  const [, shown = ""] = /--mode <mode> +([^(]+)/.exec(out) ?? [];
  expect(shown.match(/\w+/g)?.filter((word) => word !== "or")).toEqual([...MODES]);
});

/** The commands that a program's help lists. */
async function subcommands(
  program: string,
  below: readonly string[],
): Promise<ReadonlySet<string>> {
  const args = [...below, "--help"];
  const { out } = await (program === NORNICCTL ? run(args) : runNode([program, ...args]));
  const [, list = ""] = out.split(/^Options:$/m);
  const names = [...list.matchAll(/^ {2}(\w+)/gm)].map(([, name]) => name as string);
  return new Set(names.filter((name) => name !== "help"));
}

describe("docs/reference/events-and-metrics.md", () => {
  const sources = [...files("pkg", /\.ts$/), ...files("cmd", /\.ts$/)]
    .filter((file) => !file.endsWith(".test.ts"))
    .map(read)
    .join("\n");

  it("names only log events that the program writes", () => {
    const events = rows("docs/reference/events-and-metrics.md")
      .filter(([level]) => level === "error" || level === "warn")
      .flatMap(([, names]) => [...(names as string).matchAll(/`(\w+)`/g)].map(([, name]) => name));
    expect(events.length).toBeGreaterThan(10);
    expect(events.filter((name) => !sources.includes(`"${name}"`))).toEqual([]);
  });

  it("or another page explains every warning and error that the program logs", () => {
    const manual = files("docs", /\.md$/).map(read).join("\n");
    const logged = [...sources.matchAll(/log\(\s*"(?:warn|error)",\s*"(\w+)"/g)];
    expect(logged.length).toBeGreaterThan(50);
    const names = logged.map(([, name]) => name);
    expect(names.filter((name) => !manual.includes(`\`${name}\``))).toEqual([]);
  });
});

it.each([
  ["storage", STORAGE_LIMITS],
  ["storage/crdt", REGION_LIMITS],
  ["storage/objects", OBJECT_LIMITS],
  ["state-machine", MACHINE_LIMITS],
  ["sqlite", ENTRY_LIMITS],
  ["backup", BACKUP_LIMITS],
])("the limits of pkg/%s have the values that the format specifies", (folder, limits) => {
  const row = rows("docs/architecture/formats.md").find(
    ([file]) => file === `\`${folder}/limits.ts\``,
  );
  const shown = [...(row?.[1] ?? "").matchAll(/`(\w+)` ([\d,]+)/g)];
  const numbers = shown.map(([, name, value]) => [name, Number(value?.replaceAll(",", ""))]);
  expect(numbers).not.toEqual([]);
  expect(limits).toMatchObject(Object.fromEntries(numbers));
});

describe("test/failure-cases.md", () => {
  const page = "test/failure-cases.md";
  const CASES = 193;
  const tested = new Map<string, Set<string>>();
  for (const folder of ["pkg", "cmd", "test"]) {
    for (const file of files(folder, /\.test\.ts$|-contract\.ts$|\/mutations\.ts$/)) {
      for (const [, cases] of read(file).matchAll(/\(((?:FC-\d{3}(?:, )?)+)\)/g)) {
        for (const name of (cases as string).split(", ")) {
          tested.set(name, (tested.get(name) ?? new Set()).add(file));
        }
      }
    }
  }
  const shown = (name: string) => [...(tested.get(name) ?? [])].map((at) => `\`${at}\``).join(", ");

  it("lists every case once, with the tests that name it", () => {
    if (process.env.UPDATE === "1") {
      const line = /^\| (FC-\d{3}) \| (.+?) \| (.+) \|$/gm;
      const update = (whole: string, name: string, what: string) =>
        tested.has(name) ? `| ${name} | ${what} | ${shown(name)} |` : whole;
      writeFileSync(path.join(ROOT, page), read(page).replace(line, update));
    }
    const listed = rows(page).filter(([name]) => /^FC-\d{3}$/.test(name as string));
    const names = Array.from({ length: CASES }, (_, at) => `FC-${String(at + 1).padStart(3, "0")}`);
    expect(listed.map(([name]) => name)).toEqual(names);
    expect([...tested.keys()].filter((name) => !names.includes(name))).toEqual([]);
    for (const [name, , cell = ""] of listed) {
      const claimed = [...cell.matchAll(/`([\w./-]+\.ts)`/g)].map(([, file]) => file as string);
      const real = tested.get(name as string) ?? new Set();
      expect([name, claimed.length > 0]).toEqual([name, real.size > 0]);
      expect([name, claimed.filter((file) => !real.has(file))]).toEqual([name, []]);
      expect(cell.length).toBeGreaterThan(10);
    }
  });
});
