/** The captions of graph entities. The server, `nornicctl` and the console share this file. */

export const CAPTION_CHARS_MAX = 100;

export interface NodeSummary {
  readonly id: string;
  /** Absent if the node no longer exists, or is too large to read for a listing. */
  readonly labels?: readonly string[] | undefined;
  readonly caption?: string | undefined;
}

export interface EdgeSummary {
  readonly id: string;
  readonly type: string;
  readonly from: NodeSummary;
  readonly to: NodeSummary;
}

/** Formats an entity like a Cypher pattern, such as `(:Person "Ada")-[:KNOWS]->(:Person "Bob")`. */
export function summaryText(entity: NodeSummary | EdgeSummary): string {
  if ("type" in entity)
    return `${summaryText(entity.from)}-[:${entity.type}]->${summaryText(entity.to)}`;
  const { id, labels = [], caption } = entity;
  const name = caption === undefined ? `id ${id}` : JSON.stringify(caption);
  return `(${labels.map((label) => `:${label}`).join("")} ${name})`.replace("( ", "(");
}

/** The key of the property that is most likely to name a node, if any. */
export function captionKey(labels: readonly string[], properties: object): string | undefined {
  let best: string | undefined;
  let bestRank = Infinity;
  for (const [key, value] of Object.entries(properties)) {
    const rank = rankOf(key, value, labels);
    if (rank >= bestRank) continue;
    best = key;
    bestRank = rank;
  }
  return best;
}

/** Whether the value has a type tag, such as `$date`. */
function isTagged(value: unknown): boolean {
  const keys = typeof value === "object" && value !== null ? Object.keys(value) : [];
  return keys.length === 1 && /^\$[^$]/.test(keys[0] as string);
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
function rankOf(key: string, value: unknown, labels: readonly string[]): number {
  const words = wordsOf(key);
  const isString = typeof value === "string";
  const isScalar = isString || typeof value === "number" || isTagged(value);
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
