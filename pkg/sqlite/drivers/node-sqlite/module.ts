import { existsSync } from "node:fs";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { AdapterFile } from "../adapter/database.ts";
import { restoreRefused } from "../copies.ts";
import type { NodeOf } from "../node.ts";
import { NodeDatabase } from "./database.ts";
import {
  type Facade,
  facadeOf,
  IMPLEMENTATION,
  type Methods,
  type NodeSqlite,
  type Replicator,
} from "./facade.ts";
import { Original, optionsReadBy, sqliteError } from "./original.ts";
import type { NodeStatement } from "./statement.ts";

const DEFAULT_BACKUP_PAGES = 100;
const TYPE = Symbol.for("sqlite-type");

/** Serves the replicated file for the classes of `nodeSqliteExports`. */
export function nodeSqliteReplicator(nodeOf: NodeOf, real: NodeSqlite): Replicator {
  const original = new Original(real);
  const statementPrototype = facadeOf(real.StatementSync.prototype);
  forward(statementPrototype, ["sourceSQL", "expandedSQL"]);
  const expose = (statement: NodeStatement): object =>
    Object.defineProperty(Object.create(statementPrototype), IMPLEMENTATION, { value: statement });

  function open(self: Facade, [location, ...rest]: readonly unknown[]): boolean {
    const name = nameOf(location);
    const file = name === undefined ? undefined : new AdapterFile(name, nodeOf, sqliteError);
    if (!file?.isReplicated) return false;
    const openTwin = (options: unknown) => new real.DatabaseSync(":memory:", options);
    const deps = { self, file, path: pathOf(name as string), original, openTwin, expose };
    const database = new NodeDatabase(deps, rest.length === 0 ? {} : rest[0]);
    Object.defineProperty(self, IMPLEMENTATION, { value: database });
    forward(self, Object.keys(database.twin));
    if (TYPE in database.twin) Reflect.set(self, TYPE, database.twin[TYPE]);
    return true;
  }

  function backup(args: readonly unknown[]): Promise<number> {
    const [source, destination, ...rest] = args;
    const run = real.backup as NonNullable<NodeSqlite["backup"]>;
    const database = (Object(source) as Facade)[IMPLEMENTATION];
    const name = nameOf(destination);
    const file = new AdapterFile(name ?? "", (one) => nodeOf(one, true), sqliteError);
    if (file.isReplicated) return Promise.reject(file.toError(restoreRefused()));
    if (!(database instanceof NodeDatabase)) return run(...args);
    if (name === undefined || !existsSync(path.dirname(pathOf(name))))
      return run(database.twin, destination, ...rest);
    // The original validates the call as it copies the empty twin.
    let validated: unknown;
    const options = optionsReadBy(rest.length === 0 ? {} : rest[0], (one) => {
      validated = run(database.twin, ":memory:", one);
    });
    const { source: schema = "main", target = "main", rate = DEFAULT_BACKUP_PAGES } = options;
    const progress = (step: { totalPages: number; remainingPages: number }): number => {
      // better-sqlite3 also reports before the first page.
      if (step.remainingPages < step.totalPages) (options.progress as Methods[string])?.(step);
      return Number(rate) > 0 ? Number(rate) : 2 ** 31 - 1;
    };
    return Promise.resolve(validated).then(async () => {
      if (schema !== "main" || target !== "main") file.refuse("a backup of temp", "copy main");
      return (await database.opened.driver.backup(pathOf(name), { progress })).totalPages;
    });
  }

  return { open, backup };
}

/** Defines getters that read the implementation, which refuses a property that it lacks. */
function forward(target: object, names: readonly string[]): void {
  for (const name of names) {
    function get(this: Required<Facade>): unknown {
      const own = this[IMPLEMENTATION];
      return name in own ? Reflect.get(own, name) : own.refuse(name);
    }
    Object.defineProperty(target, name, { get, enumerable: true });
  }
}

/** @returns undefined for an argument that the original rejects */
function nameOf(location: unknown): string | undefined {
  if (Object(location) === location && !(location instanceof Uint8Array)) {
    const { href } = location as { readonly href?: unknown };
    return typeof href === "string" && href.startsWith("file:") ? nameOf(href) : undefined;
  }
  const name = location instanceof Uint8Array ? Buffer.from(location).toString() : location;
  return typeof name === "string" && !name.includes("\0") ? name : undefined;
}

function pathOf(name: string): string {
  if (!name.startsWith("file:")) return path.resolve(name);
  return fileURLToPath(new URL(name, pathToFileURL(path.join(process.cwd(), path.sep))));
}
