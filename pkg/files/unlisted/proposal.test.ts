import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { writePolicy } from "./policy.ts";
import { Proposal } from "./proposal.ts";

/** A name in parentheses no longer exists, and one in brackets belongs to the release. */
function propose(names: string, listed: string[] = []): string | undefined {
  const base = realpathSync(mkdtempSync(path.join(tmpdir(), "proposal-")));
  onTestFinished(() => rmSync(base, { recursive: true }));
  const [directory, home] = [path.join(base, "app"), path.join(base, "home")];
  const findings = names.split(" ").flatMap((name) => {
    const file = path.resolve(directory, name.replace(/[()[\]]/g, "").replace("~", home));
    mkdirSync(path.dirname(file), { recursive: true });
    if (!name.startsWith("(")) writeFileSync(file, "");
    const finding = {
      file,
      kind: "written",
      isDatabase: name.endsWith(".db"),
      atMs: Number.MAX_SAFE_INTEGER,
    } as const;
    return name.startsWith("[") ? [] : finding;
  });
  const dataDir = path.join(base, "node");
  const settings = { directory, home, listed, local: [], ownPaths: [], dataDir };
  const policy = writePolicy(
    { ...settings, replicationDir: dataDir },
    { canList: true, mode: "standalone" },
  );
  const remedy = new Proposal(policy, findings).remedy();
  const text = remedy.replaceAll(home, "~").replaceAll("NORNICDB_", "");
  const undecided = /written in (.*?), which/.exec(text)?.[1];
  return [/set (.*) on every/.exec(text)?.[1], undecided && `?${undecided}`]
    .filter(Boolean)
    .join(" ");
}

it.each([
  ["key uploads/2027/01/a.png", "FILES=key,uploads"],
  ["[public/index.html] public/uploads/a/b.png", "FILES=public/uploads"],
  ["[apps/web/package.json] apps/web/store/a", "FILES=apps/web/store"],
  ["[prisma/schema.prisma] prisma/dev.db", "FILES=prisma/dev.db"],
  ["[uploads/a.html] uploads/b/c.png", "FILES=uploads"],
  ["[src/main.js] src/state.json", "FILES=src/state.json"],
  [
    "~/.local/share/registry/storage/a/b ~/.config/registry/c",
    "FILES=~/.config/registry,~/.local/share/registry",
  ],
  ["[~/.flows/settings.js] ~/.flows/flows.json ~/.flows/node_modules/a/lib/b.js", "FILES=~/.flows"],
  [".data/a", "FILES=.data"],
  [".next/server/route-cache/a.html uploads/a", "FILES=uploads ?.next"],
  [".next/cache/images/a uploads/a", "FILES=uploads LOCAL_FILES=.next/cache"],
  [".next/standalone/sqlite.db", "FILES=.next/standalone/sqlite.db"],
  [
    ".next/standalone/sqlite.db .next/standalone/uploads/a",
    "FILES=.next/standalone/sqlite.db ?.next",
  ],
  ["node_modules/blog/blog.db", "FILES=node_modules/blog/blog.db"],
  ["data/a data/.cache/b", "FILES=data"],
  ["_users/LOCK _users/000003.log log.txt", "FILES=_users,log.txt"],
  ["server.js", "?server.js"],
  ["dist/main.js dist/logo.png", "?dist"],
  ["[dist/main.js] dist/uploads/a", "?dist"],
  [
    "state2.json (state2.json.4711) app.pid",
    "FILES=app.pid,state2.json LOCAL_FILES='./state2.json.*'",
  ],
  ["(upload-1.png)", "FILES=upload-1.png"],
])("proposes for %s: %s", (names, expected) => {
  expect(propose(names)).toBe(expected);
});

it("keeps the listed paths that no proposed one includes", () => {
  expect(propose("data/key", ["data/uploads", "other"])).toBe("FILES=other,data");
});
