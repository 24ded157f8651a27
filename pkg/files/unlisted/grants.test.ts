import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { grantsOf } from "./grants.ts";
import { writePolicy } from "./policy.ts";
import { UnlistedTree } from "./tree.ts";

function machine(listed: string[], local: string[], temporary = "tmp") {
  const base = realpathSync(mkdtempSync(path.join(tmpdir(), "grants-")));
  onTestFinished(() => rmSync(base, { recursive: true }));
  const at = (name: string) => path.join(base, name);
  const write = (name: string, text = "") => {
    mkdirSync(path.dirname(at(name)), { recursive: true });
    writeFileSync(at(name), text);
  };
  for (const name of ["app/data/a", "app/key", "logs/app.log", "home/a", "tmp/a"]) write(name);
  write("logs/cache.db", "SQLite format 3\0");
  const settings = {
    ...{ directory: at("app"), home: at("home"), listed, local, ownPaths: [] },
    ...{ dataDir: at("node"), replicationDir: at("node/replication") },
    localByDefault: [at(temporary), at("home/.cache"), at("home/.yarn")],
  };
  const show = (files: Iterable<string>) =>
    [...files]
      .map((one) => path.relative(base, one))
      .sort()
      .join();
  return {
    at,
    write,
    show,
    settings,
    policy: writePolicy(settings, { canList: true, mode: "raft" }),
  };
}

it.each<[listed: string[], local: string[], opened: string]>([
  [["data"], [], ""],
  [["key"], [], "app"],
  [["missing/data"], [], "app"],
  [["../home/.flows"], [], "home"],
  [["data"], ["*.log"], "app"],
  [["data"], ["data/*.log", "data/missing"], ""],
  [["data"], ["../logs/app.log"], ""],
  [["data"], ["../logs/cache.db"], "logs"],
  [["data"], ["../logs/*.log"], "logs"],
])("WR-4 the list %j with the local paths %j opens '%s'", (listed, local, opened) => {
  const { policy, show } = machine(listed, local);
  expect(show(grantsOf(policy).opened)).toBe(opened);
});

it("WR-4 creates or drops a missing default, and opens a home inside a local directory", () => {
  const { policy, show } = machine(["data"], []);
  const { granted, pinned } = grantsOf(policy);
  expect(show(granted)).toBe("app/data,home/.cache,node/replicated-files/unlisted.jsonl,tmp");
  expect(show(pinned)).toBe("app/data,home/.cache,tmp");
  const inside = machine(["data"], [], ".");
  expect(inside.show(grantsOf(inside.policy).opened)).toBe("app,home");
});

it("takes a directory for a node's by its identity, and not by a lock", () => {
  const { at, write, show, settings } = machine(["data"], []);
  for (const name of ["_users/LOCK", "n2/LOCK", "n2/graph.db", ".git/HEAD"]) write(`app/${name}`);
  write("app/_users/node.json", "{}");
  write("app/n2/replication/node.json", JSON.stringify({ nodeId: "n2", diskId: "1" }));
  expect(show(new UnlistedTree(settings).files(at("app")))).toBe(
    "app/_users/LOCK,app/_users/node.json,app/key",
  );
});
