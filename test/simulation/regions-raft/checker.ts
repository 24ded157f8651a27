import type { JsonValue, RegionId } from "../../../pkg/base/index.ts";
import { canonicalText } from "../../../pkg/storage/canonical.ts";
import { parseChange } from "../../../pkg/storage/crdt/codec/change-codec.ts";
import { closedName } from "../../../pkg/storage/crdt/conflicts/closed-conflicts.ts";
import type { Image } from "../../../pkg/storage/crdt/conflicts/conflict-resolver.ts";
import type { Change, EntityChange } from "../../../pkg/storage/crdt/merge/change.ts";
import { compareHlc } from "../../../pkg/storage/crdt/merge/hlc.ts";
import { LARGEST } from "../regions/command-simulation.ts";
import { pureOutcome } from "../regions/pure-outcome.ts";
import { COUNTER } from "./clients.ts";
import type { RegionCluster } from "./region-cluster.ts";
import type { RegionNode } from "./region-node.ts";
import type { RegionSwarm } from "./swarm.ts";

interface EntityEvent {
  readonly change: Change;
  readonly entity: EntityChange;
}

/** Checks the surviving regions after all changes are delivered. Returns the violations. */
export function findProblems(
  swarm: RegionSwarm,
  clusters: readonly RegionCluster[],
): readonly string[] {
  const left = clusters.filter(({ isGone }) => !isGone);
  const changesByRegion = new Map(clusters.map(({ id, changes: texts }) => [id, texts] as const));
  const [first] = left;
  if (first === undefined) return [];
  const strategy = swarm.strategy === "resolver" ? { resolve: LARGEST } : swarm.strategy;
  const expected = JSON.stringify(pureOutcome(changesByRegion, first.have, strategy, [COUNTER]));
  const found: string[] = [];
  for (const cluster of left) {
    const digests = cluster.nodes.map(({ machine }) => JSON.stringify(machine.digest()));
    if (new Set(digests).size > 1) found.push(`nodes of ${cluster.id} differ`);
    for (const node of cluster.nodes) {
      const is = JSON.stringify(outcomeOf(node));
      if (is === expected) continue;
      found.push(`${cluster.id} is\n${is}\nand should be\n${expected}`);
      break;
    }
  }
  const changes = clusters.flatMap(({ id, changes: texts }) =>
    texts.slice(0, first.have.get(id) ?? 0).map((text) => parseChange(JSON.parse(text))),
  );
  found.push(...clockProblems(changes), ...missing(changes, first.nodes[0] as RegionNode));
  return found;
}

function outcomeOf({ machine }: RegionNode): unknown {
  return {
    graph: machine.graph(),
    schema: machine.schema(),
    conflicts: machine
      .conflicts()
      .map((conflict) => JSON.stringify(conflict))
      .sort(),
    closed: machine.region?.meta.closed.map(closedName),
  };
}

/** A region's HLC never goes back, despite leader changes and wall clock jumps. */
function clockProblems(changes: readonly Change[]): string[] {
  const last = new Map<RegionId, Change>();
  const found: string[] = [];
  for (const change of changes) {
    const before = last.get(change.origin);
    if (before !== undefined && compareHlc(change, before) <= 0) {
      found.push(`the clock of ${change.origin} went back at ${change.seq}`);
    }
    last.set(change.origin, change);
  }
  return found;
}

/** Finds lost writes: not superseded by a later write, not visible and not listed as a conflict. */
function missing(changes: readonly Change[], node: RegionNode): string[] {
  const byKey = new Map<string, EntityEvent[]>();
  for (const change of changes) {
    for (const entity of change.entities) {
      byKey.set(entity.key, [...(byKey.get(entity.key) ?? []), { change, entity }]);
    }
  }
  const open = node.machine.conflicts();
  // A value that several regions wrote is listed once.
  const isListed = (field: string, value: JsonValue | undefined, { change, entity }: EntityEvent) =>
    open.some((conflict) => {
      if (conflict.key !== entity.key || conflict.field !== field) return false;
      return [conflict.winner, ...conflict.losers].some(({ origin, seq, value: side }) => {
        return (origin === change.origin && seq === change.seq) || isSame(side, value);
      });
    });
  const hidden = new Set(open.flatMap(({ key, kind }) => (kind === "edge_end" ? [key] : [])));
  const found: string[] = [];
  for (const [key, all] of byKey) {
    const image = node.machine.image(key);
    for (const one of all) {
      const later = all.filter((other) => knows(other.change, one.change));
      const lost = fieldsOf(one, image).filter(({ field, value, isOver }) => {
        return !(later.some(isOver) || isListed(field, value, one));
      });
      const isSeen = image !== undefined || hidden.has(key);
      if (later.length === 0 && one.entity.existence !== isSeen && !isLifeListed(node, key)) {
        found.push(`${nameOf(one)} made ${key} ${one.entity.existence ? "" : "un"}seen in vain`);
      }
      if (image === undefined || !one.entity.existence) continue;
      for (const { field } of lost) found.push(`${nameOf(one)}: ${key}/${field} is lost`);
    }
  }
  return found;
}

interface Field {
  readonly field: string;
  readonly value?: JsonValue | undefined;
  /** Whether a later write supersedes the field. */
  readonly isOver: (later: EntityEvent) => boolean;
}

/** The fields of a write whose visible value differs from the written one. */
function fieldsOf({ entity }: EntityEvent, image: Image | undefined): readonly Field[] {
  const gone = (later: EntityEvent) => !later.entity.existence || later.entity.fresh === true;
  const fields: Field[] = [];
  for (const { name, value } of entity.properties) {
    if (isSame(value, image?.properties[name])) continue;
    const writes = ({ entity: { properties } }: EntityEvent) =>
      properties.some((it) => it.name === name);
    fields.push({
      field: `property:${name}`,
      value,
      isOver: (later) => gone(later) || writes(later),
    });
  }
  if (entity.shape !== undefined && !isSame(entity.shape, image?.shape)) {
    fields.push({
      field: "shape",
      value: entity.shape,
      isOver: (later) => gone(later) || later.entity.shape !== undefined,
    });
  }
  for (const [label, present] of entity.labels) {
    if (!present || image?.labels.includes(label) === true) continue;
    const writes = ({ entity: { labels } }: EntityEvent) => labels.some(([name]) => name === label);
    fields.push({ field: `label:${label}`, isOver: (later) => gone(later) || writes(later) });
  }
  return fields;
}

function isSame(a: JsonValue | undefined, b: JsonValue | undefined): boolean {
  return a === undefined || b === undefined ? a === b : canonicalText(a) === canonicalText(b);
}

function isLifeListed(node: RegionNode, key: string): boolean {
  return node.machine
    .conflicts()
    .some((conflict) => conflict.key === key && conflict.kind === "update_delete");
}

function knows(later: Change, earlier: Change): boolean {
  if (later.origin === earlier.origin) return earlier.seq < later.seq;
  return (later.seen.get(earlier.origin) ?? 0) >= earlier.seq;
}

const nameOf = ({ change }: EntityEvent): string => `${change.origin}:${change.seq}`;
