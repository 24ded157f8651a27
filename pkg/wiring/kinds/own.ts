import type { Awaitable } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { isPlainName } from "../../data-dir/identity.ts";
import { isNodeFile, ROOTS } from "../../data-dir/node-files.ts";
import { BUILT_IN_KINDS, STORED_OWN, storedKind } from "../../data-dir/stored-kinds.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { StateKindDescriptor } from "../../replication/ports/state-kind.ts";
import {
  NO_CONFLICT_RESOLUTION,
  NO_PRECONDITIONS,
  NO_SNAPSHOT_FILES,
  type OfflineAccess,
  type StateKind,
} from "./state-kind.ts";

const isFreeName = (name: unknown): boolean =>
  isPlainName(name) && !BUILT_IN_KINDS.some((kind) => [kind.name, kind.regionName].includes(name));

const isFreeFile = (name: unknown): boolean =>
  isPlainName(name) &&
  name !== "replication" &&
  !ROOTS.some((root) => isNodeFile(root, name, STORED_OWN));

const MEMBERS: Readonly<Record<string, readonly [string, (value: unknown) => boolean]>> = {
  name: ["letters, digits, dots, dashes or underscores, and no built-in kind's name", isFreeName],
  description: ["a string", (value) => typeof value === "string"],
  files: [
    "a list of names in the data directory, without slashes and without the node's own files",
    (value) => Array.isArray(value) && value.every(isFreeFile),
  ],
  commandRules: ["the URL object of a module", (value) => typeof Object(value).href === "string"],
  openOffline: ["a function", (value) => typeof value === "function"],
};

/**
 * The kind of an application's own `StateMachine`.
 * @throws ReplicationError `INVALID` for an invalid descriptor
 */
export function ownKind(descriptor: StateKindDescriptor): StateKind {
  for (const [member, value] of Object.entries(descriptor)) checkMember(member, value);
  const { name = STORED_OWN.name, description, files, commandRules: url } = descriptor;
  const open = descriptor.openOffline?.bind(descriptor);
  return {
    ...storedKind(name),
    files: files ?? [],
    ...(description !== undefined && { description }),
    declaredFiles: files,
    unsupported: {
      multi_region: NO_CONFLICT_RESOLUTION,
      snapshotSettings: NO_SNAPSHOT_FILES,
      salvageReplay: NO_PRECONDITIONS,
      ...(!url && { lowDiskDeletes: "its commands are opaque without stateKind.commandRules" }),
      ...(!open && { offline: "only the application can open it, through stateKind.openOffline" }),
    },
    runsUserCode: true,
    canBePreloaded: true,
    hasIncrementalDigest: false,
    commandRules: url && { url: () => url, load: () => import(url.href) },
    ...(open && { offline: async () => offlineAccess(open) }),
  };
}

/** A state machine that has no descriptor. */
export const OWN_KIND: StateKind = ownKind({});

function checkMember(member: string, value: unknown): void {
  const [expected, isValid] = MEMBERS[member] ?? [];
  if (value === undefined || isValid?.(value)) return;
  const field = `stateKind.${member}`;
  const problem = expected
    ? `must be ${expected}`
    : `is not one of ${Object.keys(MEMBERS).join(", ")}`;
  throw new ReplicationError("INVALID", `${field} ${problem}`, { field });
}

/** An exception of the application must not be reported as a bug in `nornicctl`. */
async function callApplication<T>(name: string, call: () => Awaitable<T>): Promise<T> {
  try {
    return await call();
  } catch (cause) {
    const code = Object(cause).code === "STORAGE_DAMAGED" ? "STORAGE_DAMAGED" : "STORAGE_FAILED";
    throw new StateMachineError(code, `${name}() threw: ${messageOf(cause)}`, { cause });
  }
}

function offlineAccess(open: NonNullable<StateKindDescriptor["openOffline"]>): OfflineAccess {
  return {
    async withState({ dataDir }, use) {
      const state = await callApplication("stateKind.openOffline", () => open({ dataDir }));
      try {
        const snapshot = () => callApplication("snapshot", () => state.snapshot());
        return await use({ snapshot, content: state.content });
      } finally {
        await state.close();
      }
    },
  };
}
