import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Json, JsonMap } from "../api/types.ts";
import { count } from "../ui/format.ts";
import { isMap, plainKey } from "../values/entities.ts";
import { literal } from "../values/literal.ts";
import { ComparedValue } from "./compared-value.tsx";

export interface Version {
  readonly title: ComponentChildren;
  readonly note?: string | undefined;
  /** The fields by name, or a sentence if there are none, such as "Deleted". */
  readonly content: ReadonlyMap<string, Json> | string;
  /** By the name of a field. */
  readonly remarks?: ReadonlyMap<string, string> | undefined;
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
  const textsOf = (name: string) =>
    versions.flatMap(({ content }) => {
      if (typeof content === "string") return [];
      return content.has(name) ? literal(content.get(name)!, Infinity) : "";
    });
  return (
    <div class="versions">
      {versions.map(({ title, note, content, remarks, action }, at) => (
        <div key={at} class="version">
          <header>
            <b>{title}</b>
            <span class="muted grow">{note}</span>
            {action}
          </header>
          {typeof content === "string" ? (
            <p class="muted">{content}</p>
          ) : (
            <Fields fields={content} remarks={remarks} textsOf={textsOf} />
          )}
        </div>
      ))}
    </div>
  );
}

interface FieldsProps extends Pick<Version, "remarks"> {
  readonly fields: ReadonlyMap<string, Json>;
  /** The field's value in each version. */
  textsOf(name: string): readonly string[];
}

function Fields({ fields, remarks, textsOf }: FieldsProps) {
  const [showsAll, setShowsAll] = useState(false);
  const all = [...fields].map(([name, value]) => {
    const [text, others] = [literal(value, Infinity), textsOf(name)];
    return { name, text, others, differs: others.some((other) => other !== text) };
  });
  // The limit must not hide the difference.
  const first = all.toSorted((a, b) => Number(b.differs) - Number(a.differs)).slice(0, FIELDS_MAX);
  const shown = showsAll ? all : all.filter((field) => first.includes(field));
  return (
    <dl>
      {shown.map(({ name, text, others, differs }) => (
        <div key={name} class={differs ? "differs" : undefined}>
          <dt>{name}</dt>
          <dd>
            <ComparedValue text={text} others={others} />
            {remarks?.has(name) && <span class="muted">{` (${remarks.get(name)})`}</span>}
          </dd>
        </div>
      ))}
      {shown.length < all.length && (
        <button type="button" class="small quiet" onClick={() => setShowsAll(true)}>
          Show {count(all.length - shown.length, "more field")}
        </button>
      )}
    </dl>
  );
}
