/** SQLite's primary result codes, in the order of their numbers. */
export const RESULT_CODES: readonly string[] =
  `OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY
  INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH
  MISUSE NOLFS AUTH FORMAT RANGE NOTADB`.split(/\s+/);

const LIMITS = `LENGTH SQL_LENGTH COLUMN EXPR_DEPTH COMPOUND_SELECT VDBE_OP FUNCTION_ARG ATTACHED
  LIKE_PATTERN_LENGTH VARIABLE_NUMBER TRIGGER_DEPTH WORKER_THREADS`.split(/\s+/);

export const OPEN_FLAGS = {
  OPEN_READONLY: 0x1,
  OPEN_READWRITE: 0x2,
  OPEN_CREATE: 0x4,
  OPEN_URI: 0x40,
  OPEN_FULLMUTEX: 0x10000,
  OPEN_SHAREDCACHE: 0x20000,
  OPEN_PRIVATECACHE: 0x40000,
} as const;

export const CONSTANTS: Readonly<Record<string, number>> = {
  ...OPEN_FLAGS,
  ...Object.fromEntries(RESULT_CODES.map((name, number) => [name, number])),
  ...Object.fromEntries(LIMITS.map((name, number) => [`LIMIT_${name}`, number])),
};
