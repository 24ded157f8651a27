const WRITING_CALL = /\boptimize["'`\]]?\s*\(|\bpragma_optimize\b/i;

/** Whether a SELECT may write: by merging an FTS3 or FTS4 index, or by running ANALYZE. */
export function hasWritingCall(sql: string): boolean {
  return WRITING_CALL.test(sql);
}
