export const KEYWORDS: readonly string[] =
  `ALL ALTER AND ANY AS ASC BY CALL CASE CONSTRAINT CONTAINS CREATE CSV DELETE DESC DETACH
DISTINCT DROP ELSE END ENDS EXISTS EXPLAIN FALSE FINISH FOR FOREACH FROM GRANT HEADERS IF IN INDEX INDEXES
IS LIMIT LOAD MATCH MERGE NOT NULL OF ON OPTIONAL OR ORDER PROFILE REMOVE REQUIRE RETURN ROWS SET SHORTEST
SHOW SKIP STARTS TERMINATE THEN TRANSACTIONS TRUE UNION UNIQUE UNWIND WHEN WHERE WITH XOR YIELD`.split(
    /\s+/,
  );

/** Strings, quoted names and comments. Each may be unterminated, because the user is still typing. */
export const QUOTED =
  /"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|`[^`]*`?|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)/g;

/** The innermost bracket that is open at the end of `code`, which must be free of `QUOTED` text. */
export function openBracket(code: string): string | undefined {
  const open: string[] = [];
  for (const [bracket] of code.matchAll(/[()[\]{}]/g)) {
    if ("([{".includes(bracket)) open.push(bracket);
    else open.pop();
  }
  return open.at(-1);
}
