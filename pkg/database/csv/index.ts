/**
 * The decoder for delimited text, shared by Cypher's `LOAD CSV` and SQL's `COPY … FROM`.
 *
 * One scanner splits the input into records and counts lines; a dialect selects how a field is quoted or
 * escaped and which field is null. The records do not depend on where the input is split into chunks.
 * Input that would be misread raises a `CsvError` with its line number.
 *
 * `LOAD CSV` passes the bytes of a file through `decompress`, `decodeFileText`, `decodeRecords` and `csvRows`. `COPY`
 * converts from the client encoding itself and calls only `decodeRecords`.
 */

export { type CsvRecord, countLineEndings, decodeRecords } from "./decoder.ts";
export type { Dialect } from "./dialect.ts";
export { CsvError, EncodingError } from "./errors.ts";
export { decodeFileText } from "./file-encoding.ts";
export { decompress } from "./gzip.ts";
export { csvRows } from "./rows.ts";
