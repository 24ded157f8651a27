function codePoints(text: string): number[] {
  const found: number[] = [];
  for (const character of text) found.push(character.codePointAt(0) as number);
  return found;
}

/**
 * Returns the similarity of terms to `wanted`: 1 minus the edits per character of the shorter one,
 * or undefined above `editsMax` edits. Swapping two adjacent characters is one edit.
 */
export function similarityTo(
  wanted: string,
  editsMax: number,
): (term: string) => number | undefined {
  const left = codePoints(wanted);
  return (term) => {
    if (term.length < left.length - editsMax) return undefined;
    const right = codePoints(term);
    const isWithin = (i: number, j: number, edits: number): boolean => {
      while (i < left.length && left[i] === right[j]) {
        i += 1;
        j += 1;
      }
      const difference = Math.abs(left.length - i - (right.length - j));
      if (difference > edits) return false;
      if (i === left.length || j === right.length) return true;
      if (edits === 0) return false;
      const isSwap = left[i] === right[j + 1] && left[i + 1] === right[j];
      return (
        isWithin(i + 1, j + 1, edits - 1) ||
        isWithin(i + 1, j, edits - 1) ||
        isWithin(i, j + 1, edits - 1) ||
        (isSwap && isWithin(i + 2, j + 2, edits - 1))
      );
    };
    if (!isWithin(0, 0, editsMax)) return undefined;
    let edits = 0;
    while (!isWithin(0, 0, edits)) edits += 1;
    return Math.fround(1 - Math.fround(edits / Math.min(left.length, right.length)));
  };
}
