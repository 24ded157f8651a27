import type { NodeId } from "../../base/index.ts";
import {
  type AnyReplicator,
  HaStandbyReplicator,
  MultiRegionReplicator,
  RaftReplicator,
  StandaloneReplicator,
} from "../../replication/client/index.ts";
import type { SnapshotReader } from "../../replication/ports/index.ts";
import type { Mode } from "../../replication/replicator.ts";
import type { NodeClient } from "./node-client.ts";
import { REPLICATOR } from "./protocol.ts";

const CLASSES = {
  standalone: StandaloneReplicator,
  ha_standby: HaStandbyReplicator,
  raft: RaftReplicator,
  multi_region: MultiRegionReplicator,
};

type Synchronous<T> = {
  [Name in keyof T]: T[Name] extends (...args: never[]) => infer Result
    ? Result extends Promise<unknown>
      ? never
      : Name
    : never;
}[keyof T];

/** An instance of the mode's class, whose methods run on the replicator in the node's thread. */
export function remoteReplicator(
  client: NodeClient,
  mode: Mode,
  shutdown: () => Promise<void>,
): AnyReplicator {
  const { prototype } = CLASSES[mode];
  const remote = Object.create(prototype);
  for (let from = prototype; from !== Object.prototype; from = Object.getPrototypeOf(from)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(from))) {
      if (typeof value === "function" && name !== "constructor")
        remote[name] = (...args: unknown[]) =>
          client.call(REPLICATOR, name, ...args.map(withInherited));
    }
  }
  // The type makes a new synchronous method fail to compile until it is listed here.
  const synchronous: Pick<AnyReplicator, Synchronous<AnyReplicator>> = {
    mode: () => mode,
    nodeId() {
      return (client.status.nodeId ?? client.callBlocking(REPLICATOR, "nodeId")) as NodeId;
    },
    isLeader: () => client.status.isLeader,
    leaderId: () => client.status.leaderId as NodeId | null,
    leaderAddr: () => client.status.leaderAddr,
    adminUrl: () => client.status.adminUrl,
    timelineOf: ({ index, term }) => client.callBlocking(REPLICATOR, "timelineOf", { index, term }),
    // Only active-active regions have conflicts.
    onConflict: () => () => {},
    onEvent(listener) {
      client.listeners.add(listener);
      return () => client.listeners.delete(listener);
    },
  };
  const snapshot = (options: unknown): Promise<SnapshotReader> => openSnapshot(client, options);
  return Object.assign(remote, synchronous, { kind: mode, shutdown, snapshot });
}

/** A structured clone would drop the options that an object inherits, such as the getters of its class. */
function withInherited(argument: unknown): unknown {
  if (Object.prototype.toString.call(argument) !== "[object Object]") return argument;
  const fields: Record<string, unknown> = { ...(argument as object) };
  let from: object | null = Object.getPrototypeOf(argument);
  for (; from && Object.getPrototypeOf(from); from = Object.getPrototypeOf(from)) {
    for (const name of Object.getOwnPropertyNames(from)) {
      const value: unknown = Reflect.get(argument as object, name);
      if (typeof value !== "function") fields[name] = value;
    }
  }
  return fields;
}

async function openSnapshot(client: NodeClient, options: unknown): Promise<SnapshotReader> {
  type Header = Pick<SnapshotReader, "position" | "sizeBytes">;
  const reader = client.create<Header>(REPLICATOR, "snapshot", withInherited(options));
  let closing: Promise<void> | undefined;
  return {
    ...(await reader.created),
    async *chunks() {
      const { id, created } = client.create(reader.id, "chunks");
      const next = (): Promise<IteratorResult<Uint8Array>> => client.call(id, "next");
      await created;
      try {
        for (let chunk = await next(); !chunk.done; chunk = await next()) yield chunk.value;
      } finally {
        await client.call(id, "return").finally(() => client.release(id));
      }
    },
    close() {
      closing ??= client.call<void>(reader.id, "close").finally(() => client.release(reader.id));
      return closing;
    },
  };
}
