const FLAG_BYTES = Int32Array.BYTES_PER_ELEMENT;
const BLOCK_BYTES = 1_024;

let block = new SharedArrayBuffer(0);
let used = 0;

/**
 * A shared integer that starts at 0. Flags are cut from larger blocks, because each shared buffer is
 * costly to allocate and to collect. They are never reused: a worker may still read an old one.
 */
export function newCancelFlag(): Int32Array {
  if (used === block.byteLength) [block, used] = [new SharedArrayBuffer(BLOCK_BYTES), 0];
  used += FLAG_BYTES;
  return new Int32Array(block, used - FLAG_BYTES, 1);
}
