/**
 * The PostgreSQL version that is reported to clients, and whose catalogs and behaviour are
 * emulated.
 */
export const POSTGRES_VERSION = "15.0";
