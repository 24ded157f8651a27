import { useState } from "preact/hooks";

/** A longer value is shown as an excerpt. */
const CHARS_MAX = 300;
/** The characters of an excerpt before the difference. */
const CONTEXT_CHARS = 60;

function sharedPrefix(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at += 1;
  return at;
}

function sharedSuffix(a: string, b: string, max: number): number {
  let at = 0;
  while (at < max && a.at(-1 - at) === b.at(-1 - at)) at += 1;
  return at;
}

/** The part in which the text differs from the most similar other one. */
function differenceOf(text: string, others: readonly string[]): readonly [number, number] {
  const [closest] = others
    .filter((other) => other !== text)
    .sort((a, b) => sharedPrefix(text, b) - sharedPrefix(text, a));
  if (closest === undefined) return [0, 0];
  const from = sharedPrefix(text, closest);
  const rest = Math.min(text.length, closest.length) - from;
  return [from, text.length - sharedSuffix(text, closest, rest)];
}

interface Props {
  readonly text: string;
  /** The same field in all versions. */
  readonly others: readonly string[];
}

/** A value beside its other versions. A long one is shown from where it differs. */
export function ComparedValue({ text, others }: Props) {
  const [isWhole, setWhole] = useState(false);
  if (text.length <= CHARS_MAX) return <>{text}</>;
  const [from, to] = differenceOf(text, others);
  const start = isWhole ? 0 : Math.max(0, from - CONTEXT_CHARS);
  const end = isWhole ? text.length : start + CHARS_MAX;
  // A cut must not separate the halves of a surrogate pair.
  const cut = (at: number) => (/[\udc00-\udfff]/.test(text.charAt(at)) ? at - 1 : at);
  const part = (a: number, b: number) => text.slice(cut(a), cut(Math.min(b, end)));
  return (
    <>
      {start > 0 && "…"}
      {part(start, from)}
      {to > from && <mark>{part(from, to)}</mark>}
      {part(to, end)}
      {end < text.length && "…"}{" "}
      <button
        type="button"
        class="small quiet"
        aria-expanded={isWhole}
        onClick={() => setWhole(!isWhole)}
      >
        {isWhole ? "Show less" : "Show the whole value"}
      </button>
    </>
  );
}
