import type { Analyzer } from "../../fulltext/index.ts";
import { PostingsChecksum } from "./checksums.ts";
import { GAP } from "./layout.ts";

/** Tokens are moved out of the JavaScript heap in such parts, because a property can have millions. */
const PART_TOKENS = 4_096;

export interface AnalyzedField {
  /** The tokens in UTF-8, separated by spaces. */
  readonly text: Buffer;
  /** The number of terms without stop words. */
  readonly length: number;
  readonly checksum: PostingsChecksum;
}

/** Analyzes the strings of one property, with continuous positions. */
export function analyzeField(
  analyzer: Analyzer,
  texts: readonly string[],
  toToken: (term: string) => string,
): AnalyzedField {
  const checksum = new PostingsChecksum();
  const parts: Buffer[] = [];
  let part = "";
  let position = 0;
  let length = 0;
  const add = (term: string): void => {
    const token = term === "" ? GAP : toToken(term);
    if (term !== "") {
      checksum.add(token, position);
      length += 1;
    }
    part += `${token} `;
    if (++position % PART_TOKENS !== 0) return;
    parts.push(Buffer.from(part));
    part = "";
  };
  for (const text of texts) analyzer.analyze(text, add);
  return { text: Buffer.concat([...parts, Buffer.from(part)]), length, checksum };
}
