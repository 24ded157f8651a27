import { NO_POSITION } from "../../../pkg/base/index.ts";
import type { Service } from "../../../pkg/database/service/index.ts";
import type { GraphNode, Operation, SqliteStorage } from "../../../pkg/storage/index.ts";

/**
 * Planted bugs in the operations that queries write to the log. The checks must detect each one.
 */
export const PLANTED_BUGS = [
  "versions not validated",
  "versions read at commit",
  "patch overwrites from a stale read",
  "touches dropped",
  "cached results dropped",
  "request ids dropped",
] as const;
/** `local locks` is no bug: version checks must suffice against writers that take no locks. */
export type PlantedBug = (typeof PLANTED_BUGS)[number] | "local locks";

/** Cluster-wide locks would hide a broken version check, so those bugs run with node-local locks. */
export function hasLocalLocks(bug: PlantedBug | undefined): boolean {
  return bug !== undefined && bug !== "cached results dropped" && bug !== "request ids dropped";
}

type Writer = Pick<Service, "write" | "beginUsers">;

export function withPlantedBug(
  service: Service,
  storage: SqliteStorage,
  bug: PlantedBug | undefined,
): Writer {
  if (bug === undefined || bug === "local locks") return service;
  return {
    beginUsers: (actor, options) => service.beginUsers(actor, options),
    write: async (operations, options) => {
      const given = operations as readonly Operation[];
      if (bug === "request ids dropped") {
        return service.write(given, { ...options, requestId: undefined });
      }
      return service.write(await applyBug(given, storage, bug), options);
    },
  };
}

async function applyBug(
  operations: readonly Operation[],
  storage: SqliteStorage,
  bug: Exclude<PlantedBug, "request ids dropped" | "local locks">,
): Promise<readonly Operation[]> {
  switch (bug) {
    case "touches dropped":
      return operations.map((one) =>
        one.op === "touch_node" ? { op: "patch_node", id: one.id, properties: {} } : one,
      );
    case "cached results dropped":
      return operations.map((one) => (one.op === "note" ? { ...one, text: "" } : one));
    case "versions not validated":
      return operations.map((one) => (isGuarded(one) ? withoutGuard(one) : one));
    case "versions read at commit":
      return Promise.all(operations.map((one) => guardedNow(one, storage)));
    case "patch overwrites from a stale read":
      return Promise.all(
        operations.map((one) => asFullOverwrite(one, (id) => earlierCopy(id, storage))),
      );
  }
}

const isGuarded = (one: Operation) => "if" in one && one.if !== undefined && "version" in one.if;

function withoutGuard(one: Operation): Operation {
  const { if: _, ...rest } = one as Extract<Operation, { readonly op: "patch_node" }>;
  return rest;
}

async function guardedNow(one: Operation, storage: SqliteStorage): Promise<Operation> {
  if (!isGuarded(one) || !("id" in one)) return one;
  const now = await storage.getNode(one.id, NO_POSITION);
  return now === undefined ? one : ({ ...one, if: { version: now.version } } as Operation);
}

const copies = new WeakMap<SqliteStorage, Map<string, GraphNode | undefined>>();

/** The node as it was when the previous write of it was submitted. */
async function earlierCopy(id: string, storage: SqliteStorage): Promise<GraphNode | undefined> {
  const known = copies.get(storage) ?? new Map<string, GraphNode | undefined>();
  copies.set(storage, known);
  const earlier = known.get(id);
  known.set(id, await storage.getNode(id, NO_POSITION));
  return earlier;
}

async function asFullOverwrite(
  one: Operation,
  read: (id: string) => Promise<GraphNode | undefined>,
): Promise<Operation> {
  if (one.op !== "patch_node" || one.properties === undefined) return one;
  const now = await read(one.id);
  if (now === undefined) return one;
  const properties = { ...now.properties, ...one.properties };
  const { id, if: guard } = one;
  const put = { op: "put_node" as const, id, labels: one.labels ?? now.labels, properties };
  return guard === undefined ? put : { ...put, if: guard };
}
