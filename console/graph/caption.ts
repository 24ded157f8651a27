import type { Json } from "../api/types.js";
import { type GraphNode, isMap, tagOf } from "../values/entities.js";
import { literal } from "../values/literal.js";

const CHARS_MAX = 100;

/** A property, by its key in the `exact` format; the element id; or the label. */
export type CaptionChoice = `property:${string}` | "id" | "label";
/** By label. The empty string stands for the nodes without one. */
export type CaptionChoices = ReadonlyMap<string, CaptionChoice>;

export const captionLabels = ({ labels }: GraphNode): readonly string[] =>
  labels.length > 0 ? labels : [""];

/** The text that names a node: the choice for its first label that has one, else a likely property. */
export function captionOf(node: GraphNode, choices: CaptionChoices): string {
  const { id, labels, properties } = node;
  for (const label of captionLabels(node)) {
    const choice = choices.get(label);
    if (choice === "id") return id;
    if (choice === "label") return label;
    const key = choice?.slice("property:".length);
    if (key !== undefined && Object.hasOwn(properties, key)) return textOf(properties[key]!);
  }
  let best: Json | undefined;
  let bestRank = Infinity;
  for (const [key, value] of Object.entries(properties)) {
    const rank = rankOf(key, value, labels);
    if (rank >= bestRank) continue;
    best = value;
    bestRank = rank;
  }
  return best === undefined ? (labels[0] ?? id) : textOf(best);
}

function textOf(value: Json): string {
  const content = isMap(value) ? tagOf(value)?.[1] : value;
  return typeof content === "string" ? content.slice(0, CHARS_MAX) : literal(value, CHARS_MAX);
}

/** `companyName`, `company_name` and `COMPANY NAME` all become `company name`. */
const wordsOf = (name: string): string =>
  name
    .replace(/(\p{Ll})(\p{Lu})/gu, "$1 $2")
    .replace(/[^\p{L}\d]+/gu, " ")
    .trim()
    .toLowerCase();

/** The keys of strings that name a node, best first. */
const NAME_KEYS: readonly RegExp[] = [
  /^name$/,
  /^(?:display|full) ?name$/,
  /^(?:company|last|user|file|host) ?name$/,
  /^(?:caption|label)$/,
  /^title$/,
  /name$/,
  /^name |title$/,
  /^(?:subject|headline|email|login|handle|slug)$/,
];
const ID_KEY = /(?:^| )(?:id|uuid|key|code|number|no|sku)$/;
const SECRET_KEY = /pass(?:word|wd)|pwd|secret|token|api ?key/;
/** A URL, a UUID, a hash or a date. */
const OPAQUE = /^(?:\w+:\/\/|[\da-f-]{24}|\d{4}-\d\d-\d\d)/i;

/** Lower is better. Infinity is for what does not tell nodes apart, or must not be on display. */
function rankOf(key: string, value: Json, labels: readonly string[]): number {
  const words = wordsOf(key);
  const isString = typeof value === "string";
  const isScalar = isString || typeof value === "number" || (isMap(value) && !!tagOf(value));
  if (!isScalar || SECRET_KEY.test(words) || (isString && value.trim() === "")) return Infinity;
  const isOwn = (suffix: string) => labels.some((label) => words === `${wordsOf(label)} ${suffix}`);
  const name = NAME_KEYS.findIndex((pattern) => pattern.test(words));
  if (name === 0 || isOwn("name")) return name === 0 ? 0 : 0.5;
  if (isString && name > 0) return name;
  const isOpaque = isString && OPAQUE.test(value);
  if (!isOpaque && (words === "id" || isOwn("id"))) return 10;
  if (isString && !isOpaque) return value.length > 40 ? 13 : ID_KEY.test(words) ? 12 : 11;
  return ID_KEY.test(words) ? 14 : 15;
}
