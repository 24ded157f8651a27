import type { ComponentChildren } from "preact";
import type { EdgeSummary, NodeSummary } from "../../pkg/base/caption.js";
import { ApiError } from "../api/client.js";
import type { Json } from "../api/types.js";
import { Badge } from "../ui/card.js";
import { time } from "../ui/format.js";
import { isMap } from "../values/entities.js";
import { parseExactJson } from "../values/exact-json.js";
import { literal } from "../values/literal.js";
import { EntityLink } from "./entity-link.js";
import { fieldsOf, type Version, Versions } from "./versions.js";

interface Write {
  readonly origin: string;
  readonly seq: number;
  /** An HLC timestamp, which begins with the wall clock in milliseconds. */
  readonly clock: string;
  /** Absent for a removal. */
  readonly value?: Json;
}

export interface Conflict {
  readonly id: string;
  readonly key: string;
  readonly entity?: NodeSummary | EdgeSummary;
  readonly field: string;
  readonly kind: string;
  readonly winner: Write;
  readonly losers: readonly Write[];
  readonly endedBy?: Write;
}

export interface Resolution {
  readonly title: string;
  readonly body: ComponentChildren;
  /** The body of the request. */
  choice(form: FormData): object;
}

const KINDS: Readonly<Record<string, string>> = {
  value: "concurrent writes",
  update_delete: "update against deletion",
  edge_end: "relationship to a deleted node",
  increment: "increment against assignment",
};
const ENTITIES: Readonly<Record<string, string>> = { n: "Node", e: "Relationship" };

const timeOf = ({ clock }: Write) => time(Number.parseInt(clock, 10));

function contentOf({ field }: Conflict, { value }: Write): Version["content"] {
  const isProperty = field.startsWith("property:");
  if (value === undefined) return isProperty ? "Removed" : "Deleted";
  if (isProperty) return new Map([[field.slice("property:".length), value]]);
  const fields = isMap(value) ? fieldsOf(value) : undefined;
  return fields?.size ? fields : new Map([[field, value]]);
}

function keeping(conflict: Conflict, write: Write): Resolution {
  const { origin, seq, value } = write;
  return {
    title: `Keep the version of ${origin}?`,
    body: <pre class="quote">{value === undefined ? "(deleted)" : literal(value)}</pre>,
    choice: () => (write === conflict.winner ? { keep: "winner" } : { keep: "loser", origin, seq }),
  };
}

const OTHER_VALUE: Resolution = {
  title: "Set another value",
  body: (
    <label>
      Value as JSON
      <textarea name="value" rows={3} required spellcheck={false} placeholder='"Cambridge"' />
    </label>
  ),
  choice: (form) => ({ value: parseValue(String(form.get("value"))) }),
};

const invalidValue = (detail: string, hint: string) =>
  new ApiError({ code: "INVALID", title: "Invalid value", detail, hint, outcome: "not_applied" });

/** The server accepts no type tags in a resolution, and an untagged number would be rounded. */
function parseValue(text: string): Json {
  let value: Json;
  try {
    value = parseExactJson(text);
  } catch (error) {
    throw invalidValue(
      (error as Error).message,
      'Write a string in double quotes, such as "text".',
    );
  }
  if (!hasTag(value)) return value;
  throw invalidValue(
    "A resolution cannot hold a date, an integer beyond 2^53 or a float such as 1.0.",
    "SET the property in the Query view; that also ends the conflict.",
  );
}

const hasTag = (value: Json): boolean =>
  typeof value === "object" &&
  value !== null &&
  Object.entries(value).some(([key, item]) => key.startsWith("$") || hasTag(item));

export function ConflictItem({
  conflict,
  onResolve,
}: {
  readonly conflict: Conflict;
  onResolve(how: Resolution): void;
}) {
  const { id, key, field, kind, winner, losers, endedBy } = conflict;
  // A violated constraint has no version to keep: it ends with a change of the data or the schema.
  const entity = ENTITIES[key.charAt(0)];
  const isResolvable = endedBy === undefined && kind in KINDS;
  const versions = [winner, ...losers].map((write) => ({
    title: (
      <>
        {write.origin} {write === winner && <Badge tone="accent">winner</Badge>}
      </>
    ),
    note: timeOf(write),
    content: contentOf(conflict, write),
    action: isResolvable && (
      <button
        type="button"
        class="small"
        aria-label={`Keep the version of ${write.origin}`}
        onClick={() => onResolve(keeping(conflict, write))}
      >
        Keep this
      </button>
    ),
  }));
  return (
    <article class="item" aria-label={id}>
      <header>
        <h3>
          {entity ?? "Schema"} <code>{key.slice(2)}</code>
        </h3>
        {conflict.entity && <EntityLink entity={conflict.entity} />}
        <span class="muted grow">
          {field.includes(":") && `${field.replace(":", " ")} · `}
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
      </header>
      <Versions versions={versions} />
      {!isResolvable && !endedBy && (
        <p class="muted">To end this conflict, change the data or the schema in the Query view.</p>
      )}
    </article>
  );
}
