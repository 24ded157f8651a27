import type { ComponentChildren } from "preact";
import { relatedConflicts } from "../../pkg/base/related-conflicts.ts";
import { ApiError } from "../api/client.ts";
import type { Json } from "../api/types.ts";
import { parseExactJson } from "../values/exact-json.ts";
import { literal } from "../values/literal.ts";
import { type Conflict, isReport, propertyOf, type Write } from "./conflict.ts";

export interface Resolution {
  readonly title: string;
  readonly body: ComponentChildren;
  /** The body of the request. */
  choice(form: FormData): object;
}

function effectOf(conflict: Conflict, { value }: Write): string {
  const { key, field, kind } = conflict;
  if (isReport(conflict)) return `${field}: marked as reviewed; nothing is undone`;
  if (kind === "value" || kind === "increment")
    return `${propertyOf(conflict) ?? field}: ${value === undefined ? "(removed)" : literal(value)}`;
  const subject = key.startsWith("n:") ? "The node, with its relationships," : "It";
  if (value === undefined) return `${subject} is deleted`;
  const ends =
    kind === "edge_end" ? "\nIts deleted nodes are restored, with their relationships" : "";
  return `${subject} is kept: ${literal(value)}${ends}`;
}

/** @param open - the listed conflicts that a resolution may cover; an entity's are on one page */
export function keeping(conflict: Conflict, write: Write, open: readonly Conflict[]): Resolution {
  const { origin, seq, value } = write;
  const { key, field, kind } = conflict;
  const written = kind === "edge_end" ? `n:${field.slice("end:".length)}` : key;
  const isDeletion = value === undefined && (kind === "update_delete" || kind === "edge_end");
  const own = open.filter((one) => one.key === written && !isDeletion);
  const changes = [[conflict, write] as const, ...relatedConflicts(conflict, origin, own)];
  return {
    title: isReport(conflict) ? "Mark as reviewed?" : `Keep the version of ${origin}?`,
    body: <pre class="quote">{changes.map((change) => effectOf(...change)).join("\n")}</pre>,
    choice: () => (write === conflict.winner ? { keep: "winner" } : { keep: "loser", origin, seq }),
  };
}

export const CURRENT_DATA: Resolution = {
  title: "Keep the current data?",
  body: <p>The conflict ends, and the data stays as it is now.</p>,
  choice: () => ({ keep: "current" }),
};

export const OTHER_VALUE: Resolution = {
  title: "Set another value",
  body: (
    <label>
      Value as JSON; null removes the property
      <textarea name="value" rows={3} required spellcheck={false} placeholder='"Cambridge"' />
    </label>
  ),
  choice: (form) => ({ value: parseValue(String(form.get("value"))) }),
};

const invalidValue = (detail: string, hint: string) =>
  new ApiError({ code: "INVALID", title: "Invalid value", detail, hint, outcome: "not_applied" });

/** The field takes plain JSON, in which a large number would be rounded. */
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
    "This field cannot hold a date, an integer beyond 2^53 or a float such as 1.0.",
    "SET the property in the Query view. If the conflict stays open, keep the current data.",
  );
}

const hasTag = (value: Json): boolean =>
  typeof value === "object" &&
  value !== null &&
  Object.entries(value).some(([key, item]) => key.startsWith("$") || hasTag(item));
