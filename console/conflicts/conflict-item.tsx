import { Badge } from "../ui/card.tsx";
import { time } from "../ui/format.ts";
import { isMap, plainKey } from "../values/entities.ts";
import { type Conflict, isReport, propertyOf, type Write } from "./conflict.ts";
import { EntityLink } from "./entity-link.tsx";
import { CURRENT_DATA, keeping, OTHER_VALUE, type Resolution } from "./resolutions.tsx";
import { fieldsOf, type Version, Versions } from "./versions.tsx";

const KINDS: Readonly<Record<string, string>> = {
  value: "concurrent writes",
  update_delete: "update against deletion",
  edge_end: "relationship to a deleted node",
  increment: "increment against assignment",
};
const ENTITIES: Readonly<Record<string, string>> = { n: "Node", e: "Relationship" };

const timeOf = ({ clock }: Write) => time(Number.parseInt(clock, 10));

function contentOf(conflict: Conflict, { value }: Pick<Write, "value">): Version["content"] {
  const property = propertyOf(conflict);
  if (value === undefined) return property === undefined ? "Deleted" : "Removed";
  const fields = property === undefined && isMap(value) ? fieldsOf(value) : undefined;
  return fields?.size ? fields : new Map([[property ?? conflict.field, value]]);
}

/** Marks the fields of a listed entity that the deleting region wrote last. */
function remarksOf({ value }: Write): ReadonlyMap<string, string> {
  const remarks = new Map<string, string>();
  for (const [field, region] of Object.entries(Object(value).writtenBy ?? {})) {
    const [, kind, name = ""] = /^(\w+):(.*)/s.exec(field) ?? [];
    const key = kind === "label" ? "<labels>" : plainKey(name);
    const remark = `${kind === "label" ? `${name} ` : ""}written by ${region}`;
    remarks.set(key, remarks.has(key) ? `${remarks.get(key)}, ${remark}` : remark);
  }
  return remarks;
}

function badgeOf(conflict: Conflict, write: Write) {
  const { winner, current, endedBy } = conflict;
  if (isReport(conflict) || !(conflict.kind in KINDS)) return null;
  if (endedBy === undefined && !conflict.superseded)
    return write === winner && <Badge tone="accent">winner</Badge>;
  const isCurrent = current && JSON.stringify(current.value) === JSON.stringify(write.value);
  return isCurrent && <Badge tone="good">current</Badge>;
}

interface ItemProps {
  readonly conflict: Conflict;
  readonly listed: readonly Conflict[];
  /** A resolution ends only its own conflict. */
  readonly isExplicit: boolean;
  onResolve(how: Resolution): void;
}

export function ConflictItem({ conflict, listed, isExplicit, onResolve }: ItemProps) {
  const { id, key, field, kind, winner, entity, other, endedBy } = conflict;
  // A violated constraint has no version to keep: it ends with a change of the data or the schema.
  const isResolvable = endedBy === undefined && kind in KINDS;
  const keep = (write: Write) => onResolve(keeping(conflict, write, listed, isExplicit));
  return (
    <article class="item" aria-label={id}>
      <header>
        <h3>
          {ENTITIES[key.charAt(0)] ?? "Schema"} <code>{key.slice(2)}</code>
        </h3>
        {[entity, other].map((one) => one && <EntityLink key={one.id} entity={one} />)}
        <span class="muted grow">
          {(isReport(conflict) || field.includes(":")) && `${field.replaceAll(":", " ")} · `}
          {KINDS[kind] ?? kind.replaceAll("_", " ")}
        </span>
        {endedBy && (
          <Badge tone="good">{`resolved by ${endedBy.origin}, ${timeOf(endedBy)}`}</Badge>
        )}
        {isResolvable && field.startsWith("property:") && (
          <button type="button" class="small quiet" onClick={() => onResolve(OTHER_VALUE)}>
            Set another value
          </button>
        )}
        {isResolvable && conflict.superseded && !isReport(conflict) && (
          <button type="button" class="small" onClick={() => onResolve(CURRENT_DATA)}>
            Keep the current data
          </button>
        )}
        {isResolvable && isReport(conflict) && (
          <button type="button" class="small" onClick={() => keep(winner)}>
            Mark as reviewed
          </button>
        )}
      </header>
      <Versions versions={versionsOf(conflict, isResolvable && !isReport(conflict) && keep)} />
      {isReport(conflict) && (
        <p class="muted">
          Both writes took effect, and nothing is undone. Correct the data in the Query view.
        </p>
      )}
      {!isResolvable && !endedBy && (
        <p class="muted">To end this conflict, change the data or the schema in the Query view.</p>
      )}
    </article>
  );
}

function versionsOf(conflict: Conflict, onKeep: false | ((write: Write) => void)): Version[] {
  const { winner, losers, current } = conflict;
  const writes = [winner, ...losers].map((write) => ({
    title: (
      <>
        {write.origin} {badgeOf(conflict, write)}
      </>
    ),
    note: timeOf(write),
    remarks: propertyOf(conflict) === undefined ? remarksOf(write) : undefined,
    content:
      isReport(conflict) && write.value === undefined
        ? "Also changed it"
        : contentOf(conflict, write),
    action: onKeep && (
      <button
        type="button"
        class="small"
        aria-label={`Keep the version of ${write.origin}`}
        onClick={() => onKeep(write)}
      >
        Keep this
      </button>
    ),
  }));
  return current ? [...writes, { title: "Now", content: contentOf(conflict, current) }] : writes;
}
