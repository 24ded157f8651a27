/**
 * Spread this first in a hot object literal that extends another object: `{ ...STABLE_SHAPE, ...a,
 * b }`. In Node.js 20, `{ ...a, b }` gets a new hidden class on every evaluation, which is slow and
 * defeats the inline caches of all code that reads the object. Node.js 22 does not need it.
 */
export const STABLE_SHAPE = null as unknown as Record<never, never>;
