/**
 * Validation of peer message payloads. Every field is checked when it is read, and an invalid one
 * fails with `INVALID` and its path.
 */

export { badField, isRecord, PayloadFields, type PayloadRecord, toRecord } from "./fields.ts";
