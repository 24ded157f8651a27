import type { JsonValue } from "../../../base/index.ts";
import { TYPE_ATTRIBUTE } from "../import/graphml-input.ts";
import type { EntityLine } from "../jsonl.ts";
import { type TextType, toText } from "../typed-text.ts";
import { type GraphData, type Output, propertiesOf, unsupported } from "./graph-data.ts";

const NATIVE_TYPES: readonly TextType[] = ["string", "long", "double", "boolean"];
/** XML 1.0 cannot represent these, even as references. */
const FORBIDDEN = /[^\t\n\r -\ufffd]/g;

const ENTITIES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "\r": "&#13;",
};
const escaped = (text: string) => text.replace(/[&<>"\r]/g, (one) => ENTITIES[one] as string);

function typed(value: JsonValue): readonly [TextType, string] {
  const [type, text] = toText(value);
  if (text.search(FORBIDDEN) < 0) return [type, text];
  const json = JSON.stringify(value).replace(
    FORBIDDEN,
    (one) => `\\u${one.charCodeAt(0).toString(16)}`,
  );
  return ["json", json];
}

const tagOf = ({ type }: EntityLine) => (type === "node" ? "node" : "edge");

/** The attributes of a key, apart from its id. A property has one key for each of its types. */
function keyOf(entity: EntityLine, name: string, type: TextType): string {
  const isNative = NATIVE_TYPES.includes(type);
  const own = isNative && !/^label[sVE]?$/.test(name) ? "" : ` ${TYPE_ATTRIBUTE}="${type}"`;
  return `for="${tagOf(entity)}" attr.name="${escaped(name)}" attr.type="${isNative ? type : "string"}"${own}`;
}

/** Labels and types follow APOC's conventions. */
export function* writeGraphml(data: GraphData): Output {
  const keys = new Map<string, string>();
  for (const entity of data.entities()) {
    for (const [name, value] of propertiesOf(entity.properties)) {
      const key = keyOf(entity, name, typed(value)[0]);
      if (!keys.has(key)) keys.set(key, `d${keys.size}`);
    }
    yield "";
  }
  yield `<?xml version="1.0" encoding="UTF-8"?>
<graphml xmlns="http://graphml.graphdrawing.org/xmlns" xmlns:nornic="urn:nornicdb:graphml">
<key id="labels" for="node" attr.name="labels" attr.type="string"/>
<key id="label" for="edge" attr.name="label" attr.type="string"/>
`;
  for (const [key, id] of keys) yield `<key id="${id}" ${key}/>\n`;
  yield '<graph id="G" edgedefault="directed">\n';
  for (const entity of data.entities()) {
    const values = propertiesOf(entity.properties).map(([name, value]) => {
      const [type, text] = typed(value);
      return `<data key="${keys.get(keyOf(entity, name, type))}">${escaped(text)}</data>`;
    });
    yield `${opening(entity)}${values.join("")}</${tagOf(entity)}>\n`;
  }
  yield "</graph>\n</graphml>\n";
}

function opening(entity: EntityLine): string {
  const id = escaped(entity.id);
  if (entity.type === "relationship") {
    const [source, target, label] = [entity.start.id, entity.end.id, entity.label].map(escaped);
    return `<edge id="${id}" source="${source}" target="${target}" label="${label}"><data key="label">${label}</data>`;
  }
  if (entity.labels.some((label) => label.includes(":")))
    throw unsupported(entity, "a label with a colon");
  const labels = escaped(entity.labels.map((label) => `:${label}`).join(""));
  return `<node id="${id}"${labels && ` labels="${labels}"`}>${labels && `<data key="labels">${labels}</data>`}`;
}
