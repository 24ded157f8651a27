import type { ComponentChildren } from "preact";
import type { Json, JsonMap } from "../api/types.ts";
import { count } from "../ui/format.ts";
import { isMap, plainKey } from "../values/entities.ts";
import { literal } from "../values/literal.ts";

export interface Version {
  readonly title: ComponentChildren;
  readonly note?: string | undefined;
  /** The fields by name, or a sentence if there are none, such as "Deleted". */
  readonly content: ReadonlyMap<string, Json> | string;
  readonly action?: ComponentChildren;
}

const FIELDS_MAX = 50;
const STRUCTURE = ["labels", "type", "from", "to"];

/** The labels, endpoints and properties of an entity or of a write to one. */
export function fieldsOf(entity: JsonMap): Map<string, Json> {
  // A conflict has a relationship's type and endpoints in `shape`.
  const shape = isMap(entity.shape) ? entity.shape : entity;
  const structure = STRUCTURE.filter((name) => name in shape).map(
    (name) => [`<${name}>`, shape[name]!] as const,
  );
  const properties = Object.entries(isMap(entity.properties) ? entity.properties : {}).sort(
    ([a], [b]) => (a < b ? -1 : 1),
  );
  return new Map([
    ...structure,
    ...properties.map(([key, value]) => [plainKey(key), value] as const),
  ]);
}

/** Versions side by side. A field is highlighted if another version has a different value for it. */
export function Versions({ versions }: { readonly versions: readonly Version[] }) {
  const differs = (name: string, value: Json) =>
    versions.some(
      ({ content }) =>
        typeof content !== "string" && JSON.stringify(content.get(name)) !== JSON.stringify(value),
    );
  return (
    <div class="versions">
      {versions.map(({ title, note, content, action }, at) => (
        <div key={at} class="version">
          <header>
            <b>{title}</b>
            <span class="muted grow">{note}</span>
            {action}
          </header>
          {typeof content === "string" ? (
            <p class="muted">{content}</p>
          ) : (
            <dl>
              {[...content].slice(0, FIELDS_MAX).map(([name, value]) => (
                <div key={name} class={differs(name, value) ? "differs" : undefined}>
                  <dt>{name}</dt>
                  <dd>{literal(value)}</dd>
                </div>
              ))}
              {content.size > FIELDS_MAX && (
                <div class="muted">{count(content.size - FIELDS_MAX, "more field")}</div>
              )}
            </dl>
          )}
        </div>
      ))}
    </div>
  );
}
