import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { type CurrentRoute, clientsOf, unique } from "./route.ts";

export function cliFeatures(route: CurrentRoute): void {
  it("nornicctl: adds, changes and removes a user", async () => {
    const { ctl } = clientsOf(route());
    const name = unique("carl");
    await ctl(["user", "add", name, "--role", "read"], "first-password\n");
    await ctl(["user", "password", name], "second-password\n");
    await ctl(["user", "role", name, "--grant", "backup"]);
    for (const verb of ["suspend", "activate"]) await ctl(["user", verb, name]);
    expect(await ctl(["user", "list"])).toMatch(new RegExp(`${name} .*backup`));
    await ctl(["user", "remove", name]);
    expect(await ctl(["user", "list"])).not.toContain(name);
  });

  it("nornicctl: import, export, cypher, sql and snapshots", async () => {
    const { ctl } = clientsOf(route());
    const directory = testDirectory();
    const label = unique("City");
    const file = path.join(directory, "cities.csv");
    writeFileSync(file, `id:ID,name\n${label},Oslo\n`);
    await ctl(["import", "--nodes", `${label}=${file}`]);
    const exported = path.join(directory, "graph.jsonl");
    await ctl(["export", exported, "--consistency", "LEADER"]);
    expect(readFileSync(exported, "utf8")).toContain(label);
    expect(await ctl(["cypher", `MATCH (c:${label}) SET c.n = 1 RETURN c.name`])).toContain("Oslo");
    expect(await ctl(["sql", "--format", "plain", "SELECT 6 * 7"])).toBe("42\n");
    const snapshot = path.join(directory, "snapshot");
    await ctl(["snapshot", "save", snapshot]);
    await ctl(["snapshot", "info", snapshot]);
  });

  it.for([
    "status",
    "lag",
    "history",
    "explain leader",
    "member list",
    "upgrade status",
    "upgrade finish",
    "verify",
  ])("nornicctl %s", async (command) => {
    const json = await clientsOf(route()).ctl(["--json", ...command.split(" ")]);
    expect(JSON.parse(json)).not.toEqual({});
  });
}
