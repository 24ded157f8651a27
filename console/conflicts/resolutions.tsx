import type { ComponentChildren } from "preact";
import { ApiError } from "../api/client.ts";
import type { Json } from "../api/types.ts";
import { parseExactJson } from "../values/exact-json.ts";
import { type Conflict, isReport, type Write } from "./conflict.ts";
import { effectsOf } from "./effects.ts";

export interface Resolution {
  readonly title: string;
  readonly body: ComponentChildren;
  /** The body of the request. */
  choice(form: FormData): object;
}

/** @param listed - the open conflicts; an entity's are on one page */
export function keeping(
  conflict: Conflict,
  write: Write,
  listed: readonly Conflict[],
  isExplicit: boolean,
): Resolution {
  const { origin, seq } = write;
  return {
    title: isReport(conflict) ? "Mark as reviewed?" : `Keep the version of ${origin}?`,
    body: <pre class="quote">{effectsOf(conflict, write, listed, isExplicit).join("\n")}</pre>,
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
