import { expect, it } from "vitest";
import { type FileSettings, ListedPaths } from "./listed-paths.ts";

const SETTINGS: FileSettings = {
  directory: "/scratch/app",
  home: "/scratch/home",
  listed: ["data", "/volume/state", "queue.db"],
  local: [],
  dataDir: "/scratch/app/.nornic",
  replicationDir: "/scratch/app/.nornic/replication",
  ownPaths: [],
  localByDefault: ["/scratch", "/scratch/home/.cache"],
};

function classify(file: string, settings: Partial<FileSettings>): string {
  const paths = new ListedPaths({ ...SETTINGS, ...settings });
  const absolute = file.startsWith("/") ? file : `/scratch/app/${file}`;
  if (paths.isLeftOut(absolute)) return "local";
  return paths.isListed(absolute) ? "listed" : "unlisted";
}

it.each<[file: string, local: string[], expected: string]>([
  ["data/a", [], "listed"],
  ["data2/a", [], "unlisted"],
  ["queue.db-wal", [], "listed"],
  ["queue.db-journal", [], "listed"],
  ["queue.db.bak", [], "unlisted"],
  ["node_modules/.cache/a", [], "local"],
  ["data/node_modules/a/index.js", [], "listed"],
  ["/volume/state/node_modules/a", [], "listed"],
  ["/scratch/upload", [], "local"],
  ["key", [], "unlisted"],
  ["/scratch/home/.config/key", [], "unlisted"],
  ["/scratch/home/.cache/a", [], "local"],
  ["/volume/state/deep/a.log", ["*.log"], "listed"],
  ["data/000003.log", ["*.log"], "listed"],
  ["data/deep/a.log", ["data/*.log"], "local"],
  ["deep/a.log", ["./*.log"], "local"],
  ["/elsewhere/a.log", ["*.log"], "local"],
  ["data/a.log.1", ["*.log"], "listed"],
  ["data/logs/a", ["logs"], "listed"],
  ["data/a.log", ["./*.log"], "listed"],
  ["/volume/state/a.log", ["./*.log"], "listed"],
  ["key", ["app*"], "unlisted"],
  ["data/cache.db-wal", ["data/cache.db"], "local"],
  ...["/", "/*", "*"].flatMap((all): [string, string[], string][] => [
    ["key", [all], "local"],
    ["/elsewhere/a", [all], "local"],
    ["data/a", [all], "listed"],
    ["queue.db-wal", [all], "listed"],
  ]),
])("%s with the local paths %j is %s", (file, local, expected) => {
  expect(classify(file, { local })).toBe(expected);
});

it("a listed path inside a local one is replicated", () => {
  const listed = ["/scratch/state", "node_modules/app/data"];
  for (const root of listed) expect(classify(`${root}/a`, { listed })).toBe("listed");
});

it("a database below the working directory is local only by a setting", () => {
  const isUnlisted = (file: string, local: string[] = []) =>
    new ListedPaths({ ...SETTINGS, local }).isUnlisted(file, true);
  const installed = "/scratch/app/node_modules/a/a.db";
  expect([installed, "/scratch/a.db"].map((one) => isUnlisted(one))).toEqual([true, false]);
  expect(isUnlisted(installed, ["node_modules/a"])).toBe(false);
});
