/**
 * The layout is the set of SQLite tables and encodings that holds a state. It is local to a file,
 * and independent of the format level.
 */

/** Text keys and uncompressed history. Releases up to 0.2.0 read only this layout. */
export const TEXT_KEY_LAYOUT = 1;

/** Local integer keys, compressed history and binary float lists. */
export const INTEGER_KEY_LAYOUT = 2;

export interface StoreFormat {
  readonly layout: number;
  readonly level: number;
}

const LEVELS_PER_LAYOUT = 100;

/**
 * Both numbers share the one that older releases check, so that they refuse a newer layout: 204 is
 * layout 2 at level 4. In the first layout it is the level alone.
 */
export function encodeFormat({ layout, level }: StoreFormat): number {
  return layout === TEXT_KEY_LAYOUT ? level : layout * LEVELS_PER_LAYOUT + level;
}

export function decodeFormat(format: number): StoreFormat {
  if (format < INTEGER_KEY_LAYOUT * LEVELS_PER_LAYOUT)
    return { layout: TEXT_KEY_LAYOUT, level: format };
  return { layout: Math.floor(format / LEVELS_PER_LAYOUT), level: format % LEVELS_PER_LAYOUT };
}
