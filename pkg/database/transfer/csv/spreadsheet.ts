/** Spreadsheets evaluate a cell that begins with one of these characters, even in quotes. */
const FORMULA = /^'*[=+\-@\t\r]/;

/** Text that already has apostrophes before such a character gets another, so this is reversible. */
export const toSpreadsheet = (text: string): string => (FORMULA.test(text) ? `'${text}` : text);

export const fromSpreadsheet = (field: string | null): string | null =>
  field?.[0] === "'" && FORMULA.test(field) ? field.slice(1) : field;

/** Without a byte-order mark, Excel reads UTF-8 in the system's legacy encoding. */
export const BYTE_ORDER_MARK = "\uFEFF";

/** The warning for text that is written unchanged, if it needs one. */
export const formulaWarning = (text: string): string | undefined =>
  /^[=+\-@]./.test(text)
    ? "a spreadsheet would read some text as a formula; --spreadsheet prevents that"
    : undefined;
