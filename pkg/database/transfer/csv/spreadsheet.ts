/** Spreadsheets evaluate a cell that begins with one of these characters, even in quotes. */
const FORMULA = /^'*[=+\-@\t\r]/;

/** Text that already has apostrophes before such a character gets another, so this is reversible. */
export const toSpreadsheet = (text: string): string => (FORMULA.test(text) ? `'${text}` : text);

export const fromSpreadsheet = (field: string | null): string | null =>
  field?.[0] === "'" && FORMULA.test(field) ? field.slice(1) : field;
