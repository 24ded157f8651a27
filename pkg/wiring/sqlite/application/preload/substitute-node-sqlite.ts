import { syncBuiltinESMExports } from "node:module";
import { guardBuiltIn } from "../../../../files/unlisted/guard-drivers.ts";
import {
  type NodeSqlite,
  nodeSqliteExports,
  type Replicator,
} from "../../../../sqlite/drivers/node-sqlite/facade.ts";
import { substitutes } from "./substitute-drivers.ts";

/** Replaces the exports of the built-in module, for `require`, `import` and `getBuiltinModule`. */
export function substituteNodeSqlite(): void {
  const exports = process.getBuiltinModule("node:sqlite") as unknown as NodeSqlite | undefined;
  if (exports === undefined) return;
  const guarded = guardBuiltIn(exports.DatabaseSync);
  const entries = Object.entries(exports).map(([name, value]) => [
    name,
    value === exports.DatabaseSync ? guarded : value,
  ]);
  const real: NodeSqlite = Object.fromEntries(entries);
  let replicator: Replicator | undefined;
  const replicatorOf = (): Replicator => {
    replicator ??= substitutes().forNodeSqlite(real);
    return replicator;
  };
  Object.assign(exports, nodeSqliteExports(real, replicatorOf));
  syncBuiltinESMExports();
}
